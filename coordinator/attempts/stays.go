package attempts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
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
	if max(len(r.Stays), len(r.Jobs)) > siteapi.MaxStays {
		return nil, fmt.Errorf("%w: a site's request may list at most %d results that are kept at the site",
			command.ErrTooLarge, siteapi.MaxStays)
	}
	sub := s.cfg.Hub.Subscribe(watch.Site(state.StayTopic(site)))
	defer sub.Close()
	timer := time.NewTimer(min(time.Duration(r.Wait)*time.Second, siteapi.MaxPollWait))
	defer timer.Stop()

	list := newStayList(site, &r)
	for cursor, isOld := r.Since, false; ; isOld = true {
		changed, next, known := s.cfg.StayChanges.since(site, cursor)
		if !known && list.covered != nil {
			return new(siteapi.StaysResponse), nil
		}
		c := &stayComparison{
			stayList: list, nowUs: s.cfg.Now().UnixMicro(), isOld: isOld,
			awaited: map[string]map[string]bool{}, recorded: map[siteapi.StayRef]bool{},
		}
		if s.cfg.Needed != nil {
			var err error
			if c.byRows, err = s.cfg.Needed(); err != nil {
				return nil, err
			}
		}
		cursor, c.answer.Next = next, next
		err := s.read(ctx, func(v *state.View) error {
			if known {
				return c.compare(v, append(changed, r.Jobs...))
			}
			return c.compareAll(v)
		})
		if err != nil {
			return nil, err
		}
		if err := errors.Join(ChangeStays(ctx, s.cfg.Log, c.changes), s.WantStays(ctx, c.needed)); err != nil {
			return nil, err
		}
		if a := &c.answer; len(a.Send)+len(a.Remove)+len(a.Check)+len(a.Changed) > 0 || s.cfg.Hub.Closed() {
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

// WantStays has results sent by their sites. It leaves out those that the disk has no room for, and logs that.
func (s *Service) WantStays(ctx context.Context, results []state.Staying) error {
	changes, noRoom := SendRequests(s.cfg.State, s.cfg.Files, results)
	if noRoom != nil {
		s.cfg.Logger.Warn("a job needs a result that is kept at a site, but the coordinator cannot receive that "+
			"result now; will try again", "error", noRoom)
	}
	return ChangeStays(ctx, s.cfg.Log, changes)
}

// Viewer reads the state.
type Viewer interface {
	View(func(*state.View) error) error
}

// Disk is where a node receives files.
type Disk interface{ CheckRoom(size int64) error }

// SendRequests returns the changes that make sites send results, without those that are on their way. It leaves out
// those that would fill the disk, because that stops the jobs of all users. noRoom is about the first of them.
func SendRequests(st Viewer, disk Disk, results []state.Staying) (changes []*command.ChangeStay, noRoom error) {
	var bytes int64
	seen := map[[2]string]bool{}
	for _, r := range results {
		key := [2]string{r.Job, r.Output}
		if r.Wanted || seen[key] {
			continue
		}
		seen[key] = true
		if err := disk.CheckRoom(bytes + r.Size); err == nil {
			bytes += r.Size
		} else if !state.IsRevoked(st.View, r.Site) { // then the request marks it as lost
			noRoom = cmp.Or(noRoom, fmt.Errorf("result %s of job %s stays at the site %s: %w", r.Output, r.Job, r.Site, err))
			continue
		}
		changes = append(changes, r.Command(command.ChangeStay_WANT))
	}
	return changes, noRoom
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

// stayList is what a site says about its results in one request.
type stayList struct {
	site    string
	listed  map[siteapi.StayRef]*siteapi.StayInfo
	byJob   map[string][]siteapi.StayRef
	missing map[siteapi.StayRef]bool
	covered map[string]bool // the jobs that it is about; nil: all
}

// stayComparison is the difference between the results that a site lists and the state.
type stayComparison struct {
	*stayList
	nowUs int64
	isOld bool // the request has waited, so it does not prove what the site has now

	awaited  map[string]map[string]bool // see state.View.AwaitedResults; by job or sweep
	byRows   state.Needed
	recorded map[siteapi.StayRef]bool

	answer  siteapi.StaysResponse
	needed  []state.Staying       // results whose time is over, and that jobs still need
	changes []*command.ChangeStay // they must be in the log before the site gets the answer
}

func newStayList(site string, r *siteapi.StaysRequest) *stayList {
	l := &stayList{
		site: site, listed: map[siteapi.StayRef]*siteapi.StayInfo{}, byJob: map[string][]siteapi.StayRef{},
		missing: map[siteapi.StayRef]bool{},
	}
	for i, info := range r.Stays {
		l.listed[info.StayRef], l.byJob[info.Job] = &r.Stays[i], append(l.byJob[info.Job], info.StayRef)
	}
	for _, ref := range r.Missing {
		l.missing[ref] = true
	}
	if r.Since != nil {
		l.covered = map[string]bool{}
		for _, job := range r.Jobs {
			l.covered[job] = true
		}
	}
	return l
}

func (c *stayComparison) compareAll(v *state.View) error {
	jobs, err := v.JobsWithStays(c.site, 10*siteapi.MaxStays) // lost results do not count at the site
	if err != nil {
		return err
	}
	return c.compare(v, slices.AppendSeq(jobs, maps.Keys(c.byJob)))
}

func (c *stayComparison) compare(v *state.View, jobs []string) error {
	slices.Sort(jobs)
	for _, id := range slices.Compact(jobs) {
		if c.covered != nil && !c.covered[id] {
			c.answer.Changed = append(c.answer.Changed, id)
			continue
		}
		if err := c.compareRecords(v, id); err != nil {
			return err
		}
		if err := c.removeUnrecorded(v, id); err != nil {
			return err
		}
	}
	return nil
}

// removeUnrecorded has the site delete the results of a job whose attempt is over without having committed them.
// Site and state must agree that the attempt is over, because the site can lose its journal, and the state can be
// restored from a backup.
func (c *stayComparison) removeUnrecorded(v *state.View, id string) error {
	for _, ref := range c.byJob[id] {
		if c.recorded[ref] || c.listed[ref].Open {
			continue
		}
		j, err := v.Job(id)
		if err != nil && !errors.Is(err, state.ErrNotFound) {
			return err
		}
		isOpen := j.GetAttemptOpen() && j.GetEpoch() == ref.Epoch
		if !isOpen {
			c.answer.Remove = append(c.answer.Remove, ref)
		}
	}
	return nil
}

// compareRecords decides about the results of a job that the state has at the site.
func (c *stayComparison) compareRecords(v *state.View, id string) error {
	if has, err := v.HasStays(c.site, id); err != nil || !has {
		return err
	}
	j, jobErr := v.Job(id)
	results, err := v.Results(id)
	if errors.Is(jobErr, state.ErrNotFound) {
		j, jobErr = &state.Job{Deleted: true}, nil
	}
	if err := errors.Join(jobErr, err); err != nil {
		return err
	}
	for i, o := range results.Outputs {
		if o.Stay == nil || o.Stay.Removed {
			continue
		}
		ref := siteapi.StayRef{Job: id, Epoch: results.Epoch, Output: o.Id}
		isDiscarded := j.Deleted || uws.Phase(j.Phase) == uws.Archived
		isAwaited := false
		if !isDiscarded && o.Stay.UntilUs <= c.nowUs {
			if isAwaited, err = c.isAwaited(v, j, o.Id, i == 0); err != nil {
				return err
			}
		}
		if err := c.compareOne(v, ref, state.StayingOf(id, o), isDiscarded, isAwaited); err != nil {
			return err
		}
		c.recorded[ref] = true
	}
	return nil
}

// isAwaited reports whether a job will use a result of j, but still waits for its other inputs or the other rows.
func (c *stayComparison) isAwaited(v *state.View, j *state.Job, output string, isFirst bool) (_ bool, err error) {
	sources := []string{j.Id}
	if j.Sweep != "" && j.ReplacedBy == "" {
		sources = append(sources, j.Sweep)
	}
	for _, source := range sources {
		if c.awaited[source] == nil {
			if c.awaited[source], err = v.AwaitedResults(source); err != nil {
				return false, err
			}
		}
		if names := c.awaited[source]; names[output] || isFirst && names["result"] {
			return true, nil
		}
	}
	return c.byRows.Has(v, j), nil
}

// compareOne decides about one result. isDiscarded means that its own job does not need it any more.
func (c *stayComparison) compareOne(
	v *state.View, ref siteapi.StayRef, s state.Staying, isDiscarded, isAwaited bool,
) (err error) {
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
	isToBeSent := !s.Sent && !s.Lost && (isNeeded || isAwaited || s.Wanted && !isDiscarded)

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
		c.needed = append(c.needed, s)
	}
	return nil
}
