package agent

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"consort/agent/attempt"
	"consort/agent/batch"
	"consort/agent/client"
	"consort/shared/ids"
	"consort/shared/retry"
	"consort/shared/siteapi"
)

const (
	// minPollGap is the shortest pause after a poll whose answer had nothing new; it doubles up to 1 s.
	minPollGap = 100 * time.Millisecond
	// offerDelay is the pause before a poll with a new offer. Slots that become free meanwhile are in the same offer.
	offerDelay = 5 * time.Millisecond
	// reofferDelay is how long a poll is kept when a little more becomes free than it offers.
	reofferDelay = time.Second
)

// lastPollTimeout limits the last poll of an agent that stops.
const lastPollTimeout = 2 * time.Second

// sendLastPoll reports that the agent stops, so that the coordinators lease no more jobs to this site. They do not
// notice that the poll which they hold has ended.
func (a *Agent) sendLastPoll(ctx context.Context) {
	ctx = context.WithoutCancel(ctx)
	last := a.pollRequest(a.offer())
	last.Drain, last.Problem, last.Wait = true, siteapi.AgentStopped, 0
	if problem := a.workProblem(); problem != "" { // a new agent cannot start either
		last.Problem = problem + ", and " + last.Problem
	}
	if problem := a.restartProblem(ctx, 0); problem != "" {
		last.Problem = problem + ", and " + last.Problem
	}

	ctx, cancel := context.WithTimeout(ctx, lastPollTimeout)
	defer cancel()
	if _, err := a.client.Poll(ctx, last); err != nil {
		a.logger.Debug("cannot tell the coordinators that the agent is stopping", "error", err)
	}
}

// keepPolling sends one poll after the other until ctx ends.
func (a *Agent) keepPolling(ctx context.Context) error {
	pause := retry.Backoff{Max: 30 * time.Second}
	idle := retry.Backoff{First: 2 * minPollGap, Max: time.Second}

	for ctx.Err() == nil {
		answer, err := a.pollOnce(ctx)
		switch {
		case ctx.Err() != nil:
			continue
		case client.IsStale(err):
			return fmt.Errorf("%w: %w", ErrFenced, err)
		case err != nil:
			a.logger.Warn(describePollError(err)+"; running jobs continue", "error", err)
			a.noteOwnerWaits(false) // no job can arrive
			if pause.Wait(ctx, client.RetryAfter(err)) != nil {
				return nil
			}
			continue
		}

		pause.Reset()
		if answer == nil { // the offer was out of date
			_ = retry.Sleep(ctx, offerDelay)
			continue
		}

		if a.applyAnswer(ctx, answer) {
			idle.Reset()
		} else {
			_ = idle.Wait(ctx, 0)
		}
	}
	a.sendLastPoll(ctx)
	return nil
}

// describePollError describes a failed poll for the log: the cause is either the enrolment or the network.
func describePollError(err error) string {
	if client.IsNotTrusted(err) {
		return "the coordinators do not accept this site's key; check the clock, or enrol the site again"
	}
	return "cannot poll the coordinators"
}

// pollOnce polls. A nil answer means that the agent ended the poll, because its offer was out of date.
func (a *Agent) pollOnce(ctx context.Context) (*siteapi.PollResponse, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	offered := a.offer()
	request := a.pollRequest(offered)
	renew := time.AfterFunc(siteapi.MaxPollWait, cancel)
	renew.Stop()
	defer renew.Stop()

	a.setHeldPoll(&heldPoll{offered: request.Free, offer: offered, endTimer: renew})
	defer a.setHeldPoll(nil)
	a.reofferSlots() // some may have become free since pollRequest

	answer, err := a.client.Poll(ctx, request)
	if err != nil && ctx.Err() != nil {
		return nil, nil
	}
	return answer, err
}

// heldPoll is the poll that a coordinator holds until it has work for the site.
type heldPoll struct {
	offered  siteapi.Capacity // free room, as reported in the poll
	offer    policySummary    // as reported in the poll
	endTimer *time.Timer      // ends the poll
	endsSoon bool             // it was set to reofferDelay
}

// setHeldPoll stores the poll that is sent now, or nil after its answer.
func (a *Agent) setHeldPoll(h *heldPoll) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.heldPoll = h
}

// reofferSlots replaces the held poll after slots, cores, GPUs or memory became free. It does so at once when the poll
// offers much less than is free now, and otherwise after reofferDelay, because each poll costs the coordinators work.
func (a *Agent) reofferSlots() {
	free := a.rt.Slots.Free()
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.heldPoll == nil || free.Slots == 0 {
		return
	}

	offered := a.heldPoll.offered
	switch {
	case isDoubled(free.Slots, offered.Slots), isDoubled(free.Cores, offered.Cores),
		isDoubled(free.GPUs, offered.GPUs), isDoubled(free.MemoryBytes, offered.MemoryBytes):
		a.heldPoll.endTimer.Reset(0)
	case !a.heldPoll.endsSoon && free.Minus(offered) != siteapi.Capacity{}:
		a.heldPoll.endsSoon = true
		a.heldPoll.endTimer.Reset(reofferDelay)
	}
}

