package jobs

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/uws"
)

const (
	chainWorkers = 16                     // jobs that are followed at the same time; gathering can take seconds
	lookSoon     = 200 * time.Millisecond // after errUnsure, and after a change that came between
	lookAgain    = 5 * time.Second        // after errPolled
	lookLater    = 10 * time.Second       // after another error
)

// Chains collects the changes of the state that concern jobs which wait, or have waited, for other jobs, until the
// leader has seen them. They are only hints: a new leader looks at all such jobs. The zero value is ready.
type Chains struct {
	mu     sync.Mutex
	wake   chan struct{} // nil while this node does not lead
	events []state.Event
}

// Add adds events of the state.
func (c *Chains) Add(events []state.Event) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.wake == nil {
		return
	}
	for _, e := range events {
		if e.Chained || e.Kind == state.SweepEvent || e.Kind == state.AccountEvent || makesRoom(e) {
			c.events = append(c.events, e)
		}
	}
	if len(c.events) > 0 {
		select {
		case c.wake <- struct{}{}:
		default:
		}
	}
}

// makesRoom reports whether an event is about a job that is not active.
func makesRoom(e state.Event) bool {
	return e.Kind == state.JobEvent && uws.Phase(e.Phase).Settled()
}

func (c *Chains) collect(wake chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wake, c.events = wake, nil
}

func (c *Chains) take() (events []state.Event) {
	c.mu.Lock()
	defer c.mu.Unlock()
	events, c.events = c.events, nil
	return events
}

// chainRun is the work of one term.
type chainRun struct {
	s       *Service
	queue   []string            // jobs to look at
	queued  map[string]bool     // those in queue, and those to look at again when their worker is done
	busy    map[string]bool     // a worker has them
	full    map[string][]string // by owner: jobs that have errNoRoom, oldest first
	noRight map[string]bool     // jobs that have errNoRight
	later   map[string]time.Time
	sweeps  map[string]sweepWork // as their followers saw them last; only those with work
}

// sweepWork changes when a sweep that has work may have taken jobs out of rows.
type sweepWork struct {
	resumedUs int64
	revision  uint64
	unsettled bool
}

type followed struct {
	job, owner string
	err        error
	rights     uint64 // version of the accounts before the job was read
}

// allFollowers in place of a job means all jobs that have sources.
const allFollowers = ""

// RunChains starts, fails and renews jobs as their sources change, until ctx ends. Only the leader calls it.
func (s *Service) RunChains(ctx context.Context) {
	wake, done := make(chan struct{}, 1), make(chan followed, chainWorkers)
	s.cfg.Chains.collect(wake)
	defer s.cfg.Chains.collect(nil)
	var workers sync.WaitGroup
	defer workers.Wait()

	r := &chainRun{s: s, queued: map[string]bool{}, busy: map[string]bool{}, full: map[string][]string{},
		later: map[string]time.Time{}, sweeps: map[string]sweepWork{}, noRight: map[string]bool{}}
	r.addFollowers(nil)
	var due <-chan time.Time
	for {
		for len(r.queue) > 0 && len(r.busy) < chainWorkers {
			id := r.queue[0]
			r.queue, r.busy[id] = r.queue[1:], true
			delete(r.queued, id)
			workers.Go(func() {
				rights := s.cfg.Accounts.RightsVersion()
				owner, err := s.follow(ctx, id)
				done <- followed{id, owner, err, rights}
			})
		}
		if due == nil && len(r.later) > 0 {
			due = time.After(lookSoon)
		}
		select {
		case <-ctx.Done():
			return
		case <-wake:
			r.addEvents(s.cfg.Chains.take())
		case f := <-done:
			if ctx.Err() == nil {
				r.finish(f)
			}
		case <-due:
			due = nil
			r.addDue()
		}
	}
}

func (r *chainRun) add(id string) {
	if !r.queued[id] && !r.busy[id] {
		r.queue = append(r.queue, id)
	}
	r.queued[id] = true
}

func (r *chainRun) addDue() {
	for _, id := range slices.Sorted(maps.Keys(r.later)) {
		if time.Now().Before(r.later[id]) {
			continue
		}
		if delete(r.later, id); id == allFollowers {
			r.addFollowers(nil)
		} else {
			r.add(id)
		}
	}
}

