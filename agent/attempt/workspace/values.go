package workspace

import (
	"cmp"
	"path/filepath"
	"time"

	"consort/agent/attempt/inputs"
	"consort/agent/attempt/job"
	"consort/agent/batch"
	"consort/agent/inplace"
	"consort/agent/software"
	"consort/agent/stay"
	"consort/shared/siteapi"
)

// Prepared is what the preparation has found out. The attempt stores it in its journal, so the JSON is a released format.
type Prepared struct {
	Argv      []string  `json:"argv,omitempty"`      // command line of the code; never has secrets
	Rule      int       `json:"rule,omitempty"`      // number of the policy's rule that allows the attempt
	MaxOutput int64     `json:"maxOutput,omitempty"` // bytes of all outputs, by that rule; 0: no limit
	StayRoom  stay.Room `json:"stayRoom,omitzero"`   // by the policy

	Endings       map[string]string `json:"endings,omitempty"`       // see definition.WorkFolder
	InputListSize int64             `json:"inputListSize,omitempty"` // see inputs.Paths
	InputTime     time.Time         `json:"inputTime,omitzero"`      // see Ready.Date
	Linked        []inputs.Linked   `json:"linked,omitempty"`
	Image         software.Image    `json:"image,omitzero"`
	Packages      string            `json:"packages,omitempty"` // the folder of their installation
	Fence         Fence             `json:"fence,omitzero"`
	Part          Part              `json:"part,omitzero"`

	// Restored is the time of the file system at which a published code got its checkpoint.
	Restored time.Time `json:"restored,omitzero"`

	// These are only for scripts.
	Nest        string         `json:"nest,omitempty"`        // the path of their files below work/
	Umask       string         `json:"umask,omitempty"`       // of the owner's login, in octal
	JobHasUmask bool           `json:"jobHasUmask,omitempty"` // the job starts with it
	Start       *inplace.Start `json:"start,omitempty"`       // the claim of a job that runs in place
}

// OnDisk is a job with its workspace, which is prepared or is being prepared.
type OnDisk struct {
	*job.Job
	Prepared
}

// Work returns the working directory of the code, in which its outputs are matched.
func (o *OnDisk) Work() string { return filepath.Join(o.Dir.Work(), o.Nest) }

// RunLimit returns how long the code may run in this attempt.
func (o *OnDisk) RunLimit() time.Duration { return cmp.Or(o.Part.Limit, o.TimeLeft()) }

// Ended is a job after its end. Functions that get it add to Findings and Facts, and the attempt stores both.
type Ended struct {
	OnDisk
	Findings
	Facts siteapi.Facts

	End          batch.Record // zero: the job was never submitted
	EndedByAgent *job.Failure // why the agent cancelled the job, or nil
	IsAdopted    bool         // the journal was lost, and the attempt was found again
	SharesCopy   bool         // a batch job that the code has submitted works in its directory
}

// Findings is what a job has done to its files, apart from its outputs. The JSON is a released format.
type Findings struct {
	LeftBehind bool   `json:"leftBehind,omitempty"` // the outputs lack a file that the code has written
	Removed    []byte `json:"removed,omitempty"`    // see siteapi.AttemptFiles
	Reads      []byte `json:"reads,omitempty"`      // likewise
	Unobserved string `json:"unobserved,omitempty"` // likewise
}

// Collected are the outputs of a job, before their upload.
type Collected struct {
	Files   []job.Output
	Missing error // what the definition requires and the job has not written, or nil
}
