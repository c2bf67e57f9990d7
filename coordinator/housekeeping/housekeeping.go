// Package housekeeping does, on the leader, what is due because time has passed: it takes back leases that no site
// confirmed, gives up attempts at silent sites, archives jobs at their destruction time, and removes from state and
// disk what nothing needs any more.
package housekeeping

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"consort/coordinator/attempts"
	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/sites"
	"consort/coordinator/state"
	"consort/coordinator/watch"
)

// pause is the shortest time between two rounds, however many events come.
const pause = 100 * time.Millisecond

// DefaultFileGrace is the default of Config.FileGrace.
const DefaultFileGrace = time.Hour

// State is the store to read from.
type State interface {
	View(func(*state.View) error) error
	Active(id string) *state.ActiveJob
	BusySites() []string
	OpenAttempts(site string) []state.OpenAttempt
	LastTime() time.Time
	LastClockJump() time.Time
	Accounts() *state.Accounts
}

// Leases are those that were granted to sites.
type Leases interface {
	TakeBackUnconfirmed(ctx context.Context) (next time.Time, err error)
}

// Files is the content store.
type Files interface {
	RemoveUnused(ctx context.Context, sha256 string, since time.Time) (bool, error)
	Walk(fn func(content.File, time.Time) error) error
}

// Uploads are the files that sites push before they are sealed.
type Uploads interface {
	DiscardExcept(ctx context.Context, keep func(job string, epoch uint64) bool) error
	// SealedFiles returns the SHA-256 of the files that were sealed by the attempts to keep.
	SealedFiles(keep func(job string, epoch uint64) bool) (map[string]bool, error)
}

// Config is the configuration of a Housekeeper.
type Config struct {
	Log      command.Log
	State    State
	Leases   Leases
	Files    Files
	Uploads  Uploads
	Presence *sites.Presence
	Hub      *watch.Hub
	Logger   *slog.Logger
	// Now is the cluster's time on the leader.
	Now func() time.Time
	// WallClock is this node's clock, for the ages of files and to delete nothing before its date.
	WallClock func() time.Time

	SilenceLimits attempts.SilenceLimits
	FileGrace     time.Duration // how long files are kept that nothing refers to; default 1 h
	KeyLife       time.Duration // how long answers to idempotency keys are kept; default 24 h
	AuditLife     time.Duration // how long entries of the audit log are kept; default one year
	ReportTime    time.Duration // how long a new leader archives nothing, so that sites can report first; default 3 min

	// Needed returns what the rows of sweeps will use when they get their jobs. Default: nothing.
	Needed func() (state.Needed, error)
	// Memberships may be nil.
	Memberships Memberships
}

func (c *Config) setDefaults() {
	c.SilenceLimits = c.SilenceLimits.WithDefaults()
	for _, d := range []struct {
		field *time.Duration
		value time.Duration
	}{{&c.FileGrace, DefaultFileGrace}, {&c.KeyLife, 24 * time.Hour}, {&c.AuditLife, 365 * 24 * time.Hour},
		{&c.ReportTime, 3 * time.Minute}} {
		if *d.field == 0 {
			*d.field = d.value
		}
	}
}

// Housekeeper works while Run does.
type Housekeeper struct {
	cfg     Config
	dates   dates
	groups  groupReview
	cleaned time.Time // when removeStrayFiles last ran
}

// New returns a Housekeeper.
func New(cfg Config) *Housekeeper {
	cfg.setDefaults()
	return &Housekeeper{cfg: cfg}
}

// Run works until ctx ends. Deadlines are checked in a loop of their own, because removing files can take long.
func (h *Housekeeper) Run(ctx context.Context) {
	h.dates.beginTerm()
	defer h.dates.endTerm()
	h.groups = groupReview{}
	deadlines := make(chan struct{})
	go func() {
		defer close(deadlines)
		h.cfg.Hub.Repeat(ctx, watch.All, pause, h.cfg.Now, h.round(h.takeBackUnconfirmed, h.giveUpSilent, h.lapseGroups))
	}()
	h.cfg.Hub.Repeat(ctx, watch.All, pause, h.cfg.Now,
		h.round(h.migrate, h.countStoredUse, h.archive, h.purge, h.expireScripts, h.removeUnreferenced, h.removeStray))
	<-deadlines
}

// A task does what is due, and adds to next when it has to run again.
type task func(ctx context.Context, now time.Time, next *earliest) error

// round returns a function that runs tasks and logs their errors. It returns when the next one is due.
func (h *Housekeeper) round(tasks ...task) func(context.Context) (nextUs int64) {
	return func(ctx context.Context) int64 {
		now, next := h.cfg.Now(), &earliest{}
		var errs []error
		for _, task := range tasks {
			errs = append(errs, task(ctx, now, next))
		}
		if err := errors.Join(errs...); err != nil && ctx.Err() == nil {
			h.cfg.Logger.Error("housekeeping", "error", err)
		}
		return next.us
	}
}

// earliest keeps the earliest of some times, in microseconds; 0 is none.
type earliest struct{ us int64 }

func (e *earliest) add(t time.Time) {
	if us := t.UnixMicro(); us > 0 && (e.us == 0 || us < e.us) {
		e.us = us
	}
}