func (r *chainRun) addEvents(events []state.Event) {
	sources := map[string]bool{}
	for _, e := range events {
		if e.Chained {
			r.add(e.Job)
		}
		if makesRoom(e) {
			r.release(e.Owner)
		}
		if makesRoom(e) || e.Kind == state.SweepEvent {
			sources[e.Job] = true
		}
		if makesRoom(e) && e.Replaces != "" {
			r.addReplaced(sources, e.Replaces)
		}
		if e.Kind == state.AccountEvent { // a limit may have risen, or a right be back
			r.releaseNoRight()
			for owner := range r.full {
				r.release(owner)
			}
		}
	}
	if len(sources) > 0 {
		r.addFollowers(slices.Sorted(maps.Keys(sources)))
	}
}

// addReplaced adds a job and those that it has replaced. A follower can still name any of them, because it gets no new
// job for a replacement that has already failed.
func (r *chainRun) addReplaced(sources map[string]bool, id string) {
	err := r.s.cfg.State.View(func(v *state.View) error {
		for id != "" {
			sources[id] = true
			j, err := v.JobOrDeleted(id)
			if err != nil {
				return ignoreNotFound(err)
			}
			id = j.Replaces
		}
		return nil
	})
	if err != nil {
		r.later[allFollowers] = time.Now().Add(lookLater)
	}
}

// addFollowers adds the followers of sources; with nil, those of all.
func (r *chainRun) addFollowers(sources []string) {
	err := r.s.cfg.State.View(func(v *state.View) error {
		if sources != nil {
			sources = slices.DeleteFunc(sources, func(id string) bool { return r.justGoesOn(v, id) })
			if len(sources) == 0 {
				return nil
			}
		}
		for _, id := range v.Followers(sources...) {
			r.add(id)
		}
		return nil
	})
	if err != nil {
		r.s.cfg.Logger.Error("cannot read which jobs wait for other jobs", "error", err)
		r.later[allFollowers] = time.Now().Add(lookLater)
	}
}

// justGoesOn reports whether a source is a sweep of which only the phases of rows have changed, and that has not ended.
func (r *chainRun) justGoesOn(v *state.View, id string) bool {
	if !ids.ValidSweep(id) {
		return false
	}
	sweep, err := v.Sweep(id)
	if err != nil || !sweep.HasWork() {
		delete(r.sweeps, id)
		return false
	}
	before, now := r.sweeps[id], sweepWork{sweep.ResumedUs, sweep.Revision, sweep.Unsettled}
	r.sweeps[id] = now
	return before == now
}

// release looks again at the oldest job of an owner that had no room, if there is room.
func (r *chainRun) release(owner string) {
	if jobs := r.full[owner]; len(jobs) > 0 && r.s.hasRoomNow(owner) {
		r.add(jobs[0])
		if r.full[owner] = jobs[1:]; len(jobs) == 1 {
			delete(r.full, owner)
		}
	}
}

func (r *chainRun) finish(f followed) {
	delete(r.busy, f.job)
	if r.queued[f.job] {
		r.queue = append(r.queue, f.job)
	}
	switch err := f.err; {
	case errors.Is(err, errNoRoom):
		if i, found := slices.BinarySearch(r.full[f.owner], f.job); !found {
			r.full[f.owner] = slices.Insert(r.full[f.owner], i, f.job)
		}
	case errors.Is(err, errNoRight):
		r.noteNoRight(f.job, f.rights)
	case err == nil, errors.Is(err, command.ErrIllegalPhase):
	case errors.Is(err, errUnsure), errors.Is(err, command.ErrChanged):
		r.later[f.job] = time.Now()
	case errors.Is(err, errPolled):
		r.later[f.job] = time.Now().Add(lookAgain)
	case errors.Is(err, command.ErrOverLimit): // for its new job
		r.later[f.job] = time.Now().Add(lookLater)
	default:
		r.s.cfg.Logger.Warn("cannot update a job that waits for other jobs; trying again", "job", f.job, "error", err)
		r.later[f.job] = time.Now().Add(lookLater)
	}
	for owner := range r.full { // the job may have left the room unused, or be deleted and have no owner
		r.release(owner)
	}
}

// hasRoomNow reports whether an owner is below the limit of jobs.
func (s *Service) hasRoomNow(owner string) (hasRoom bool) {
	maxJobs, _ := s.cfg.Accounts.Limits(owner)
	err := s.cfg.State.View(func(v *state.View) error {
		usage, err := v.Usage(owner)
		hasRoom = maxJobs == 0 || usage.Jobs < maxJobs
		return err
	})
	return hasRoom && err == nil
}
