package siteapi

import (
	"time"

	"consort/shared/definition"
)

// Lease is the right of a site to run an attempt, with everything that it needs to know.
type Lease struct {
	Job   string `json:"job"`
	Epoch uint64 `json:"epoch"`
	IRI   string `json:"iri,omitempty"` // of the job in the provenance
	// NeverRan is set if the job has earlier attempts, and all of them were given back before their code started.
	NeverRan bool `json:"neverRan,omitempty"`

	// Adopt is set if the site confirmed this attempt earlier but no longer lists it: the agent has lost its journal. The
	// agent must not submit the job again. It searches the batch system and the work folder, and continues with what it
	// finds. If it finds nothing in the work folder that the attempt was leased for (WorkFolderID), the code never
	// started, and the agent sends a ReturnRequest.
	Adopt        bool   `json:"adopt,omitempty"`
	WorkFolderID string `json:"work,omitempty"`

	Owner      string      `json:"owner"`           // empty: anonymous
	Label      string      `json:"runId,omitempty"` // the job's label
	Definition Definition  `json:"definition"`
	Parameters []Parameter `json:"parameters,omitempty"` // one that is missing has its default
	Inputs     []Input     `json:"inputs,omitempty"`
	Resources  Resources   `json:"resources"`
	Created    time.Time   `json:"created"` // when the user created the job; the code sees it as SOURCE_DATE_EPOCH

	RunLimitSeconds int64 `json:"runLimitSeconds"` // 0: no limit
	// SilenceSeconds limits how long the job may run while no coordinator answers. Then the agent ends it. 0: no limit.
	SilenceSeconds int64 `json:"silenceSeconds,omitempty"`
	// RetryClasses are the classes of failure after which the job gets another attempt. The agent then uploads no outputs.
	RetryClasses []definition.Class `json:"retried,omitempty"`

	MaxFiles int   `json:"maxFiles"` // outputs; 0: no limit
	MaxBytes int64 `json:"maxBytes"` // of all outputs; 0: no limit

	// EmptyLogs has by name the proofs of logs without content, so that these need not be sent.
	EmptyLogs map[string]string `json:"emptyLogs,omitempty"`

	// EarlierSeconds is for how long earlier parts of the job ran. RunLimitSeconds is what they have left.
	EarlierSeconds int64 `json:"earlierSeconds,omitempty"`
	// Checkpoint has the files that an earlier part has saved. The agent downloads each by its hash. The path of a
	// folder ends in "/".
	Checkpoint []SavedFile `json:"checkpoint,omitempty"`
	// Continues takes the place of Checkpoint for a script: the attempt whose files the agent has recorded itself.
	Continues uint64 `json:"continues,omitempty"`

	// Signature is that of a user's Key: for this job of a script, or for the version of a published code.
	Key       string `json:"key,omitempty"`
	Signature string `json:"signature,omitempty"`

	IsRow bool   `json:"isRow,omitempty"` // the job belongs to a sweep
	Row   string `json:"row,omitempty"`   // its name in a sweep; only for personal sites
	Sweep string `json:"sweep,omitempty"` // the id of that sweep
	// WasHeld is as in the last ReturnRequest of the job.
	WasHeld bool `json:"wasHeld,omitempty"`
	// Deferred is set at a personal site for a job that has waited for other jobs.
	Deferred bool      `json:"deferred,omitempty"`
	ForSlurm *ForSlurm `json:"forSlurm,omitempty"`

	// TakesFiles is set for scripts and at personal sites. Without it, an agent of protocol 3 sends no home directory.
	TakesFiles bool `json:"takesFiles,omitempty"`

	// DirectoryRanks orders the directories of a script by age; see script.Folder.Ranks. It is not signed.
	DirectoryRanks []uint32 `json:"directoryRanks,omitempty"`
}

// IsFirstRun reports whether no earlier attempt can have run the job's code.
func (l *Lease) IsFirstRun() bool { return l.Epoch <= 1 || l.NeverRan }

// SavedFile is a file or a folder of a checkpoint.
type SavedFile struct {
	File
	FileState
}

// Definition identifies the exact code to run. The agent downloads the files by hash and computes the digest itself, so
// that a coordinator cannot replace the code.
type Definition struct {
	Name    string `json:"name"`
	Version string `json:"version"`
	Digest  string `json:"digest"`
	Files   []File `json:"files"`
}

