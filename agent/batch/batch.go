// Package batch runs jobs in the batch system of a site.
//
//   - System is the interface to one batch system. Each package below this one is a thin adapter: commands and parsing.
//     Every adapter passes the tests of package batchtest.
//   - Tracker decides what is true of each job. It joins the queue, the accounting, the files of the wrapper and the
//     agent's own cancels, and it paces all calls. It is the only user of a System.
//   - The wrapper is the shell script that runs the code of every attempt in every batch system. It writes the files
//     started and exit.
//
// Package attempt decides about retries and clean-up.
package batch

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"consort/shared/lazyregexp"
	"consort/shared/original"
	"consort/shared/siteapi"
)

// ErrAmbiguous means that the batch system did not answer a submit, and may have the job or not. Before it submits
// again, the Tracker looks for the job by its name, and for the files of the wrapper.
var ErrAmbiguous = errors.New("the batch system may have accepted the job")

// ErrRejected means that the batch system refused a job. The error has the batch system's message, word for word.
var ErrRejected = errors.New("the batch system refused the job")

// ErrDeleted means that the files of a packed job vanished before its start was seen. Its code has probably run.
var ErrDeleted = errors.New("the job's directory was deleted after its batch job had started, probably by the code")

// ErrBusy means that the batch system does not take jobs now, for example because a partition is in maintenance or too
// many jobs are submitted. The error has the batch system's message. The same submit may be accepted later.
var ErrBusy = errors.New("the batch system is not accepting jobs at the moment")

// ErrUnavailable means that the batch system or its accounting did not answer.
var ErrUnavailable = errors.New("the batch system does not respond")

// Spec describes a job to be submitted.
type Spec struct {
	Name        string // job name in the batch system; never used for another job, see ValidName
	Job         string // id of the Consort job
	Epoch       uint64 // number of the job's attempt, from 1
	Owner       string // of the Consort job, for people who look at the queue; may be empty
	Dir         string // absolute path of the folder for the wrapper and the files started and exit
	WorkDir     string // working directory of the code, absolute
	TmpDir      string // folder for temporary files of the code, absolute; may be empty
	ReadOnlyDir string // folder next to WorkDir that the code must not change, absolute; may be empty
	Wrapper     string // absolute path of the script that WriteWrapper wrote

	Sandbox Confinement `json:",omitempty"`
	// Hidden has patterns for further paths that a sandbox hides, such as the socket of the batch system.
	Hidden []string `json:",omitempty"`
	// Scratch is a folder of the node in whose place a sandbox shows the job's temporary folder; may be empty.
	Scratch string `json:",omitempty"`
	// Caches has the cache folders of all users, which a sandbox hides; absolute and without links, or empty.
	Caches string `json:",omitempty"`

	DataFolders []string // with the site's data and software, absolute; a sandbox protects them, or links to them
	// ClosedFolders have data that is only for other codes. A sandbox hides them, even in one of DataFolders.
	ClosedFolders []string `json:",omitempty"`
	// CacheDir is the cache folder of the job's owner, absolute and without links; may be empty. Its parent is one of
	// DataFolders. A sandbox makes it writable, and hides the folders next to it.
	CacheDir string
	// HiddenDir is a folder of which a sandbox shows only the DataFolders in it; absolute and without links, or empty.
	HiddenDir string `json:",omitempty"`
	// Original is the project of which the job has a copy. A sandbox hides it; may be zero.
	Original original.Project `json:",omitzero"`
	// Isolate demands a sandbox that has only the programs of the machine, and the folders of this Spec.
	Isolate bool `json:",omitempty"`
	// CutNetwork asks a sandbox for a network that has only the loopback interface.
	CutNetwork bool `json:",omitempty"`
	// HasCheckpoint is set for a part of a job with checkpoints. It needs a batch job of its own: its wrapper must get
	// the signals of the batch system, and its wall time begins with it.
	HasCheckpoint bool `json:",omitempty"`
	// Notice is how long such a part needs to save its state. With it, the adapter asks for a warning.
	Notice time.Duration `json:",omitempty"`
	// OwnBatchJob forbids packing, and an array of an IDSharer. The code takes its batch job for its own, as an MPI
	// launcher does, or a script that names its scratch folder after the id.
	OwnBatchJob bool `json:",omitempty"`
	// NoArray forbids any array, because the code may send signals to the id of its batch job.
	NoArray bool `json:",omitempty"`
	// NoLane forbids running side by side with others in a runner. The job would not be repeated if that went wrong.
	NoLane bool `json:",omitempty"`
	// JobScript replaces resources, limits and placement for Slurm. It needs OwnBatchJob.
	JobScript *JobScript `json:",omitempty"`
	Row       Row        `json:"-"`

	Resources siteapi.Resources // to reserve
	RunLimit  time.Duration     // how long the code may run; 0: no limit
	WallTime  time.Duration     // to request from the batch system; 0: as long as it allows. Tracker sets it
	// MinWallTime allows the batch system to grant less than WallTime, if the job then starts earlier. 0: it must not.
	// Tracker sets it for runners. Only Slurm uses it, and runner.sh asks only Slurm what was granted.
	MinWallTime time.Duration `json:",omitempty"`

	Placement Placement
	Avoid     []string `json:",omitempty"` // nodes on which it must not run, for an Avoider. Tracker sets it
}

