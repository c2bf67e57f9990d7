package attempts

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/failpoint"
	"consort/shared/siteapi"
)

// unconfirmed is a lease that this leader granted and that its site has not confirmed yet. A lease that has no such
// entry counts as confirmed. That includes those of earlier leaders, which may have confirmed them.
type unconfirmed struct {
	site      string
	since     time.Time
	withheld  bool // could not be sent, which is not the fault of the site
	returning bool // is being taken back, so that it is too late to confirm it
}

// Grant gives attempts to a site. It returns those that it could not give, because the job has changed, or because the
// site or the definition gets no new jobs. The site gets the leases with its poll and has to confirm them.
//
// After an error, the site may have got some of them.
func (s *Service) Grant(
	ctx context.Context, site string, leases []siteapi.AttemptRef,
) (refused []siteapi.AttemptRef, err error) {
	for part := range slices.Chunk(leases, state.MaxLeases) {
		refusedPart, err := s.grantPart(ctx, site, part)
		refused = append(refused, refusedPart...)
		if err != nil {
			return refused, err
		}
	}
	return refused, nil
}

// grantPart grants leases with one command.
func (s *Service) grantPart(
	ctx context.Context, site string, leases []siteapi.AttemptRef,
) (refused []siteapi.AttemptRef, err error) {
	body := &command.GrantLeases{Site: site, WorkFolderId: s.cfg.Presence.Poll(site).WorkFolderID, Energy: s.energyOf(site)}
	body.KeyExposed = s.isKeyExposed(site)
	for _, ref := range leases {
		body.Leases = append(body.Leases, &command.Lease{Job: ref.Job, Epoch: ref.Epoch})
	}
	s.addUnconfirmed(site, leases) // before a poll can see them
	result, err := s.cfg.Log.Propose(ctx, command.New(command.PrincipalScheduler, body))
	failpoint.Here("coordinator-after-lease-commit")
	if err != nil {
		return nil, err
	}
	if err := result.Err(); err != nil {
		s.dropUnconfirmed(leases...)
		return leases, err
	}
	for _, ref := range leases {
		if slices.Contains(result.RefusedJobs, ref.Job) {
			refused = append(refused, ref)
		}
	}
	s.dropUnconfirmed(refused...)
	return refused, nil
}

// energyOf returns the factors of a site's policy, if it has valid ones.
func (s *Service) energyOf(site string) *command.Energy {
	e := s.cfg.Presence.Poll(site).Energy
	if e == nil {
		return nil
	}
	if key, _ := e.Problem(); key != "" {
		return nil
	}
	return &command.Energy{WattsPerCore: e.WattsPerCore, WattsPerGpu: e.WattsPerGPU, Pue: e.PUE, GramsPerKwh: e.GramsPerKWh}
}

func (s *Service) addUnconfirmed(site string, leases []siteapi.AttemptRef) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	for _, ref := range leases {
		s.unconfirmed[ref] = &unconfirmed{site: site, since: now}
	}
}

func (s *Service) dropUnconfirmed(leases ...siteapi.AttemptRef) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, ref := range leases {
		delete(s.unconfirmed, ref)
	}
}

func (s *Service) markWithheld(ref siteapi.AttemptRef) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if u := s.unconfirmed[ref]; u != nil {
		u.withheld = true
	}
}

func (s *Service) isUnconfirmed(ref siteapi.AttemptRef) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unconfirmed[ref] != nil
}

// Confirm answers which of its leases a site keeps. It writes nothing: the state is read after a proof that the leader
// still leads, so that only one leader decides between confirming a lease and taking it back.
func (s *Service) Confirm(
	ctx context.Context, site string, r siteapi.ConfirmRequest,
) (*siteapi.ConfirmResponse, error) {
	return s.confirm(ctx, confirmation{site, r})
}

type confirmation struct {
	Site    string
	Request siteapi.ConfirmRequest
}

