package sweeps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/definitions"
	"consort/coordinator/state"
	"consort/coordinator/watch"
	"consort/shared/usertext"
)

const (
	// maxQueued is how many jobs of one sweep are QUEUED at most. Further rows cost the scheduler nothing.
	maxQueued = 1000
	// rowsAtOnce is how many rows of one sweep get their jobs before the other sweeps have their turn.
	rowsAtOnce = 200
	// largePlan is the size in bytes from which a plan takes a noticeable time to read.
	largePlan = 4 << 20
	// feedPause is the shortest time between two rounds.
	feedPause = 5 * time.Millisecond
	// retryPause is how long a sweep is left alone after an error.
	retryPause = 2 * time.Second
	// quietTime is how long an error that may pass by itself is not shown to users.
	quietTime = time.Minute
)

// feeder is the work of one leader.
type feeder struct {
	*Service
	troubles map[string]trouble // by the ids of sweeps
	// idle has, for sweeps whose rows all wait for inputs, the sum of their versions and those of their sources. Until
	// it changes, their outlines need not be in memory.
	idle map[string]uint64
}

// trouble is a series of errors of one sweep.
type trouble struct{ since, retryAt time.Time }

// Run gives rows their jobs and finishes changes of sweeps, until ctx ends. Only the leader runs it.
func (s *Service) Run(ctx context.Context) {
	f := &feeder{Service: s, idle: map[string]uint64{}}
	s.cfg.Hub.Repeat(ctx, watch.Work, feedPause, time.Now, f.round)
}

// round returns when the next round is due without an event; 0 if it is not.
func (f *feeder) round(ctx context.Context) (nextUs int64) {
	var open []*state.Sweep
	err := f.cfg.State.View(func(v *state.View) (err error) {
		open, err = v.OpenSweeps()
		return err
	})
	if err != nil {
		return time.Now().Add(retryPause).UnixMicro()
	}

	// Later steps of a chain come first. Otherwise the first step would take all room that its owner has.
	slices.SortStableFunc(open, func(a, b *state.Sweep) int {
		return cmp.Compare(min(1, len(b.Sources)), min(1, len(a.Sources)))
	})
	troubles := map[string]trouble{}
	for _, r := range open {
		if t, hasTrouble := f.tend(ctx, r); hasTrouble {
			troubles[r.Id], nextUs = t, time.Now().Add(retryPause).UnixMicro()
		}
	}
	if f.troubles = troubles; len(f.idle) > len(open) {
		clear(f.idle)
	}
	return nextUs
}

// tend does the next step for a sweep. Each step that changes something causes an event, and so the next round.
func (f *feeder) tend(ctx context.Context, r *state.Sweep) (t trouble, hasTrouble bool) {
	t, hadTrouble := f.troubles[r.Id]
	if hadTrouble && time.Now().Before(t.retryAt) && r.Pass == nil && !r.Unsettled {
		return t, true
	}
	err := f.step(ctx, r)
	if err == nil || errors.Is(err, command.ErrChanged) || errors.Is(err, errNoRows) || ctx.Err() != nil {
		return trouble{}, false
	}

	if !hadTrouble {
		t.since = time.Now()
		f.cfg.Logger.Info("cannot create jobs for the rows of a sweep at present", "sweep", r.Id, "error", err)
	}
	t.retryAt = time.Now().Add(retryPause)
	if problem := problemOf(err, time.Since(t.since)); problem != "" && problem != r.Problem && r.HasWork() {
		_, _ = f.do(ctx, &command.ChangeSweep{Id: r.Id, Problem: &problem}) // or after the next error
	}
	return t, true
}

// problemOf returns what users read about an error that has lasted for some time.
func problemOf(err error, lasted time.Duration) string {
	const prefix = "no further rows can start at the moment: "
	switch {
	case errors.Is(err, command.ErrOverLimit), errors.Is(err, command.ErrClosed):
		return usertext.Clip(fmt.Sprint(prefix, err), 1000)
	case auth.IsLapsed(err):
		return prefix + "its owner's membership in a group has lapsed; the sweep continues when the owner logs in " +
			"again through the login provider"
	case errors.Is(err, auth.ErrForbidden), errors.Is(err, auth.ErrUnauthenticated),
		errors.Is(err, definitions.ErrNotFound): // an access rule hides the code
		return prefix + "its owner may not run this code any more"
	case lasted >= quietTime:
		return prefix + "the server has a problem; its log has the details"
	}
	return ""
}

func (f *feeder) step(ctx context.Context, r *state.Sweep) error {
	if r.Pass != nil {
		if _, err := f.do(ctx, &command.PassSweep{Id: r.Id}); err != nil || r.Deleted || r.Aborting {
			return err
		}
	}
	if r.Unsettled {
		return f.settle(ctx, r.Id)
	}
	if r.Aborting {
		return nil
	}
	if err := f.checkArrayFits(ctx, r); err != nil || r.WithoutJob() == 0 {
		return err
	}
	_, room := f.roomOf(r.Owner)
	queued := int64(r.Counts.GetQueued())
	if r.SlurmArray { // its rows leave the scheduler's queue at once
		queued = 0
	}
	room = min(room, r.Room(), maxQueued-queued)
	if isCached, _ := f.cache.has(r); isCached || r.Plan.GetSize() < largePlan {
		room = min(room, rowsAtOnce)
	} else if queued > maxQueued/2 { // reading a large plan again takes too long for a few rows
		return nil
	}
	if room <= 0 {
		return nil
	}
	versions := f.versionsOf(r)
	if f.idle[r.Id] == versions {
		return nil
	}
	started, err := f.startRows(ctx, r.Id, int(room))
	if err == nil && started == 0 {
		f.idle[r.Id] = versions
	}
	return err
}

// versionsOf returns a number that changes with each change of a sweep or of its sources.
func (s *Service) versionsOf(r *state.Sweep) uint64 {
	const deleted = 1 << 48 // more than any version
	sum := r.Version
	_ = s.cfg.State.View(func(v *state.View) error { // after an error, the next sum differs
		for _, id := range r.Sources {
			source, _ := v.Sweep(id)
			sum += cmp.Or(source.GetVersion(), deleted)
		}
		return nil
	})
	return sum
}

// roomOf returns an owner's limit of jobs, 0 for none, and how many more jobs its sweeps may have. They leave a tenth
// of the limit to its other jobs, which would otherwise be refused for as long as rows wait.
func (s *Service) roomOf(owner string) (limit, room int64) {
	limit, _ = s.cfg.Accounts.Limits(owner)
	if limit == 0 {
		return 0, math.MaxInt64
	}
	var used *state.Usage
	_ = s.cfg.State.View(func(v *state.View) (err error) { // the command checks the limit again
		used, err = v.Usage(owner)
		return err
	})
	return limit, limit - limit/10 - used.GetJobs()
}
