package state

import (
	"cmp"
	"slices"
	"strings"

	"consort/coordinator/command"
	"consort/shared/uws"
)

// MaxFormerID is the greatest length in bytes of the former id of a job or file, and of a former hash.
const MaxFormerID = 128

// IsAsImported reports whether a job was imported, and is no draft that a user has adopted since. Such a job counts for
// no limit.
func (j *Job) IsAsImported() bool { return j.GetFormer() != nil && !j.Former.Adopted }

// RanElsewhere reports whether a job has ended in the system from which it was imported. It has no attempt.
func (j *Job) RanElsewhere() bool { return j.IsAsImported() && phase(j) != uws.Pending }

// IsReplaceable reports whether another import replaces a job.
func (j *Job) IsReplaceable() bool { return j.IsAsImported() && j.Former.Unended && isListed(j) }

// reasonArchived is the reason of a job that was archived here. A job that was imported as ARCHIVED has another one.
const reasonArchived = "its destruction time has passed"

// IsRepairable reports whether an import may add the files that an ended job lacks. It may not if they were deleted here.
func (j *Job) IsRepairable() bool {
	return j.RanElsewhere() && !j.Former.Unended && !j.Deleted && !j.WasArchivedHere()
}

// WasArchivedHere reports whether the files of a job were deleted at the end of their retention.
func (j *Job) WasArchivedHere() bool {
	return isArchived(j) && j.Reason == reasonArchived
}

// HasLogs reports whether the logs of a job are kept. Those of an archived job are, if it was imported with them.
func (j *Job) HasLogs() bool { return !isArchived(j) || j.Former.GetKeepsLogs() }

// Recorded returns the outputs that provenance knows: also those of an imported job of which no file is left.
func (r *Results) Recorded() []*command.Output { return slices.Concat(r.GetOutputs(), r.GetGone()) }

// FormerJob returns where a former id leads. The job may be deleted.
func (v *View) FormerJob(formerID string) (*FormerJob, error) {
	if len(formerID) > MaxFormerID {
		return nil, ErrNotFound
	}
	return readOne(v, keyFormerJob(formerID), new(FormerJob))
}

// FormerFile returns the file with a former id, and the job that has it. That job may be archived.
func (v *View) FormerFile(formerID string) (*command.Input, *Job, error) {
	if len(formerID) > MaxFormerID {
		return nil, nil, ErrNotFound
	}
	f, err := readOne(v, keyFormerFile(formerID), new(FormerFile))
	if err != nil {
		return nil, nil, err
	}
	j, err := v.Job(f.Job)
	if err != nil {
		return nil, nil, err
	}
	if visible, err := f.isVisibleIn(j, v.getRecord); !visible {
		return nil, nil, cmp.Or(err, ErrNotFound)
	}
	return f.File, j, nil
}

// isVisibleIn reports whether the job of a file has it. A part of a manifest can be staged, or be left over from
// a job that was replaced.
func (f *FormerFile) isVisibleIn(j *Job, get recordReader) (bool, error) {
	if j == nil || j.Deleted || f.File.Source != command.Input_JOB {
		return j != nil && !j.Deleted, nil
	}
	results := new(Results)
	_, err := get(keyResults(j.Id), results)
	return f.Part < results.Parts, err
}

// IsFormerProvenance reports whether one of Spec.FormerLogs is provenance, which an archived job keeps.
func IsFormerProvenance(l *command.LogFile) bool { return strings.HasPrefix(l.Name, logProvenance) }

// Outcome returns what another import from a source does with a job. j is the job to which f leads.
func (f *FormerJob) Outcome(source string, j *Job) *command.ImportOutcome {
	outcome := &command.ImportOutcome{Kind: command.ImportOutcome_KEPT, Job: f.Job}
	switch {
	case f.Source != source:
		return &command.ImportOutcome{Kind: command.ImportOutcome_REFUSED, Notes: []string{
			"a job with this former id was imported from another source: " + f.Source,
		}}
	case j == nil || j.Deleted:
		outcome.Kind = command.ImportOutcome_DELETED
	case j.IsReplaceable():
		outcome.Kind = command.ImportOutcome_REPLACED
	case j.Former.GetAdopted():
		outcome.Notes = []string{"its user has changed, started or aborted it here, so it is not replaced"}
	}
	return outcome
}
