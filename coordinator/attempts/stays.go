package attempts

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/coordinator/watch"
	"consort/shared/siteapi"
	"consort/shared/uws"
)

// Stays compares the results that a site keeps with the state, and answers with what the site has to do. If there is
// nothing, it waits for news, at most as long as the request allows.
func (s *Service) Stays(ctx context.Context, site string, r siteapi.StaysRequest) (*siteapi.StaysResponse, error) {
	if len(r.Stays) > siteapi.MaxStays {
		return nil, fmt.Errorf("%w: a site keeps at most %d results", command.ErrTooLarge, siteapi.MaxStays)
	}
	sub := s.cfg.Hub.Subscribe(watch.Site(state.StayTopic(site)))
	defer sub.Close()
	timer := time.NewTimer(min(time.Duration(r.Wait)*time.Second, siteapi.MaxPollWait))
	defer timer.Stop()

	for isOld := false; ; isOld = true {
		c := newStayComparison(&r, s.cfg.Now())
		c.isOld = isOld
		if err := s.read(ctx, func(v *state.View) error { return c.compare(v, site) }); err != nil {
			return nil, err
		}
		if err := ChangeStays(ctx, s.cfg.Log, c.changes); err != nil {
			return nil, err
		}
		if a := &c.answer; len(a.Send)+len(a.Remove)+len(a.Check) > 0 || s.cfg.Hub.Closed() {
			return a, nil
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-timer.C:
			return &c.answer, nil
		case <-sub.C():
		}
	}
}

// ChangeStays proposes changes of results that have stayed at their sites.
func ChangeStays(ctx context.Context, log command.Log, changes []*command.ChangeStay) error {
	var g errgroup.Group
	g.SetLimit(16)
	for _, c := range changes {
		g.Go(func() error { return command.DoIfCurrent(ctx, log, c) })
	}
	return g.Wait()
}

// WantStays has results sent by their sites.
func (s *Service) WantStays(ctx context.Context, results []state.Staying) error {
	return ChangeStays(ctx, s.cfg.Log, Wishes(results))
}

// Wishes returns the changes that make sites send results, without those that are on their way.
func Wishes(results []state.Staying) (changes []*command.ChangeStay) {
	seen := map[[2]string]bool{}
	for _, r := range results {
		if key := [2]string{r.Job, r.Output}; !r.Wanted && !seen[key] {
			changes, seen[key] = append(changes, r.Command(command.ChangeStay_WANT)), true
		}
	}
	return changes
}

// hasStays reports whether the state has results that stay at a site.
func (s *Service) hasStays(site string) (has bool, err error) {
	err = s.viewLocal(func(v *state.View) error {
		jobs, err := v.JobsWithStays(site, 1)
		has = len(jobs) > 0
		return err
	})
	return has, err
}

// stayComparison is the difference between the results that a site lists and the state.
type stayComparison struct {
	listed  map[siteapi.StayRef]*siteapi.StayInfo
	missing map[siteapi.StayRef]bool
	nowUs   int64
	isOld   bool // the request has waited, so it does not prove what the site has now

	answer  siteapi.StaysResponse
	changes []*command.ChangeStay // they must be in the log before the site gets the answer
}

func newStayComparison(r *siteapi.StaysRequest, now time.Time) *stayComparison {
	c := &stayComparison{
		listed: map[siteapi.StayRef]*siteapi.StayInfo{}, missing: map[siteapi.StayRef]bool{}, nowUs: now.UnixMicro(),
	}
	for i, info := range r.Stays {
		c.listed[info.StayRef] = &r.Stays[i]
	}
	for _, ref := range r.Missing {
		c.missing[ref] = true
	}
	return c
}

func (c *stayComparison) compare(v *state.View, site string) error {
	jobs, err := v.JobsWithStays(site, 10*siteapi.MaxStays) // lost results do not count at the site
	if err != nil {
		return err
	}
	for _, id := range jobs {
		j, jobErr := v.Job(id)
		results, err := v.Results(id)
		if errors.Is(jobErr, state.ErrNotFound) {
			j, jobErr = &state.Job{Deleted: true}, nil
		}
		if err := errors.Join(jobErr, err); err != nil {
			return err
		}
		for _, o := range results.Outputs {
			if o.Stay == nil || o.Stay.Removed {
				continue
			}
			ref := siteapi.StayRef{Job: id, Epoch: results.Epoch, Output: o.Id}
			isDiscarded := j.Deleted || uws.Phase(j.Phase) == uws.Archived
			if err := c.compareOne(v, ref, state.Staying{Job: id, Output: o.Id, Stay: o.Stay}, isDiscarded); err != nil {
				return err
			}
			delete(c.listed, ref)
		}
	}
	for ref, info := range c.listed { // these have no record
		if !info.Open {
			c.answer.Remove = append(c.answer.Remove, ref)
		}
	}
	return nil
}

// compareOne decides about one result. isDiscarded means that its own job does not need it any more.
func (c *stayComparison) compareOne(v *state.View, ref siteapi.StayRef, s state.Staying, isDiscarded bool) (err error) {
	info := c.listed[ref]
	isWhole := info != nil && !info.Damaged
	hasExpired := s.UntilUs <= c.nowUs && (info == nil || info.Due) // by both clocks

	var isNeeded, isInUse bool
	isOver := s.Sent || hasExpired || isDiscarded
	if isOver {
		if isNeeded, isInUse, err = v.UsersOfResult(s.Job, s.Output); err != nil {
			return err
		}
	}
	isToBeSent := !s.Sent && !s.Lost && (isNeeded || s.Wanted && !isDiscarded)

	change := func(to command.ChangeStay_Change) {
		if c.isOld && (to == command.ChangeStay_LOSE || to == command.ChangeStay_FIND) {
			c.answer.Check = append(c.answer.Check, ref)
			return
		}
		c.changes = append(c.changes, s.Command(to))
	}
	switch {
	case s.Lost && isWhole:
		change(command.ChangeStay_FIND)
	case isOver && !isInUse && !isToBeSent:
		change(command.ChangeStay_REMOVE)
		if info != nil {
			c.answer.Remove = append(c.answer.Remove, ref)
		}
	case s.Sent, s.Lost:
	case info == nil && !c.missing[ref]:
		c.answer.Check = append(c.answer.Check, ref)
	case !isWhole:
		change(command.ChangeStay_LOSE)
	case s.Wanted && !info.Sending:
		c.answer.Send = append(c.answer.Send, siteapi.SendStay{StayRef: ref, Upload: s.Upload})
	case !s.Wanted && hasExpired: // a job still needs it
		change(command.ChangeStay_WANT)
	}
	return nil
}
