// Package testjobs runs the tests of definitions at the sites that agree to it, on the leader.
//
// A test is an ordinary job of siteapi.TestOwner that only one site may run. The package keeps nothing itself: the runs
// and their outcomes are in the state, where the scheduler and package sitestatus read them.
package testjobs

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/definitions"
	"consort/coordinator/jobs"
	"consort/coordinator/scheduler"
	"consort/coordinator/sites"
	"consort/coordinator/state"
	"consort/coordinator/watch"
	"consort/shared/retry"
)

const (
	minPause = 2 * time.Second
	// pauseFactor limits the load: after a round, the Tester pauses this many times as long as the round took.
	pauseFactor = 20
	maxPause    = time.Minute
)

// State is the replicated state.
type State interface {
	View(func(*state.View) error) error
}

// Config is the configuration of a Tester.
type Config struct {
	Log         command.Log
	State       State
	Jobs        *jobs.Service
	Definitions *definitions.Service
	Sites       *sites.Service
	Scheduler   *scheduler.Scheduler
	Guard       *auth.Guard
	Hub         *watch.Hub
	Logger      *slog.Logger
	// Now is the cluster's time on the leader.
	Now func() time.Time
}

// Tester starts test jobs and stores their outcomes.
type Tester struct{ cfg Config }

// New returns a Tester.
func New(cfg Config) *Tester { return &Tester{cfg} }

// Run works until ctx ends.
func (t *Tester) Run(ctx context.Context) {
	t.cfg.Hub.Repeat(ctx, watch.All, minPause, t.cfg.Now, func(ctx context.Context) int64 {
		began := time.Now()
		if err := t.round(ctx); err != nil && ctx.Err() == nil {
			t.cfg.Logger.Warn("run the tests of codes", "error", err)
		}
		_ = retry.Sleep(ctx, min(maxPause, pauseFactor*time.Since(began))) // Repeat sees the end of ctx too
		return 0
	})
}

// round ends the runs whose jobs have ended, and starts those that are due.
func (t *Tester) round(ctx context.Context) error {
	records, err := t.records()
	if err != nil || len(records) == 0 && !t.cfg.Sites.AnyRunsTests() {
		return err
	}
	var errs []error
	for _, r := range records {
		if r.Running != nil {
			errs = append(errs, t.endRun(ctx, r))
		}
	}
	return errors.Join(append(errs, t.startRuns(ctx, records))...)
}

func (t *Tester) records() (all []*state.SiteTest, err error) {
	err = t.cfg.State.View(func(v *state.View) (err error) {
		all, err = v.SiteTests("")
		return err
	})
	return all, err
}