func (s *Service) confirmAsLeader(ctx context.Context, c confirmation) (*siteapi.ConfirmResponse, error) {
	site, r := c.Site, c.Request
	if err := s.cfg.Presence.CheckAgent(site, r.Boot); err != nil {
		return nil, err
	}
	kept := s.markConfirmed(site, r.Attempts)
	if err := s.cfg.Presence.CheckAgent(site, r.Boot); err != nil { // replaced between the two: the new agent adopts them
		return nil, err
	}
	if err := s.proveLeadership(ctx); err != nil {
		return nil, err
	}
	open := map[siteapi.AttemptRef]bool{}
	for _, a := range s.cfg.State.OpenAttempts(site) {
		open[siteapi.AttemptRef{Job: a.Job, Epoch: a.Epoch}] = !a.Cancelling
	}
	s.cfg.Presence.MarkConfirmed(site)
	answer := &siteapi.ConfirmResponse{Confirmed: []siteapi.AttemptRef{}}
	for _, ref := range kept {
		if open[ref] {
			answer.Confirmed = append(answer.Confirmed, ref)
		}
	}
	return answer, nil
}

// proveLeadership returns nil if this node still leads, and its state is complete and checked.
func (s *Service) proveLeadership(ctx context.Context) error {
	if err := s.cfg.State.WaitChecked(ctx); err != nil {
		return err
	}
	return s.cfg.Replica.WaitRead(ctx) // Log would accept the proof from the begin of the request
}

// markConfirmed marks leases as confirmed, and returns them without those that are being taken back.
func (s *Service) markConfirmed(site string, refs []siteapi.AttemptRef) []siteapi.AttemptRef {
	s.mu.Lock()
	defer s.mu.Unlock()
	var kept []siteapi.AttemptRef
	for _, ref := range refs {
		if u := s.unconfirmed[ref]; u != nil && (u.returning || u.site != site) {
			continue
		}
		delete(s.unconfirmed, ref)
		kept = append(kept, ref)
	}
	return kept
}

// TakeBackUnconfirmed takes back the leases that no site has confirmed in time. It returns when the next one is due,
// the zero time if there is none.
func (s *Service) TakeBackUnconfirmed(ctx context.Context) (next time.Time, err error) {
	s.mu.Lock()
	var late []siteapi.AttemptRef
	for ref, u := range s.unconfirmed {
		due := u.since.Add(s.cfg.ConfirmWithin)
		switch {
		case time.Until(due) <= 0:
			late = append(late, ref)
		case next.IsZero() || due.Before(next):
			next = due
		}
	}
	s.mu.Unlock()
	var errs []error
	for _, ref := range late {
		s.distrustSite(ref) // first, or it gets the same job again
		errs = append(errs, s.takeBack(ctx, ref, "the site did not confirm the lease", false))
	}
	return next, errors.Join(errs...)
}

// distrustSite lets other sites get the next jobs instead of the one that has not confirmed a lease. A site need not
// confirm that of an aborted job.
func (s *Service) distrustSite(ref siteapi.AttemptRef) {
	s.mu.Lock()
	u := s.unconfirmed[ref]
	isAtFault := u != nil && !u.withheld // nil: it was confirmed just now
	s.mu.Unlock()
	isWanted := func(a state.OpenAttempt) bool { return a.Job == ref.Job && a.Epoch == ref.Epoch && !a.Cancelling }
	if isAtFault && slices.ContainsFunc(s.cfg.State.OpenAttempts(u.site), isWanted) {
		s.cfg.Presence.MarkUnconfirmed(u.site, u.since)
	}
}

// takeBack ends an attempt that was not confirmed; with hold, its job waits for its user. If the outcome is unknown,
// TakeBackUnconfirmed repeats it.
func (s *Service) takeBack(ctx context.Context, ref siteapi.AttemptRef, reason string, hold bool) error {
	s.mu.Lock()
	u := s.unconfirmed[ref]
	if u == nil { // confirmed just now
		s.mu.Unlock()
		return nil
	}
	u.returning = true
	s.mu.Unlock()
	err := command.DoIfCurrent(ctx, s.cfg.Log, returnLease(Attempt{Site: u.site, Job: ref.Job, Epoch: ref.Epoch}, reason, hold))
	if err != nil {
		return fmt.Errorf("take job %s back from its site: %w", ref.Job, err)
	}
	s.dropUnconfirmed(ref)
	return nil
}