// reportPolicy ends the held poll if the policy has changed, so that the next one reports the new rules.
func (a *Agent) reportPolicy() {
	ready := a.offer()
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.heldPoll != nil && !a.heldPoll.offer.equal(ready) {
		a.heldPoll.endTimer.Reset(0)
	}
}

// isDoubled reports whether there is at least twice as much now as before.
func isDoubled[T int | int64](now, before T) bool { return now > before && now/2 >= before }

func (a *Agent) pollRequest(ready policySummary) *siteapi.PollRequest {
	capabilities := func(p batch.Placement) siteapi.Capabilities {
		c := a.capabilities(p)
		c.Features = append(c.Features, ready.containers...)
		if a.cfg.IsPersonal() {
			c.Features = append(c.Features, siteapi.FeatureSite(a.cfg.Site))
		}
		return c
	}
	r := &siteapi.PollRequest{
		Protocol: siteapi.Protocol, Boot: a.boot, Version: a.cfg.Version, BatchSystem: a.cfg.Batch.System,
		WorkFolderID: a.rt.WorkFolderID, Capabilities: capabilities(batch.Placement{}),
		Free: a.rt.Slots.Free(), Total: a.totalCapacity(), Accepts: ready.accepts, URLs: ready.urls, Drain: ready.drain,
		Problem: ready.problem, Tags: ready.tags, Software: ready.software, Wait: int(siteapi.MaxPollWait / time.Second),
		Data: ready.data, Images: ready.images, Attempts: []siteapi.AttemptInfo{}, Unprotected: ready.exposure.String(),
		Energy: ready.energy, Tests: ready.tests, Suspects: ready.suspects, Start: a.start, Number: a.polls.Add(1),
		Packages: ready.installs, Environments: ready.environments, OwnerWaits: a.knownOwnerWaits(),
		Arrays: map[string]*siteapi.ArrayOrder{}, Disk: ready.disk, Restricted: ready.restricted,
	}

	r.Accepts = slices.Clone(r.Accepts) // ready is compared with later offers, and free space always changes
	for i, p := range ready.placements {
		if ready.sandboxes[i] == batch.Inside {
			r.Accepts[i].Capabilities = new(a.cfg.sandboxCapabilities(capabilities(p)))
		} else if p.Partition != "" {
			r.Accepts[i].Capabilities = new(capabilities(p))
		}
	}

	for _, at := range a.allAttempts() {
		if !at.Forgotten() { // they have ended for the coordinators
			r.Attempts = append(r.Attempts, at.Info())
		}
		if sweep := at.Array(); sweep != "" && r.Arrays[sweep] == nil {
			r.Arrays[sweep] = a.batch.ArrayOrder(sweep)
		}
	}

	a.addQueues(r, ready.placements)

	// The first answer has the addresses of all coordinators, and old leases are confirmed after it.
	if !a.answered {
		r.Wait = 0
	}

	slices.SortFunc(r.Attempts, func(x, y siteapi.AttemptInfo) int {
		return cmp.Or(cmp.Compare(x.Job, y.Job), cmp.Compare(x.Epoch, y.Epoch))
	})
	return r
}

// applyAnswer does what the answer to a poll requests. It reports whether there was anything new.
func (a *Agent) applyAnswer(ctx context.Context, answer *siteapi.PollResponse) (news bool) {
	news, a.answered = !a.answered, true
	a.downtime.update(answer)
	a.pusher.acceptNewHostKey(answer.SFTP, a.cfg.hostKeysFile())
	a.pusher.SetServers(a.pusher.trusted(answer.SFTP))
	if news {
		a.serveStays(ctx, answer.Stays)
		a.rest.Stir() // the status shows the first contact
	}

	news = a.batch.SetArrayOrders(answer.Arrays) || news
	for _, q := range answer.Questions {
		a.answerQuestion(ctx, q)
	}
	for _, q := range answer.JobQuestions {
		news = a.answerAboutJob(ctx, q) || news
	}
	for _, ref := range answer.Cancel {
		news = a.cancelAttempt(ctx, ref) || news
	}
	news = a.tell(answer.Forget, (*attempt.Attempt).Forget) || news
	news = a.tell(answer.Recall, (*attempt.Attempt).Recall) || news
	a.tell(answer.Move, func(at *attempt.Attempt) { news = at.Move() || news })
	news = a.tell(answer.Repeat, (*attempt.Attempt).ReportEndAgain) || news
	a.tell(answer.Watch, func(at *attempt.Attempt) { at.Live.Watch() })

	leased := a.oldLeases
	a.oldLeases = nil
	for _, lease := range answer.Leases {
		if at := a.acceptLease(ctx, lease); at != nil {
			leased = append(leased, at)
		}
	}
	a.confirmLeases(ctx, leased)
	a.noteOwnerWaits(answer.OwnerWaits != nil && *answer.OwnerWaits)
	return news || len(leased) > 0
}