// Placement is where and on whose account a job runs in the batch system. It comes from the site's policy. An empty
// field means the batch system's default.
type Placement struct {
	Partition string   `json:"partition,omitempty"`
	Account   string   `json:"account,omitempty"`
	QOS       string   `json:"qos,omitempty"`
	Options   []string `json:"options,omitempty"` // further options of the submit command, such as "--constraint=avx2"

	// Request has the options of sbatch that the owner of a personal site has signed. With AsWritten, they replace
	// those for Spec.Resources.
	Request   []string `json:"request,omitempty"`
	AsWritten bool     `json:"asWritten,omitempty"`
}

// Key identifies a placement. Limits of the batch system can apply to any part of it.
func (p Placement) Key() string {
	parts := slices.Concat([]string{p.Partition, p.Account, p.QOS}, p.Options, p.Request)
	if p.AsWritten {
		parts = append(parts, "as written")
	}
	return strings.Join(parts, "\x00")
}

var namePattern = lazyregexp.New(`^[A-Za-z][A-Za-z0-9._-]{0,127}$`)

// ValidName reports whether s can be the name of a batch job: a letter, then at most 127 letters, digits, dots,
// underscores and hyphens.
func ValidName(s string) bool { return namePattern.MatchString(s) }

// Validate returns an ErrRejected that names the wrong field, if no batch system could run the job.
func (s Spec) Validate() error {
	refuse := func(format string, args ...any) error {
		return fmt.Errorf("%w: %s", ErrRejected, fmt.Sprintf(format, args...))
	}
	switch {
	case !ValidName(s.Name):
		return refuse("the job name %q must start with a letter and have only letters, digits, '.', '_' and '-'", s.Name)
	case !isJobID(s.Job):
		return refuse("the job id %q must have only letters, digits and '-'", s.Job)
	case s.Epoch == 0:
		return refuse("the epoch is 0")
	case min(s.Resources.Nodes, s.Resources.Tasks, s.Resources.Cores, s.Resources.GPUs) < 0:
		return refuse("a negative number of nodes, tasks, cores or GPUs")
	case s.Resources.MemoryBytes < 0:
		return refuse("%d bytes of memory; it must not be negative", s.Resources.MemoryBytes)
	case s.RunLimit < 0:
		return refuse("a run limit of %v; it must not be negative", s.RunLimit)
	}
	for _, p := range []struct {
		field, path string
		isOptional  bool
	}{
		{"Dir", s.Dir, false}, {"WorkDir", s.WorkDir, false}, {"Wrapper", s.Wrapper, false},
		{"TmpDir", s.TmpDir, true}, {"ReadOnlyDir", s.ReadOnlyDir, true},
	} {
		if p.path == "" && p.isOptional {
			continue
		}
		if !filepath.IsAbs(p.path) || hasNUL(p.path) || !utf8.ValidString(p.path) {
			return refuse("%s is %q, not an absolute path in UTF-8", p.field, p.path)
		}
	}
	return nil
}