// File is a path and the content of its file.
type File struct {
	Path   string `json:"path"`
	SHA256 string `json:"sha256"`
	Size   int64  `json:"size"`
}

// Parameter has the values of one parameter. In a Lease, a secret parameter has no values; see Secrets.
type Parameter struct {
	Name   string   `json:"name"`
	Values []string `json:"values"`
	Secret bool     `json:"secret,omitempty"`
}

// Secrets are the values of an attempt's secret parameters. The agent requests them for the code, and again for a
// SecretSearch. It never writes them to its journal.
type Secrets struct {
	Parameters []Parameter `json:"parameters"`
}

// Input is one file for the working directory. The agent downloads it from URL if that is set, otherwise from the
// coordinators by its hash.
type Input struct {
	Name        string `json:"name"` // id of the input in the definition
	FileName    string `json:"fileName,omitempty"`
	URL         string `json:"url,omitempty"`
	SHA256      string `json:"sha256,omitempty"` // empty with URL
	Size        int64  `json:"size"`             // 0 with URL
	ContentType string `json:"contentType,omitempty"`
	// ListSize is set for a folder or a collection. SHA256 is then that of its list (package filelist), which has so many
	// bytes, and Size that of all its files. The agent downloads each by its hash.
	ListSize int64 `json:"listSize,omitempty"`
	// Credential is the name of the owner's Credential for the URL.
	Credential string `json:"credential,omitempty"`
	// FormerID is the id that an imported file had in OPUS, and IsResult says that a job has made the file. Both decide
	// its name for a code with definition.Opus.InputPrefix.
	FormerID string `json:"formerId,omitempty"`
	IsResult bool   `json:"isResult,omitempty"`
}

// Resources are what the batch system reserves for the attempt.
type Resources struct {
	Nodes        int   `json:"nodes"`
	Tasks        int   `json:"tasks"`       // on all nodes together
	Cores        int   `json:"cores"`       // per task
	GPUs         int   `json:"gpus"`        // per task
	MemoryBytes  int64 `json:"memoryBytes"` // per node
	ScratchBytes int64 `json:"scratchBytes"`
	Network      bool  `json:"network"`
}

// TotalTasks returns on how many tasks the job runs. Each node has at least one.
func (r Resources) TotalTasks() int { return max(1, r.Nodes, r.Tasks) }

// TotalCores returns how many cores all tasks need together.
func (r Resources) TotalCores() int { return r.TotalTasks() * max(1, r.Cores) }

// NodeCores returns how many cores one node must have.
func (r Resources) NodeCores() int { return r.nodeTasks() * max(1, r.Cores) }

// NodeGPUs returns how many GPUs one node must have.
func (r Resources) NodeGPUs() int { return r.nodeTasks() * r.GPUs }

// nodeTasks returns how many tasks run on one node, if they are spread evenly.
func (r Resources) nodeTasks() int {
	nodes := max(1, r.Nodes)
	return (r.TotalTasks() + nodes - 1) / nodes
}

// TotalGPUs returns how many GPUs all tasks need together.
func (r Resources) TotalGPUs() int { return r.TotalTasks() * r.GPUs }

// Total returns the room that the job needs at a site. Coordinators and agents both count with it.
func (r Resources) Total() Capacity {
	return Capacity{
		Slots: 1, Cores: r.TotalCores(), GPUs: r.TotalGPUs(), MemoryBytes: int64(max(1, r.Nodes)) * r.MemoryBytes,
	}
}

// ReturnRequest gives back a lease whose code never started. The job returns to its place in the queue.
type ReturnRequest struct {
	Reason string `json:"reason"` // for people
	// Moved is set in the answer to PollResponse.Move. So a move is recorded even if the leader has changed meanwhile.
	Moved bool `json:"moved,omitempty"`
	// ArrayRefused means that Slurm has refused the array of this task. The rows then come as single jobs.
	ArrayRefused bool `json:"arrayRefused,omitempty"`
	// WasHeld means that the next lease of a job script must hold it in Slurm. The agent only repeats that of its lease.
	WasHeld bool `json:"wasHeld,omitempty"`
}
