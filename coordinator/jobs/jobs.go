// Package jobs does what users ask for: it creates, reads, lists, changes, runs, aborts and deletes jobs, waits for
// them, and opens their results and logs. On the leader, it starts the jobs that wait for other jobs. It knows nothing
// of HTTP.
//
// Package attempts does what sites ask for, and package scheduler decides which site runs a job.
package jobs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"consort/coordinator/attempts"
	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/definitions"
	"consort/coordinator/projectfiles"
	"consort/coordinator/state"
	"consort/coordinator/uploads"
	"consort/coordinator/watch"
)

var (
	// ErrMissing is returned by Run when required parameters or inputs are not set; it names them.
	ErrMissing = errors.New("required parameters are missing")
	// ErrBusy is returned when too many requests of a user wait.
	ErrBusy = errors.New("too many requests are waiting")
)

// State is the store to read from.
type State interface {
	View(func(*state.View) error) error
	Active(id string) *state.ActiveJob
}

// Files is the content store.
type Files interface {
	Put(ctx context.Context, r io.Reader, limit int64) (content.File, error)
	Open(sha256 string) (*content.Reader, error)
	Stat(sha256 string) (content.File, error)
	Hold(sha256 string) (release func())
	LowSpace() (soft, hard bool, err error)
	CheckRoom(size int64) error
}

// Notices informs owners when their jobs are done.
type Notices interface {
	// Problem returns why an owner cannot get notices of a kind, or "" if it can.
	Problem(owner, notify string) string
}

// Config is the configuration of a Service.
type Config struct {
	Log         command.Log
	State       State
	Accounts    *state.Accounts
	Files       Files
	Resumable   *uploads.Service
	Live        *attempts.LiveLogs
	Progress    *attempts.Progress
	Definitions *definitions.Service
	Guard       *auth.Guard
	Notices     Notices
	Hub         *watch.Hub
	Chains      *Chains // gets the events of the state
	Logger      *slog.Logger
	Version     string // of this program; it is stored with each new job
	// WallClock is this node's clock, for ids. The times of a job are those of the leader.
	WallClock func() time.Time
	Keys      Keys
	// Addresses returns a new list of the addresses of the cluster and its nodes; see ResolveLink. Default: none.
	Addresses func() []string
	// FormerLinks are further links to the files of this cluster. Default: none.
	FormerLinks FormerLinks
	// MaxUploadSize is the greatest size in bytes of an uploaded file; default DefaultUploadSize.
	MaxUploadSize int64
	// MaxWaiters is how many requests of one user may wait at the same time; default 1,000.
	MaxWaiters int
	// WriteTable writes the table of a sweep as ECSV, as p may read it.
	WriteTable func(ctx context.Context, p auth.Principal, sweep string, to io.Writer) error
	// RowIndex finds a row of a sweep by its name. It fails with command.ErrNotFound.
	RowIndex func(sweep, name string) (uint32, error)
}

// Service is safe for concurrent use.
type Service struct {
	cfg     Config
	waiters waiters
	updates jobLocks
	members memberCache
	private privateCache
	shared  sharedReads
	runs    runStats
	arrays  slurmArrays

	checkedFiles checkedFiles
	projects     *projectfiles.Service
}

// New returns a Service.
func New(cfg Config) *Service {
	if cfg.WallClock == nil {
		cfg.WallClock = time.Now
	}
	if cfg.Addresses == nil {
		cfg.Addresses = func() []string { return nil }
	}
	if cfg.MaxUploadSize == 0 {
		cfg.MaxUploadSize = DefaultUploadSize
	}
	if cfg.MaxWaiters == 0 {
		cfg.MaxWaiters = 1000
	}
	return &Service{
		cfg: cfg, waiters: waiters{max: cfg.MaxWaiters, waiting: map[string]int{}},
		projects: projectfiles.New(cfg.Files, cfg.Definitions),
	}
}

// view runs fn in one read transaction that contains every change acknowledged so far.
func (s *Service) view(ctx context.Context, fn func(*state.View) error) error {
	if err := s.cfg.Log.WaitRead(ctx); err != nil {
		return err
	}
	err := s.cfg.State.View(fn)
	switch {
	case errors.Is(err, state.ErrNotFound):
		return command.ErrNotFound
	case errors.Is(err, state.ErrCursor):
		return fmt.Errorf("%w: %w", command.ErrInvalid, err)
	}
	return err
}