// Ref identifies a job in the batch system. The name is always set. The id is empty if it is not known.
type Ref struct {
	ID        string    // the batch system's id of the job
	Name      string    // job name, as submitted
	Index     int       // in an array of jobs; 0: the job is in none
	Submitted time.Time // by the site's clock, so that accounting need not be searched further back; zero: not known
	IsScript  bool      `json:",omitempty"` // of a JobScript, which has another name in the accounting
}

// Result is the answer to the submit of one job: its id, or an error that wraps ErrRejected, ErrBusy or ErrAmbiguous.
type Result struct {
	ID      string
	Err     error
	Warning string // of the submit command about a JobScript that it has accepted
}

// State is the state of a job in the batch system.
type State string

// The states of a job, in the words of most batch systems.
const (
	Queued    State = "queued"    // waits in the queue for resources
	Held      State = "held"      // waits until a person releases it
	Stuck     State = "stuck"     // waits for something that will never happen by itself
	Running   State = "running"   // its code runs on a node
	Suspended State = "suspended" // the batch system has stopped it for a while
	Ending    State = "ending"    // is being cancelled or cleaned up
	Ended     State = "ended"     // has ended; its cause or its record shows how
)

// Status is the status of one job in the queue.
type Status struct {
	Ref
	State  State
	Cause  Cause     // of an ended job; empty: not known
	Reason string    // why it is queued, held, stuck, suspended or ended, in the batch system's words; may be empty
	Node   string    // name of the (first) node where it runs; may be empty
	Start  time.Time // zero: it has not started, or the time is not known

	// Ran is how long the job has been running, without the time in which it was suspended. It does not depend on
	// changes of the clock. It is 0 before the start, after the end, and if it is not known.
	Ran time.Duration

	WaitsInVain bool // it can never start, and its cancel would start no other job
	IsAwaited   bool // another job of the account waits for it, by its id or as a singleton

	Dir       string        // its working directory; may be empty
	TimeLimit time.Duration // its wall time; 0: none, or not known
}

// Cause is why a job ended.
type Cause string

// The causes of a job's end.
const (
	Exited       Cause = "exited"        // the code ended by itself; see ExitCode and Signal
	OverRunLimit Cause = "run-limit"     // it was ended at its run limit
	Cancelled    Cause = "cancelled"     // the agent, a user or an administrator cancelled it
	OutOfMemory  Cause = "out-of-memory" // it used more memory than was reserved
	NodeFailed   Cause = "node-failed"   // its node failed
	Preempted    Cause = "preempted"     // the batch system ended it in favour of another job
	NeverStarts  Cause = "never-starts"  // the batch system accepted it but would never have started it
	Unknown      Cause = "unknown"       // the batch system does not know why
)

// Record is what a batch system stores about a job in its accounting.
type Record struct {
	Ended       bool      // false: the job has not ended
	ID          string    // the batch system's id of the job
	Cause       Cause     // of the end
	ExitCode    int       // 0–255, if Cause is Exited and Signal is 0
	Signal      int       // number of the signal that ended the code, or 0
	Reason      string    // more about the cause, for people; may be empty
	Start, End  time.Time // by the site's clock; zero: not known
	CPUSeconds  float64   // user and system time of all processes; 0: not known
	MaxRSSBytes int64     // peak memory of the largest process or task; 0: not known
	Node        string    // name of the node where it ran; may be empty

	NodeMemoryBytes int64 `json:",omitempty"` // peak memory of all processes on the first node; 0: not known

	TimeLimit time.Duration `json:",omitempty"` // as in Status, for a JobScript
	Ran       time.Duration `json:",omitempty"` // of a requeued JobScript: all its runs, without the waits between them
}

// Succeeded reports whether the code ended by itself with exit code 0.
func (r Record) Succeeded() bool {
	return r.Ended && r.Cause == Exited && r.ExitCode == 0 && r.Signal == 0
}

// Capacity is what the batch system has for jobs, as it reports it.
type Capacity struct {
	Partitions []Partition // at least one; the first is used when a Placement names none
}

