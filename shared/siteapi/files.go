package siteapi

import "time"

// AttemptFiles says where the files of an attempt are that are not among its results. Scripts have it, and all jobs at
// a personal site. It is for the job's owner alone, so the Fragment lacks it.
type AttemptFiles struct {
	// KeptIn is the working directory at a personal site. It is empty once the agent knows that it need not keep it.
	KeptIn string `json:"keptIn,omitempty"`
	// AllSent means that the manifest has everything that the code has written there.
	AllSent bool         `json:"allSent,omitempty"`
	Home    *HomeArchive `json:"home,omitempty"`
	// Removed is a bitmap of the files and directories that a script has received and removed; see script.Index.
	Removed []byte `json:"removed,omitempty"`
	// Reads says which of these files the script has read; see script.Reads. It has at most MaxReads bytes.
	Reads []byte `json:"reads,omitempty"`
	// Unobserved is why the site could not observe reads, as in "the file system does not record access times".
	Unobserved string `json:"unobserved,omitempty"`
	// OnlyNode means that the files which Reads clears were not read on the job's node. Other nodes were not observed.
	OnlyNode bool `json:"onlyNode,omitempty"`
}

// MaxReads leaves room for the other facts: a command of the log has Reads twice, as stored and as signed.
const MaxReads = 8 << 10

// HomeArchive is a tar file with what a script has saved in its temporary home directory. It is uploaded and sealed
// with the outputs, under HomePath, but is not in the manifest.
type HomeArchive struct {
	SHA256 string   `json:"sha256"`
	Size   int64    `json:"size"`
	Proof  string   `json:"proof"`
	Files  int64    `json:"files"`
	Paths  []string `json:"paths"` // at most MaxHomePaths
}

// The upload path of a HomeArchive, and how many of its files it names.
const (
	HomePath     = ".consort/home.tar"
	MaxHomePaths = 8
)

// KeptPath takes a POST of KeptRequest, and answers with KeptResponse.
const KeptPath = "/sites/v1/kept"

// MaxKept is the greatest number of attempts in a KeptRequest.
const MaxKept = 1000

// KeptRequest lists ended attempts whose folders a personal site keeps.
type KeptRequest struct {
	Attempts []KeptAttempt `json:"attempts"`
}

// KeptAttempt is one of them.
type KeptAttempt struct {
	AttemptRef
	AllSent bool      `json:"allSent,omitempty"` // as in AttemptFiles
	Since   time.Time `json:"since"`
}

// KeptResponse lists the attempts whose folders the site can remove.
type KeptResponse struct {
	Remove []AttemptRef `json:"remove,omitempty"`
}
