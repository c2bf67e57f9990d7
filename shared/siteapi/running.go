package siteapi

import "time"

// RunningPath takes a POST of JobAnswer, which may be compressed like a poll.
const RunningPath = "/sites/v1/running"

// Limits of a JobAnswer.
const (
	MaxSnapshot    = 1 << 30 // bytes of one file
	MaxListedFiles = 2000
	MaxJobAnswer   = 4 << 20 // bytes
)

// SnapshotName is the SFTP path of a snapshot in its upload.
const SnapshotName = "snapshot"

// Topics of a JobQuestion.
const (
	AboutUse      = "use"
	AboutFiles    = "files"
	AboutSnapshot = "snapshot"
)

// JobQuestion asks a site about a running attempt, because a user is watching the job.
type JobQuestion struct {
	ID      string     `json:"id"`
	Attempt AttemptRef `json:"attempt"`
	About   string     `json:"about"`

	// Path is the file of a snapshot, or the directory to list. It is relative to where the code has started.
	Path string `json:"path,omitempty"`
	// WithoutStaying hides the results that stay at the site.
	WithoutStaying bool `json:"withoutStaying,omitempty"`

	// The agent sends a snapshot like a result that has stayed, with Upload as the epoch, but does not seal it. If
	// Upload is 0 or the file has more than MaxBytes, the agent only describes the file.
	Upload   uint64 `json:"upload,omitempty"`
	MaxBytes int64  `json:"maxBytes,omitempty"`
}

// JobAnswer answers a JobQuestion.
type JobAnswer struct {
	ID      string `json:"id"`
	Problem string `json:"problem,omitempty"` // why there is no other answer

	Use      *CurrentUse   `json:"use,omitempty"`
	Files    []WrittenFile `json:"files,omitempty"` // the newest first; for a snapshot, its file if that is visible
	More     int           `json:"more,omitempty"`  // files beyond MaxListedFiles
	Snapshot *SentSnapshot `json:"snapshot,omitempty"`
}

// CurrentUse is the last measurement of a running code.
type CurrentUse struct {
	MemoryBytes     int64   `json:"memoryBytes"`
	PeakMemoryBytes int64   `json:"peakMemoryBytes"`
	BusyCores       float64 `json:"busyCores"`
	Partial         bool    `json:"partial,omitempty"` // tasks of srun, or those on other nodes, are missing

	// Slurm also knows what the batch job has reserved on all its nodes.
	FromSlurm     bool  `json:"fromSlurm,omitempty"`
	Cores         int   `json:"cores,omitempty"`
	ReservedBytes int64 `json:"reservedBytes,omitempty"`
}

// WrittenFile is a file that would become a result if its job ended now.
type WrittenFile struct {
	Path     string    `json:"path"`
	Size     int64     `json:"size"`
	Modified time.Time `json:"modified"`
}

// SentSnapshot is a copy of a file that has arrived at a coordinator.
type SentSnapshot struct {
	Node    string `json:"node"`
	SHA256  string `json:"sha256"`
	Changed bool   `json:"changed,omitempty"` // the job wrote to the file while the agent copied it
}
