// Package scheduler decides, on the leader, which site runs which queued job, and explains to users why a job waits.
//
// It keeps nothing that must survive. It follows the replicated state, which has the jobs, and the polls of the sites,
// which offer room (package sites). Package queue makes the choice. Package attempts handles what was granted.
package scheduler

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/scheduler/queue"
	"consort/coordinator/shape"
	"consort/coordinator/sites"
	"consort/coordinator/state"
	"consort/coordinator/watch"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// State is the replicated state.
type State interface {
	Nodes() (*state.Nodes, error)
	View(func(*state.View) error) error
	Active(id string) *state.ActiveJob
	Queued(afterUs int64, limit int) []*state.ActiveJob
	OpenAttempts(site string) []state.OpenAttempt
	Accounts() *state.Accounts
	SitesVersion() uint64
}

// Leases grants attempts to sites.
type Leases interface {
	// Grant gives attempts to a site. It returns those that it could not give.
	Grant(ctx context.Context, site string, leases []siteapi.AttemptRef) (refused []siteapi.AttemptRef, err error)
	// CheckDefinition fails if a file of the definition is missing, so that none of its jobs can start.
	CheckDefinition(d *state.Definition) error
	// AwaitedFile says for which file the open attempt of a job waits, or is "".
	AwaitedFile(j *state.Job) string
	// StayProgress says how far a result is on its way, as an addition to a sentence.
	StayProgress(state.Staying) string
	// WantStays has results sent by the sites at which they have stayed.
	WantStays(ctx context.Context, results []state.Staying) error
}

// Files is the content store.
type Files interface {
	LowSpace() (soft, hard bool, err error)
	CheckRoom(size int64) error
}

// Definitions has the published definitions.
type Definitions interface {
	OfJob(name, version string) (*definition.Definition, error)
}

// Config is the configuration of a Scheduler.
type Config struct {
	State       State
	Leases      Leases
	Files       Files
	Definitions Definitions
	Presence    *sites.Presence
	Sites       *sites.Service
	Guard       *auth.Guard
	Hub         *watch.Hub
	Changes     *Changes // of the state
	Logger      *slog.Logger
	// Now is the cluster's time on the leader.
	Now func() time.Time
	// MaybeRestored means that the state may come from a backup.
	MaybeRestored bool
}

// Scheduler is safe for concurrent use.
type Scheduler struct {
	cfg Config
	// askQueue is lookAtQueue on the leader; see Share.
	askQueue func(context.Context, queueQuestion) (queueAnswer, error)

	surveyMu sync.Mutex
	survey   *survey

	mu      sync.Mutex
	queue   *queue.Queue
	blocked map[shape.Code]error  // why no job of a version of a definition can start; nil: they can
	sites   map[string]*knownSite // those that offered room, and are online
	granted map[string]struct{}   // jobs whose leases are being written to the log

	staying stayingJobs
	refused refusedJobs
	moves   moves

	stopped map[string]bool // owners whose jobs were left out of the queue; false: only some of them
	rights  uint64          // version of the accounts at the last reviewOwners

	admitted      map[codeUse]admissions // see admitted.go
	changedOwners map[string]struct{}    // whose free core hours must be read again

	credentials map[string][]*command.Credential // of the owners of queued jobs with URLs, as the queue knows them

	// The others are used by Run alone.
	definitions   map[shape.Code]*definition.Definition // nil for one that cannot be read
	began         time.Time
	reviewed      time.Time // see review
	unreviewed    bool
	rebuilt       time.Time // see rebuild
	rebuildTime   time.Duration
	paused        bool          // no job was given to a site in the last round
	maybeRestored bool          // some sites have not reported since the start
	reportsWithin time.Duration // after began; 0 when all sites have reported
}

// New returns a Scheduler.
func New(cfg Config) *Scheduler {
	s := &Scheduler{cfg: cfg, maybeRestored: cfg.MaybeRestored}
	s.askQueue = s.lookAtQueue
	s.reset()
	return s
}

func (s *Scheduler) reset() {
	s.queue = queue.New(s.cfg.State.Accounts().FairGroup)
	s.blocked, s.sites, s.granted = map[shape.Code]error{}, map[string]*knownSite{}, map[string]struct{}{}
	s.definitions = map[shape.Code]*definition.Definition{}
	s.stopped, s.credentials = map[string]bool{}, map[string][]*command.Credential{}
	s.admitted = map[codeUse]admissions{}
	s.changedOwners = map[string]struct{}{}
	s.staying = stayingJobs{all: map[string]struct{}{}, undecided: map[string]stayingJob{}}
	s.refused = refusedJobs{all: map[string]struct{}{}}
}

// Run gives queued jobs to sites until ctx ends. It works after every event, and at least once a minute.
func (s *Scheduler) Run(ctx context.Context) {
	s.began = time.Now()
	s.reportsWithin = s.timeForReports()
	s.cfg.Changes.follow(true)
	defer s.cfg.Changes.follow(false)
	var grants sync.WaitGroup
	defer grants.Wait()
	defer s.setRecalls(nil)
	s.load()
	s.cfg.Hub.Repeat(ctx, watch.Work, 0, s.cfg.Now, func(ctx context.Context) int64 { return s.round(ctx, &grants) })
}
