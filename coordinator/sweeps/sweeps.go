// Package sweeps runs many jobs of one definition as one piece of work. It knows nothing of HTTP.
//
//	plan.go            all values and rows of a sweep; planfile.go stores it
//	submit.go, …       a request becomes a plan: axes.go reads what varies, expand.go makes the rows from that, and
//	                   merge.go compares them with the stored ones
//	split.go           rows that are known only when a job has ended
//	outline.go         the plan, and the job and phase of each row, in memory
//	roster.go          an outline as one reader may know it
//	sheet.go, …        a roster with the values, results and failures of its jobs
//	settle.go          takes outdated jobs out of their rows
//	feed.go            on the leader: gives rows their jobs
//
// Package jobs checks and prepares each job as if its owner had submitted it.
package sweeps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/definitions"
	"consort/coordinator/jobs"
	"consort/coordinator/shape"
	"consort/coordinator/sites"
	"consort/coordinator/state"
	"consort/coordinator/watch"
)

// Config is the configuration of a Service.
type Config struct {
	Log         command.Log
	State       jobs.State
	Accounts    *state.Accounts
	Files       jobs.Files
	Jobs        *jobs.Service
	Definitions *definitions.Service
	Guard       *auth.Guard
	Hub         *watch.Hub
	Logger      *slog.Logger
	WallClock   func() time.Time // this node's clock

	// HasOtherSite is the method of the scheduler.
	HasOtherSite func(needs *shape.Needs, failed string, mayWait bool) bool
	// SiteStatus is sites.Presence.Status.
	SiteStatus func(name string) sites.Status
}

// Service is safe for concurrent use. Its methods take the name of one of the caller's sweeps, OWNER:NAME, or an id.
// They fail with command.ErrNotFound for a sweep that the caller may not read.
type Service struct {
	cfg   Config
	cache cache
	needs needs
}

// New returns a Service.
func New(cfg Config) *Service { return &Service{cfg: cfg} }

// view runs fn in one read transaction that contains every change acknowledged so far.
func (s *Service) view(ctx context.Context, fn func(*state.View) error) error {
	if err := s.cfg.Log.WaitRead(ctx); err != nil {
		return err
	}
	return s.cfg.State.View(fn)
}

// find returns a sweep with which p may do something.
func (s *Service) find(ctx context.Context, p auth.Principal, name string, a auth.Action) (r *state.Sweep, err error) {
	err = s.view(ctx, func(v *state.View) error {
		r, err = jobs.FindSweep(v, p, name)
		return err
	})
	if err != nil && !errors.Is(err, state.ErrNotFound) {
		return nil, err
	}
	hidden := func() error { return cmp.Or(s.cfg.Guard.Allow(p, auth.ListJobs, auth.Cluster), errNoSweep(name)) }
	if err != nil || !r.IsVisible() {
		return nil, hidden()
	}
	refusal := s.cfg.Guard.Allow(p, a, auth.Sweep(r))
	if s.cfg.Guard.Allow(p, auth.ReadJob, auth.Sweep(r)) != nil {
		return nil, auth.Hide(refusal, hidden())
	}
	return r, refusal
}

func errNoSweep(name string) error {
	return fmt.Errorf("%w: there is no sweep %.100q", command.ErrNotFound, name)
}

// Open returns a sweep with its rows.
func (s *Service) Open(ctx context.Context, p auth.Principal, name string) (*Sheet, error) {
	r, err := s.find(ctx, p, name, auth.ReadJob)
	if err != nil {
		return nil, err
	}
	sheet, err := s.openSheet(ctx, r)
	if err != nil {
		return nil, err
	}
	opened := *s.forReader(p, sheet)
	opened.Doubts = func() []string { return s.doubts(sheet) }
	return &opened, nil
}

// Wait is Open as soon as the sweep has another version, or after a timeout of at most jobs.MaxWait. With the version
// 0, it waits until the sweep has ended.
func (s *Service) Wait(
	ctx context.Context, p auth.Principal, name string, version uint64, timeout time.Duration,
) (*Sheet, error) {
	first, err := s.Head(ctx, p, name)
	if err != nil {
		return nil, err
	}
	err = s.cfg.Jobs.WaitUntil(ctx, p, first.Id, timeout, func() (bool, error) {
		r, err := s.Head(ctx, p, first.Id)
		if err != nil {
			return false, err
		}
		return version != 0 && r.Version != version || version == 0 && !r.HasWork(), nil
	})
	if err != nil {
		return nil, err
	}
	return s.Open(ctx, p, first.Id)
}

// List returns up to limit sweeps that were created before a time, the newest first: those of p, and those shared with
// p. 0 is any time.
func (s *Service) List(
	ctx context.Context, p auth.Principal, beforeUs int64, limit int,
) (all []*state.Sweep, err error) {
	if err := s.cfg.Guard.Allow(p, auth.ListJobs, auth.Cluster); err != nil || s.cfg.Guard.IsGuest(p) {
		return nil, err
	}
	err = s.view(ctx, func(v *state.View) error {
		if all, err = s.ownSweeps(v, p, beforeUs, limit); err != nil {
			return err
		}
		for _, reader := range s.cfg.Guard.ReaderNames(p) {
			shared, err := v.SweepsSharedWith(reader, beforeUs, limit)
			if err != nil {
				return err
			}
			all = append(all, shared...)
		}
		return nil
	})
	slices.SortFunc(all, func(a, b *state.Sweep) int { return cmp.Compare(b.CreatedUs, a.CreatedUs) })
	all = slices.CompactFunc(all, func(a, b *state.Sweep) bool { return a.Id == b.Id })
	return all[:min(len(all), limit)], err
}

// ownSweeps is View.SweepsOf for the sweeps that p may read: its token may be limited to some codes.
func (s *Service) ownSweeps(v *state.View, p auth.Principal, beforeUs int64, limit int) ([]*state.Sweep, error) {
	var found []*state.Sweep
	for {
		some, err := v.SweepsOf(p.Owner(), beforeUs, limit)
		for _, r := range some {
			if beforeUs = r.CreatedUs; s.cfg.Guard.Allow(p, auth.ReadJob, auth.Sweep(r)) == nil {
				found = append(found, r)
			}
		}
		if err != nil || len(some) < limit || len(found) >= limit {
			return found, err
		}
	}
}

// Chain returns the sweeps from which a sweep takes inputs row by row, and those that take inputs from it, as far as p
// may read them.
func (s *Service) Chain(p auth.Principal, r *state.Sweep) (sources, dependents []*state.Sweep, err error) {
	err = s.cfg.State.View(func(v *state.View) error {
		for _, id := range r.Sources {
			source, err := v.Sweep(id)
			if err != nil && !errors.Is(err, state.ErrNotFound) {
				return err
			}
			sources = append(sources, source)
		}
		dependents, err = v.DependentSweeps(r.Id)
		return err
	})
	lacks := func(right auth.Action) func(*state.Sweep) bool {
		return func(other *state.Sweep) bool {
			return !other.IsVisible() || s.cfg.Guard.Allow(p, right, auth.Sweep(other)) != nil
		}
	}
	return slices.DeleteFunc(sources, lacks(auth.ReadJob)), slices.DeleteFunc(dependents, lacks(auth.FindJob)), err
}
