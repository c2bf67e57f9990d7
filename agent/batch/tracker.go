package batch

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"time"

	"consort/agent/rest"
	"consort/shared/failpoint"
)

// TrackerConfig configures a Tracker.
type TrackerConfig struct {
	System System
	Logger *slog.Logger // nil: nothing is logged
	Work   string       // the work folder, which contains the folders of all jobs; empty: no arrays are submitted

	// Starter returns the script that starts a job in the sandbox, on a compute node. nil: such jobs are refused.
	Starter func(Spec) (string, error)

	HasJobScripts bool // the site is personal, so its jobs can be trusted with the files of arrays

	Pack       bool // equal jobs share batch jobs; it needs Work, and a System that is no Notifier
	WholeNodes bool // with Pack: all partitions give whole nodes, also if the System does not say so

	// QueryGap is the shortest time between two queries of the queue, and between two of the accounting. After a slow
	// answer, the pause is longer. 0: 10 s.
	QueryGap time.Duration
	// IsGapStrict makes QueryGap hold for each kind of query. So there are no early queries of the queue.
	IsGapStrict bool
	// Rest pauses the queries of what the batch system has, and of its idle nodes. nil: the agent never rests.
	Rest *rest.State
	// FileDelay is how late the files of a wrapper may appear here, because their file system is shared. 0: 70 s, as NFS
	// keeps the names of a folder for a minute.
	FileDelay time.Duration
	// MaxMissing is how long a job may be missing in queue and accounting before it counts as ended. 0: 10 min.
	MaxMissing time.Duration
	// StuckTime is how long a job may wait for something that never happens by itself, or be listed as running on a
	// node that has failed. 0: 5 min.
	StuckTime time.Duration
}

func (c TrackerConfig) withDefaults() TrackerConfig {
	c.QueryGap = cmp.Or(c.QueryGap, failpoint.Shorten(10*time.Second))
	c.FileDelay = cmp.Or(c.FileDelay, failpoint.Shorten(70*time.Second))
	c.MaxMissing = cmp.Or(c.MaxMissing, failpoint.Shorten(10*time.Minute))
	c.StuckTime = cmp.Or(c.StuckTime, failpoint.Shorten(5*time.Minute))
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	return c
}

// Tracker follows the jobs of all attempts in one batch system, and is the only user of it. It knows what has become of
// a job even if the batch system is slow, does not answer or has forgotten the job.
//
//   - decide.go: what is true of a job, by one table
//   - job.go: what attempts call
//   - queue.go: query queue and accounting, cancel jobs
//   - files.go: look for the files of the wrappers in between; news.go: which jobs have new ones
//   - submit.go: submit jobs at a pace that the batch system can take
//   - room.go: submit again when a job has ended, under a limit on submitted jobs
//   - group.go: submit equal jobs as one native array; array.go has its files
//   - burst.go: how long a job waits for partners of an array
//   - members.go: find the members of arrays in queue and accounting
//   - pack.go: let equal jobs share batch jobs. tickets.go has the jobs that wait for one, runners.go submits and
//     dismisses these batch jobs, packfiles.go watches their files, and packed.go follows the jobs that run in them
//   - successors.go: keep the next job ready for a runner
//   - avoid.go: keep jobs and runners away from some nodes
//   - starts.go: notice that no job starts any more
//   - capacity.go: what the batch system has, and whether it takes jobs
//   - idle.go: which nodes are idle
//   - withdraw.go: end a recalled job quickly
//   - followscript.go: job scripts, whose end only Slurm knows; leftjobs.go: the jobs that they have submitted
//   - scriptcopies.go, scriptruns.go, roworder.go: their lost submits, their requeues, and their order in a sweep
//   - handover.go, tasks.go, dependency.go: their arrays and their dependencies, for which Slurm keeps the queue
//   - pacer.go: the pauses between calls
//
// A System that is a Notifier knows all about its jobs at any time, and answers at once. So it is asked directly, and
// the files are only needed for jobs that it does not know.
type Tracker struct {
	cfg    TrackerConfig
	system System
	direct bool // the system is a Notifier

	arraySystem ArraySubmitter // nil: no arrays are submitted

	queryWanted  chan struct{} // a value makes watchQueue work now
	submitWanted chan struct{} // a value makes sendSubmits work now
	recordWanted chan struct{} // a value makes watchAccounting work now
	filesWanted  chan struct{} // a value tells watchFiles that there is a new job

	handOverWanted chan struct{} // a value makes watchHandOvers work now

	ticketNews    chan struct{} // a value says that the wrapper of a job with a ticket has news
	packsWanted   chan struct{} // a value ends a long pause of watchPacks
	runnersWanted chan struct{} // a value makes sendRunners work now
	tooLongToPack sync.Once     // logs that

	copies map[string]scriptCopy // by batch id; only watchQueue uses it

	mu       sync.Mutex
	jobs     map[string]*Job      // by name
	submits  []*submission        // in the order of their arrival
	busy     map[string]busyState // by placement; missing: it takes jobs
	room     room
	capacity Capacity

	capacityAsked time.Time     // when the last query ended
	renewed       chan struct{} // closed after the query that a rest has postponed; nil: there is none
	measured      time.Time     // when the use of a job was last asked for, with IsGapStrict

	rowQueries   int       // how many early queries the ends of rows can still cause
	othersWanted time.Time // see awaitSharedQuery

	idle       idleState
	idleWanted chan struct{} // a value makes watchIdle check whether a query is due

	handed  handOver
	nextRow time.Time // see paceRow

	bursts      bursts
	arrays      map[string][]member  // by the name of the array
	arrayLimits map[string]sizeLimit // by placement

	packs       map[string]*pack   // by name
	tickets     map[string]*ticket // by Spec.key
	runnerPause map[string]pause   // by placement: no runners are submitted

	avoidances     []Avoidance
	avoiding       map[string]*avoiding // by the id of the batch job
	redirectWanted chan struct{}        // a value makes redirectWaiting work now

	starts           starts
	capacityProblem  string    // why the batch system does not say what it has; empty: it does
	queueProblem     string    // why the last answer of the queue could not be read; empty: it could
	accountingFailed time.Time // when the accounting did not answer; zero: it did the last time
	hasAccounting    bool      // it has answered once, or was slow to fail

	answered  chan struct{} // closed and replaced after each answer of the queue or the accounting
	lastQuery time.Time     // when the last successful one began
}

