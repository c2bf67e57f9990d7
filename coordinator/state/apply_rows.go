package state

import (
	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/shared/definition"
	"consort/shared/uws"
)

// MaxResetRows is how many rows one ResetRows can have.
const MaxResetRows = 500

// MaxRowName is the greatest length of the name of a row, in bytes.
const MaxRowName = 200

func (t *tx) row(sweep string, index uint32) *SweepRow {
	r := &SweepRow{Index: index}
	t.get(prefixRows(sweep).u32(index), r)
	return r
}

// counter returns the number that counts the rows in a phase, nil for rows that wait for a job.
func (c *RowCounts) counter(phase string) *uint32 {
	switch uws.Phase(phase) {
	case uws.Queued:
		return &c.Queued
	case uws.Executing, uws.Suspended:
		return &c.Running
	case uws.Held:
		return &c.Held
	case uws.Completed:
		return &c.Completed
	case uws.Error:
		return &c.Failed
	case uws.Aborted:
		return &c.Aborted
	}
	return nil
}

// saveRow stores a changed row, and counts it in its sweep. The caller saves the sweep.
func (t *tx) saveRow(s *Sweep, after *SweepRow) {
	before := t.row(s.Id, after.Index)
	if before.Version > 0 {
		t.delete(keyRowChange(s.Id, before))
	}
	if n := s.Counts.counter(before.Phase); n != nil {
		*n--
	}
	if n := s.Counts.counter(after.Phase); n != nil {
		*n++
	}
	if before.Phase != after.Phase {
		t.countRowChange(s)
	}
	after.Version = s.Version + 1
	t.put(prefixRows(s.Id).u32(after.Index), after)
	t.putIndex(keyRowChange(s.Id, after))
}

func (t *tx) countRowChange(s *Sweep) {
	if levelOf(t.batch.meta) >= command.LevelThirdRelease {
		s.RowChanges++
	}
}

// updateRow shows the change of a job in its row, if it is the current job there.
func (t *tx) updateRow(before, after *Job) {
	if after.Sweep == "" || before != nil && before.Phase == after.Phase && before.Deleted == after.Deleted &&
		before.ResultsEpoch == after.ResultsEpoch {
		return
	}
	s, r := t.sweep(after.Sweep), t.row(after.Sweep, after.RowIndex)
	if !s.IsVisible() || r.Job != after.Id {
		return
	}
	had := r.Phase
	switch {
	case after.Deleted:
		r.Phase, r.Gone = string(uws.Aborted), true
	case after.OverRunLimit:
		r.Phase = string(uws.Error)
	case !isArchived(after):
		r.Phase = after.Phase
	}
	t.saveRow(s, r)
	if r.Phase != had && r.Phase == string(uws.Error) {
		s.countFailure(after)
	}
	if s.SlurmArray && t.isMissingInArray(before, after) {
		s.outdateArray()
	}
	t.saveSweep(s)
}

// takePlace puts a new job into its row, and in the place of the job that it replaces. s is the sweep of c.Row.
func (t *tx) takePlace(j *Job, c *command.CreateJob, s *Sweep) *command.Result {
	if (c.Row == nil) != (s == nil) || len(c.Row.GetName()) > MaxRowName || len(c.FailedBy) > maxText {
		return refuse(command.Result_INVALID, "the row of the job is malformed")
	}
	if s != nil {
		r := t.row(s.Id, c.Row.Index)
		if r.Phase != "" || r.Index >= s.Rows || j.Owner != s.Owner {
			return refuse(command.Result_CHANGED, "row %s has a job already", c.Row.Name)
		}
		for _, from := range c.Row.From {
			if t.sweep(from.Sweep).IsVisible() && t.row(from.Sweep, from.Index).Job != from.Job {
				return refuse(command.Result_CHANGED, "an input of row %s comes from another job", c.Row.Name)
			}
			r.From = append(r.From, from.Job)
		}
		r.Name, r.Generation = c.Row.Name, s.Generation
		t.joinRow(j, s, r)
		return nil
	}
	if c.Replaces == "" {
		return nil
	}

	old := t.job(c.Replaces)
	if old == nil || old.Deleted || !isFinal(old) || old.ReplacedBy != "" || old.Owner != j.Owner {
		return refuse(command.Result_CHANGED, "job %.64s cannot be replaced", c.Replaces)
	}
	if old.Sweep == "" {
		t.linkReplacement(old, j)
		return nil
	}
	s, r := t.sweep(old.Sweep), t.row(old.Sweep, old.RowIndex)
	if !s.IsVisible() || s.Aborting || r.Job != old.Id {
		return refuse(command.Result_CHANGED, "job %s is no longer the current job of its row in the sweep", old.Id)
	}
	r.Earlier = old.Id
	t.joinRow(j, s, r)
	s = t.sweep(s.Id)
	s.unsettle() // for the rows that took its results
	t.saveSweep(s)
	return nil
}