// Partition is a part of the batch system with limits of its own. Some batch systems call it a queue.
type Partition struct {
	Name        string
	Nodes       int           // nodes that are in operation
	Cores       int           // on all nodes together
	MemoryBytes int64         // on all nodes together; 0: not known
	NodeCores   int           // of the largest node
	NodeGPUs    int           // of the node with the most
	NodeMemory  int64         // of the largest node, in bytes; 0: not known
	GPUs        int           // on all nodes together
	LongestWall time.Duration // greatest wall time of a job; 0: no limit
	WholeNodes  bool          // each batch job gets its nodes for itself
	Unavailable string        // why it starts no jobs now, for people; empty: it does

	// Kinds are the nodes in operation, by their size. Empty: all are taken to be like the largest.
	Kinds []siteapi.NodeKind
	// Limits is the most that the partition gives to one job, if that is less than its nodes have.
	Limits siteapi.JobLimits
}

// System is one batch system. It keeps no state about jobs and makes no decisions; Tracker does both, and is the only
// user of a System. Methods can be called at the same time, and return soon after the context ends.
type System interface {
	// Capacity returns what the batch system has for jobs.
	Capacity(ctx context.Context) (Capacity, error)

	// Submit submits one job.
	Submit(ctx context.Context, spec Spec) Result

	// Queue returns this agent's jobs by one query: all that have not ended, and recently ended ones if the batch system
	// still lists them. A job that is missing may still run.
	Queue(ctx context.Context) ([]Status, error)

	// History returns what the accounting has about jobs. Unknown jobs are missing in the map. Jobs without an id are
	// found by their names. The keys are the given refs.
	History(ctx context.Context, refs []Ref) (map[Ref]Record, error)

	// Cancel requests the end of jobs with all their processes, and does not wait for it. A job that is unknown or has
	// ended is no error. All refs have an id.
	Cancel(ctx context.Context, refs []Ref) error

	// Check looks for problems that an administrator can correct.
	Check(ctx context.Context) []Finding
}

// Notifier is implemented by a System that always knows the state of all its jobs, such as local. The Tracker believes
// it at once: a job that Queue does not list has ended. A system that only sends events must not implement it.
type Notifier interface {
	// Changed returns a channel for one reader. It receives a value after jobs have started or ended.
	Changed() <-chan struct{}
}

// Finder is implemented by a System that keeps the list of jobs itself, and can lose it while jobs run.
type Finder interface {
	// Find looks for the running job of a Spec by the files of its wrapper. If it finds the job, Queue returns it from
	// then on. It starts nothing. id is empty if the job does not run.
	Find(ctx context.Context, spec Spec) (id string, err error)
}

// Shortener is implemented by a System that may accept a job whose wall time is over a limit, and then never start it.
type Shortener interface {
	// Shorten reduces the wall time of jobs in the queue.
	Shorten(ctx context.Context, refs []Ref, wall time.Duration) error
}

// ArraySubmitter is implemented by a System that has native arrays: many equal jobs by one submit, with one name.
//
// Members have the indexes 1 to size, also if the batch system counts from 0. Apart from the submit, each member is a
// job like any other:
//
//   - It has an id of its own that never changes, of letters, digits, '.', '_' and '-', such as "17_3". If wrapper.sh
//     writes an id to the file started, it must be this one.
//   - Queue returns one Status for each member, also while it waits: with its id, the name of the array and its Index.
//     A job that is in no array has the Index 0.
//   - History gets refs with the name of the array and the Index, with or without the id.
//   - Cancel and Shorten select a member by its id alone, and leave the other members as they are.
type ArraySubmitter interface {
	// IndexVariable returns the name of the environment variable in which the script of a member gets its index.
	IndexVariable() string

	// SubmitArray submits size members, and returns their ids in the order of the indexes. It takes all or none. Errors
	// are those of a Result. The Tracker asks for at least 2. After a refusal, it tries single jobs and smaller arrays.
	//
	// spec is used like that of a single job. Name is the name of the array. Resources and limits are those of each
	// member. Dir is a folder of the array. Wrapper is a script there, which runs the wrapper of the member that
	// IndexVariable selects. Job and Epoch are those of the first member.
	SubmitArray(ctx context.Context, spec Spec, size int) (ids []string, err error)
}

// IDSharer is implemented by an ArraySubmitter that gives the codes of all members of an array the same job id.
type IDSharer interface {
	// ArraysShareID only marks the type.
	ArraysShareID()
}
