// Package workspace says where a job's files are, how they get there, and which of them are its results. The three
// kinds are in the packages below: published, project and ownerdir. This package has their interface, the values that
// they return, and the steps that they share. None of them knows the attempt or its journal.
package workspace

import (
	"cmp"
	"context"
	"iter"
	"os"
	"path/filepath"
	"time"

	"consort/agent/attempt/inputs"
	"consort/agent/attempt/job"
	"consort/agent/batch"
	"consort/agent/inplace"
	"consort/agent/software"
	"consort/agent/stay"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// Workspace is one kind of working directory, for one attempt. The methods are in the order of their calls. All of them
// can be repeated, and each call after EndPreparation may be the first one of a new process.
type Workspace interface {
	// Prepare fills the attempt's directory anew. It adds to site the software and the account that the job gets.
	Prepare(ctx context.Context, b *definition.Bundle, site *job.Permission) (*Ready, error)
	// EndPreparation comes after the launch has read the files. Every later access counts as the job's own.
	EndPreparation(ctx context.Context, r *Ready) (Prepared, error)

	// Claim is called just before the submit, and Unclaim if the job is given back without a start.
	Claim(ctx context.Context, p Prepared) error
	Unclaim(p Prepared) error

	// Written returns the files of a running job that would become results. Its error is for all readers of the job.
	Written(ctx context.Context, b *definition.Bundle, on *OnDisk) ([]WrittenFile, error)
	// Peek calls use with one of these files. What use reads does not count as a read by the job.
	Peek(f WrittenFile, open func() (*os.File, error), use func(*os.File) error) error

	// Complete is called if the job has succeeded, before the attempt stores that.
	Complete(p Prepared) error
	// Observe finds out which files the job has read. It must come before Collect, which reads and moves them.
	Observe(ctx context.Context, e *Ended)
	// Collect returns the outputs that exist.
	Collect(ctx context.Context, b *definition.Bundle, e *Ended) (Collected, error)

	// End is called when the coordinators have the end of the job, but not for a job that was given back.
	End(p Prepared)

	// Close releases open files. Forget removes what the workspace has stored outside the attempt's directory.
	Close()
	Forget(p Prepared, isCommitted bool)
}

// Checkpointer is a Workspace whose jobs can run in parts.
type Checkpointer interface {
	// EndOfPart returns a Failure of ClassStopped if the code has only been stopped, so that the job continues in
	// another attempt. It returns nil if the attempt has ended like one of a job without checkpoints.
	EndOfPart(ctx context.Context, b *definition.Bundle, e *Ended) error
	// CollectPart returns the files from which the next part continues.
	CollectPart(ctx context.Context, b *definition.Bundle, e *Ended) ([]job.Output, error)
	// PartStored and PartLost return how the attempt ends, after these files were sent or could not be sent.
	PartStored(ctx context.Context, b *definition.Bundle, e *Ended, stop job.Failure, sent []job.Output) (*job.Failure, error)
	PartLost(e *Ended, stop job.Failure, cause error) *job.Failure
}

// Attempts is what the site knows about its attempts.
type Attempts interface {
	// PreparedOf returns the last preparation of an attempt that has been saved for a submit, or zero.
	PreparedOf(siteapi.AttemptRef) Prepared
	// MayStillRun reports whether an attempt is known, and has not ended.
	MayStillRun(siteapi.AttemptRef) bool
	// Waiting returns the attempts that are on their way to the start of their code, by the ids of their jobs.
	Waiting() iter.Seq2[string, Prepared]
}

// Defaults has the methods for which a kind of workspace may have nothing to do.
type Defaults struct{}

func (Defaults) EndPreparation(_ context.Context, r *Ready) (Prepared, error) { return r.Prepared, nil }
func (Defaults) Claim(context.Context, Prepared) error                        { return nil }
func (Defaults) Unclaim(Prepared) error                                       { return nil }
func (Defaults) Complete(Prepared) error                                      { return nil }
func (Defaults) Observe(context.Context, *Ended)                              {}
func (Defaults) Close()                                                       {}
func (Defaults) End(Prepared)                                                 {}
func (Defaults) Forget(Prepared, bool)                                        {}

func (Defaults) Peek(_ WrittenFile, open func() (*os.File, error), use func(*os.File) error) error {
	f, err := open()
	if err != nil {
		return err
	}
	defer f.Close()
	return use(f)
}

// Prepared is what the preparation has found out. The attempt stores it in its journal, so the JSON is a released format.
type Prepared struct {
	Argv      []string  `json:"argv,omitempty"`      // command line of the code; never has secrets
	Rule      int       `json:"rule,omitempty"`      // number of the policy's rule that allows the attempt
	MaxOutput int64     `json:"maxOutput,omitempty"` // bytes of all outputs, by that rule; 0: no limit
	StayRoom  stay.Room `json:"stayRoom,omitzero"`   // by the policy

	Endings       map[string]string `json:"endings,omitempty"`       // see definition.WorkFolder
	InputListSize int64             `json:"inputListSize,omitempty"` // see inputs.Paths
	InputTime     time.Time         `json:"inputTime,omitzero"`      // see Described.SetTimes
	Linked        []inputs.Linked   `json:"linked,omitempty"`
	Image         software.Image    `json:"image,omitzero"`
	Packages      string            `json:"packages,omitempty"`     // the folder of their installation
	PackagesBase  string            `json:"packagesBase,omitempty"` // see environment.Provided
	Fence         Fence             `json:"fence,omitzero"`
	Part          Part              `json:"part,omitzero"`

	// Restored is the time of the file system at which a published code got its checkpoint.
	Restored time.Time `json:"restored,omitzero"`

	// These are only for scripts.
	Nest        string         `json:"nest,omitempty"`        // the path of their files below work/
	Umask       string         `json:"umask,omitempty"`       // of the owner's login, in octal
	JobHasUmask bool           `json:"jobHasUmask,omitempty"` // the job starts with it
	Start       *inplace.Start `json:"start,omitempty"`       // the claim of a job that runs in place

	PlacedBytes int64 `json:"placedBytes,omitempty"` // the room that the inputs take; see job.Job.InputBytes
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

	Lack error // the first Failure of Lacks
}

// Lacks records that the user does not get something that the code has written. The job then fails, and delivers the rest.
func (e *Ended) Lacks(format string, args ...any) {
	if e.Lack == nil {
		e.Lack = job.Failf(definition.ClassDefinition, format, args...)
	}
}

// Findings is what a job has done to its files, apart from its outputs. The JSON is a released format.
type Findings struct {
	LeftBehind bool   `json:"leftBehind,omitempty"` // the outputs lack a file that the code has written
	Removed    []byte `json:"removed,omitempty"`    // see siteapi.AttemptFiles
	Reads      []byte `json:"reads,omitempty"`      // likewise
	Unobserved string `json:"unobserved,omitempty"` // likewise
	OnlyNode   bool   `json:"onlyNode,omitempty"`   // likewise
}

// Collected are the outputs of a job, before their upload.
type Collected struct {
	Files   []job.Output
	Missing error // what the definition requires and the job has not written, or nil
}