// tell passes a request to those of some attempts that the site has, and reports whether it has any.
func (a *Agent) tell(refs []siteapi.AttemptRef, request func(*attempt.Attempt)) (hasAny bool) {
	for _, ref := range refs {
		if at := a.findAttempt(ref); at != nil {
			hasAny = true
			request(at)
		}
	}
	return hasAny
}

// confirmLeases confirms leases in one call, while the attempts are being prepared. It removes those that the
// coordinators have taken back.
func (a *Agent) confirmLeases(ctx context.Context, leased []*attempt.Attempt) {
	leased = slices.DeleteFunc(slices.Clone(leased), func(at *attempt.Attempt) bool { return !at.Unconfirmed() })
	if len(leased) == 0 {
		return
	}

	message := siteapi.ConfirmRequest{Boot: a.boot}
	for _, at := range leased {
		message.Attempts = append(message.Attempts, at.Ref())
	}

	a.wg.Go(func() {
		confirmed, err := a.client.Confirm(ctx, message)
		if ctx.Err() != nil {
			return // the agent confirms them after its next start
		}
		if err != nil { // the answers to the next polls decide about the attempts
			a.logger.Error("cannot confirm to the coordinators that new jobs were received", "error", err)
			return
		}
		for _, at := range leased {
			if slices.Contains(confirmed, at.Ref()) {
				at.Confirm()
				continue
			}
			a.logger.Info("the coordinators have taken back a job that they had given to this site", "job", at.Ref().Job, "epoch", at.Ref().Epoch)
			at.Forget()
		}
	})
}

// cancelAttempt cancels an attempt, even one that is not in the journal. It reports whether that is new.
func (a *Agent) cancelAttempt(ctx context.Context, ref siteapi.AttemptRef) bool {
	if at := a.findAttempt(ref); at != nil {
		news := !at.Info().Cancelling
		at.Cancel()
		return news
	}

	if !ids.ValidJob(ref.Job) || ref.Epoch == 0 {
		return false
	}

	at, err := attempt.AcceptCancelled(a.rt, ref)
	if err != nil {
		a.logger.Error("cannot cancel an attempt", "job", ref.Job, "epoch", ref.Epoch, "error", err)
		return false
	}
	a.startAttempt(ctx, at)
	return true
}

// acceptLease returns the new attempt of a lease, or nil if there is an attempt already or the lease is not valid.
func (a *Agent) acceptLease(ctx context.Context, lease siteapi.Lease) *attempt.Attempt {
	ref := siteapi.AttemptRef{Job: lease.Job, Epoch: lease.Epoch}
	if a.findAttempt(ref) != nil {
		return nil
	}
	if !ids.ValidJob(lease.Job) || lease.Epoch == 0 {
		a.logger.Error("refused a job from the coordinators: its job id or attempt number (epoch) is not valid", "job", lease.Job, "epoch", lease.Epoch)
		return nil
	}

	if attempt.HasOtherRun(a.rt, lease) {
		a.returnUsedEpoch(ctx, ref)
		return nil
	}

	at, err := attempt.Accept(a.rt, lease)
	if err != nil {
		a.logger.Error("cannot accept a job that the coordinators sent", "job", lease.Job, "epoch", lease.Epoch, "error", err)
		return nil
	}
	a.logger.Info("leased", "adopt", lease.Adopt, "job", lease.Job, "epoch", lease.Epoch,
		"definition", lease.Definition.Name, "version", lease.Definition.Version, "owner", lease.Owner)
	a.startAttempt(ctx, at)
	return at
}

// returnUsedEpoch gives back a lease whose directory belongs to an earlier run. The coordinators have been restored from
// a backup without that run. The job comes again with the next epoch, so the old files are neither used nor deleted.
func (a *Agent) returnUsedEpoch(ctx context.Context, ref siteapi.AttemptRef) {
	const reason = "the directory of this attempt has the files of an earlier run"
	a.logger.Info("giving a job back, because "+reason, "job", ref.Job, "epoch", ref.Epoch)
	_, err := a.client.Return(ctx, ref, siteapi.ReturnRequest{Reason: reason})
	if err != nil && ctx.Err() == nil {
		a.logger.Error("cannot give a job back", "job", ref.Job, "epoch", ref.Epoch, "error", err)
	}
}

// plannedDowntime is the start of the site's next downtime, as the last poll had it.
type plannedDowntime struct{ start atomic.Pointer[time.Time] }

// update converts the start to the site's clock, which may be wrong.
func (d *plannedDowntime) update(answer *siteapi.PollResponse) {
	var start time.Time
	if !answer.Downtime.IsZero() {
		start = time.Now().Add(answer.Downtime.Sub(answer.Time))
	}
	d.start.Store(&start)
}

// get returns the start, or zero if there is no downtime.
func (d *plannedDowntime) get() time.Time {
	if start := d.start.Load(); start != nil {
		return *start
	}
	return time.Time{}
}