// NewTracker returns a Tracker. The caller must call Run.
func NewTracker(cfg TrackerConfig) *Tracker {
	cfg = cfg.withDefaults()
	_, direct := cfg.System.(Notifier)
	t := &Tracker{
		cfg: cfg, system: cfg.System, direct: direct, jobs: map[string]*Job{}, busy: map[string]busyState{},
		queryWanted: make(chan struct{}, 1), submitWanted: make(chan struct{}, 1), recordWanted: make(chan struct{}, 1),
		answered: make(chan struct{}), bursts: bursts{map[string]expectation{}, map[kind]arrivals{}},
		arrays: map[string][]member{}, arrayLimits: map[string]sizeLimit{},
		packs: map[string]*pack{}, tickets: map[string]*ticket{}, runnerPause: map[string]pause{},
		packsWanted: make(chan struct{}, 1), runnersWanted: make(chan struct{}, 1),
		handed: newHandOver(), handOverWanted: make(chan struct{}, 1),
		ticketNews: make(chan struct{}, 1), filesWanted: make(chan struct{}, 1),
		copies:   map[string]scriptCopy{},
		avoiding: map[string]*avoiding{}, redirectWanted: make(chan struct{}, 1), idleWanted: make(chan struct{}, 1),
	}
	if direct { // its queries cost nothing
		t.cfg.IsGapStrict, t.cfg.Rest = false, nil
	}
	if direct || cfg.Work == "" {
		t.cfg.Pack = false
	} else {
		t.loadPacks()
	}
	if system, ok := cfg.System.(ArraySubmitter); ok && cfg.Work != "" {
		t.arraySystem = system
		t.loadArrays()
	}
	if cfg.HasJobScripts {
		t.loadTaskArrays()
	}
	if direct { // it answers at once, and the first poll must not say that it has not answered yet
		_ = t.QueryCapacity(context.Background())
	}
	return t
}

// Run follows the jobs until ctx ends.
func (t *Tracker) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { t.watchQueue(ctx) })
	wg.Go(func() { t.watchCapacity(ctx) })
	wg.Go(func() { t.watchFiles(ctx) })
	if !t.direct {
		wg.Go(func() { t.watchIdle(ctx) })
		wg.Go(func() { t.watchAccounting(ctx) })
		wg.Go(func() { t.sendSubmits(ctx) })
		wg.Go(func() { t.watchHandOvers(ctx) })
		wg.Go(func() { t.sweepArrays(ctx) })
		wg.Go(func() { t.watchPacks(ctx) })
		wg.Go(func() { t.sendRunners(ctx) })
		wg.Go(func() { t.redirectWaiting(ctx) })
	}
}

// all returns the jobs that satisfy a condition, which is called with mu held.
func (t *Tracker) all(condition func(*Job) bool) []*Job {
	t.mu.Lock()
	defer t.mu.Unlock()
	var found []*Job
	for _, j := range t.jobs {
		if condition(j) {
			found = append(found, j)
		}
	}
	return found
}

// awaitWork is awaitWake without a limit while the agent rests.
func (t *Tracker) awaitWork(ctx context.Context, wanted chan struct{}, limit time.Duration) {
	event := t.cfg.Rest.NextEvent()
	if event == nil {
		awaitWake(ctx, wanted, limit)
		return
	}
	select {
	case <-ctx.Done():
	case <-wanted:
	case <-event:
	}
}
