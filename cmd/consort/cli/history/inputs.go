package history

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"consort/shared/script"
	"consort/shared/userapi"
)

// Inputs are the files that a step has received. After the delivery, only those remain that it may have read. The rows
// of a sweep share one union.
type Inputs struct {
	Files map[string]Input `json:"files,omitempty"`
	// Present has the names of the files that existed at the start, for each Family of the data in Files.
	Present    map[string]List `json:"present,omitempty"`
	Index      script.Index    `json:"-"`                    // with local paths; only until the delivery
	Unobserved string          `json:"unobserved,omitempty"` // why the reads are unknown
	// OnlyNode means that a site has seen only the reads of a job's node.
	OnlyNode bool `json:"onlyNode,omitempty"`
	// IsWhole means that Files and Present cover all that the step may have read, even if its reads are unknown.
	IsWhole bool `json:"isWhole,omitempty"`
	// HasVersions means that some rows of a sweep have run an earlier version of the script.
	HasVersions bool `json:"hasVersions,omitempty"`

	// Lacking has the files that the previous run has read, and that this run has not received, each with the value of
	// --with that adds it. The paths have slashes, and are relative to Step.Dir.
	Lacking map[string]string `json:"lacking,omitempty"`

	// Only stored steps have these lists; see Record.ReleasedDismissals.
	Ignored []string `json:"ignored,omitempty"`
	Trusted []string `json:"trusted,omitempty"`

	reads script.Reads // the reports so far
}

// Input is one of these files.
type Input struct {
	Content
	Access script.Access `json:"access,omitempty"`
	IsData bool          `json:"isData,omitempty"` // neither code nor a list of dependencies

	IsOfRow      bool `json:"isOfRow,omitempty"`
	IsOfOtherRow bool `json:"isOfOtherRow,omitempty"` // the sweep has this row from an earlier command

	Code     string   `json:"code,omitempty"`    // of the notebook that the step runs, see ReadCode
	Accepted Accepted `json:"accepted,omitzero"` // only in stored steps; see Dismissals

	// If a job has produced the file:
	Job    string `json:"job,omitempty"`
	Result string `json:"result,omitempty"`

	// IsUpdated means that the step has read and rewritten the file, or has appended to it.
	IsUpdated bool `json:"isUpdated,omitempty"`
}

// Accepted is the content that the user has accepted in place of the recorded one.
type Accepted struct {
	Content
	Code string `json:"code,omitempty"` // see Input.Code
}

// IsReadData reports whether the file is data that the job has certainly read.
func (f Input) IsReadData() bool { return f.IsData && f.Access == script.Read }

// IsBlind reports whether the reads are unknown. Then nothing may be concluded from a file that is not marked as read.
func (in *Inputs) IsBlind() bool { return in.Unobserved != "" }

// IsUsedData reports whether files like f would be new data for the step. If its reads are unknown, all data counts.
func (in *Inputs) IsUsedData(f Input) bool { return f.IsReadData() || f.IsData && in.IsBlind() }

// Family is the same for the files of one type in one directory.
func Family(path string) string {
	return filepath.Join(filepath.Dir(path), "*"+strings.ToLower(filepath.Ext(path)))
}

// JobThatRan returns the job whose attempts have the reads of a job, of which only the id may be known. A deleted job is
// empty.
func JobThatRan(ctx context.Context, c *userapi.Client, job *userapi.Job) (_ *userapi.Job, err error) {
	if job.Definition == "" {
		job, err = c.Job(ctx, job.ID)
	}
	if err == nil && job.ReusedFrom != "" {
		job, err = c.Job(ctx, job.ReusedFrom)
	}
	if _, isRefused := errors.AsType[*userapi.Problem](err); isRefused && !userapi.IsTemporary(err) {
		return new(userapi.Job), nil
	}
	return job, err
}

// Observe notes what a job has read in the attempt with its results, and in the parts which that attempt continues.
func (in *Inputs) Observe(job *userapi.Job) {
	if len(job.Attempts) == 0 {
		in.addReport(nil, "")
		return
	}
	wanted := job.ResultsAttempt().Epoch
	for _, a := range slices.Backward(job.Attempts) {
		if a.Epoch == wanted {
			in.addReport(a.Reads, a.Unobserved)
			in.OnlyNode = in.OnlyNode || a.OnlyNode
			wanted = a.Continues
		}
	}
}

func (in *Inputs) addReport(encoded []byte, problem string) {
	reads, ok := in.Index.Reads(encoded)
	if !ok {
		problem = cmp.Or(problem, script.NotReported)
	}
	in.Unobserved = cmp.Or(in.Unobserved, problem)

	if in.reads == nil {
		in.reads = reads
	}
	in.reads.Add(reads)
}

// Inherit adds what the rows have read that a sweep keeps from an earlier command.
func (in *Inputs) Inherit(earlier *Inputs) {
	in.Unobserved = cmp.Or(in.Unobserved, earlier.Unobserved)
	in.IsWhole = in.IsWhole && earlier.IsWhole
	if in.Present == nil {
		in.Present = map[string]List{}
	}
	maps.Copy(in.Present, earlier.Present) // these rows have not seen the files that have appeared since
	for path, old := range earlier.Files {
		f, isReceived := in.Files[path]
		switch {
		case old.IsOfRow && !f.IsOfRow:
			f = old
			f.IsOfOtherRow = true
		case in.HasVersions && !old.IsOfRow && (!isReceived || !old.isLike(f)):
			f.Content = Content{} // no content is right for all rows
			f.Code = ""
		case !isReceived:
			continue
		case f.SHA256 == old.SHA256: // the rows keep their links
			f.Job = old.Job
			f.Result = old.Result
			f.Code = old.Code
			f.Accepted = old.Accepted
		}
		f.Access = max(f.Access, old.Access)
		in.Files[path] = f
	}
}

func (f Input) isLike(other Input) bool {
	return other.SHA256 == f.SHA256 || other.Code != "" && other.Code == f.Code
}

func (in *Inputs) applyReports() {
	for i, access := range in.reads {
		if f, isFile := in.Files[in.Index[i]]; isFile {
			f.Access = max(f.Access, access)
			in.Files[in.Index[i]] = f
		}
	}
	in.Index = nil
	in.reads = nil
}

// Narrow applies the reports, and drops the files that no job has read.
func (in *Inputs) Narrow() {
	in.applyReports()
	maps.DeleteFunc(in.Files, func(_ string, f Input) bool {
		isEmpty := f.Size == 0 && !in.IsBlind() // a site never clears an empty file, but sees its reads
		return f.Access == script.NotRead || f.Access == script.MaybeRead && isEmpty
	})

	isRead := map[string]bool{}
	for path, f := range in.Files {
		if in.IsUsedData(f) {
			isRead[Family(path)] = true
		}
	}
	maps.DeleteFunc(in.Present, func(family string, _ List) bool { return !isRead[family] })
}