// joinRow makes a new job the current one of a row. The row gets its phase when the job is saved.
func (t *tx) joinRow(j *Job, s *Sweep, r *SweepRow) {
	j.Sweep, j.RowIndex, j.Row, j.Notify = s.Id, r.Index, r.Name, ""
	j.ForSlurm = s.SlurmArray
	if len(s.Sharing.Readers()) > 0 {
		j.Sharing = proto.CloneOf(s.Sharing)
	}
	if s.DestructionUs != nil {
		chooseDestruction(j, *s.DestructionUs)
	}
	r.Job, r.Gone = j.Id, false
	t.put(prefixRows(s.Id).u32(r.Index), r)
	if old := t.job(r.Earlier); old != nil && !old.Deleted {
		t.linkReplacement(old, j)
	}
}

// linkReplacement lets an old job and the new one that replaces it name each other.
func (t *tx) linkReplacement(old, j *Job) {
	after := proto.CloneOf(old)
	after.ReplacedBy, j.Replaces = j.Id, old.Id
	t.saveJob(old, after)
}

// failUnstarted ends a queued job that never had an attempt. by is the job or sweep whose failure is the only cause, or
// empty. The caller saves the job.
func (t *tx) failUnstarted(j *Job, message, by string) {
	t.endJob(j, uws.Error, message)
	j.Failure, j.FailedBy = &Failure{Class: string(definition.ClassUser), Message: j.Reason}, by
}

// sweepAt returns a sweep for a command that the leader has decided on at a revision.
func (t *tx) sweepAt(id string, revision uint64) (*Sweep, *command.Result) {
	s := t.sweep(id)
	if !s.IsVisible() {
		return nil, refuseNoSweep()
	}
	if s.Revision != revision {
		return nil, refuse(command.Result_CHANGED, "the sweep has changed")
	}
	return s, nil
}

func (t *tx) startRows(c *command.StartRows) *command.Result {
	s, refusal := t.sweepAt(c.Id, c.Revision)
	if refusal != nil {
		return refusal
	}
	if s.Aborting {
		return refuse(command.Result_CHANGED, "the sweep was aborted")
	}
	if (s.Paused || s.Parallel > 0 || s.HasStopped()) && int64(len(c.Jobs)) > s.Room() {
		return refuse(command.Result_CHANGED, "the sweep cannot start these jobs now: it is paused or stopped, or "+
			"would exceed its limit on parallel rows")
	}
	if s.Problem != "" {
		s.Problem = ""
		t.saveSweep(s)
	}
	for _, job := range c.Jobs {
		t.now++ // lists and the queue need a time of its own for each job
		if !job.Run {
			return refuse(command.Result_INVALID, "the job of a row cannot be a draft")
		}
		if r := t.createJob(job, s); r.Code != command.Result_OK {
			return r
		}
	}
	return new(command.Result)
}

// resetRows skips rows that have changed since the command was decided on. Done reports that it got to the last row.
func (t *tx) resetRows(c *command.ResetRows) *command.Result {
	s, refusal := t.sweepAt(c.Id, c.Revision)
	if refusal != nil {
		return refusal
	}
	if len(c.Rows) > MaxResetRows {
		return refuse(command.Result_TOO_LARGE, "one request can reset at most %d rows", MaxResetRows)
	}

	for _, wanted := range c.Rows {
		r := t.row(s.Id, wanted.Index)
		if r.Job != wanted.Job || r.Job == "" && r.Version != wanted.Version || r.Index >= s.Rows {
			continue
		}
		if t.isHalfFull() {
			t.saveSweep(s)
			return new(command.Result)
		}
		t.resetRow(s, r)
	}
	if len(c.Rows) > 0 {
		s.Unsettled = true
	}
	if c.Settled && len(c.Rows) == 0 {
		s.Unsettled = false
	}
	t.saveSweep(s)
	return &command.Result{Done: true}
}

func (t *tx) resetRow(s *Sweep, r *SweepRow) {
	s.outdateArray()
	old := t.job(r.Job)
	if r.Job != "" {
		r.Earlier = r.Job
	}
	r.Job, r.Phase, r.From, r.Gone, r.Generation = "", "", nil, false, s.Generation
	if s.Aborting {
		r.Phase = string(uws.Aborted)
	}
	t.saveRow(s, r)
	if old != nil && !old.Deleted && !isFinal(old) { // the row does not have it any more, so the sweep stays as it is
		t.abort(old, "its row gets a new job", false)
	}
}
