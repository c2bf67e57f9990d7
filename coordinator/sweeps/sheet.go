package sweeps

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"consort/coordinator/command"
	"consort/coordinator/definitions"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// Sheet is an outline with what the jobs of its rows say. It does not change, and callers must not change it.
type Sheet struct {
	Roster

	changed       []string                 // names that do not vary, but that retries have changed
	rows          []*Row                   // nil for a row that never had a job
	returned      returnedColumns          // of all rows, also the private ones; see shownReturned
	versions      []*definition.Definition // that rows have
	rowsOf        map[string]int           // by version
	coreSeconds   float64
	destructionUs int64
	resultMemory  int // bytes of the values and results of all rows

	// These are computed once, when they are needed.
	failures      func() []failure
	secondsPerRow func() float64
	valuesNote    func() string
	sharedColumns func() *returnedColumns // nil if the reader also gets private values

	// Doubts says why completed rows may be wrong: their inputs are out of date, or their version has a notice.
	// Open sets it.
	Doubts func() []string
}

// Row is the state of a row.
type Row struct {
	Job   string    // empty if it has none
	Phase uws.Phase // QUEUED without a job; ERROR also at the run limit; never ARCHIVED

	// These are as they were when the row got its phase.
	Reason      string // why it has not completed, or the notes on its values
	Class       string
	Site        string
	StartedUs   int64
	EndedUs     int64
	RanSeconds  float64 // of the last attempt
	CoreSeconds float64 // of all attempts of the job
	Values      []*command.Value
	Results     []*command.Output // only if it has completed
	Expired     bool              // the files of its job are deleted

	lacksPrivate bool  // its reader does not get all results
	loweredLimit int64 // the run limit of its job in seconds, if the owner's account has lowered it

	definition *definition.Definition // of its job
	node       string                 // on which it has failed
	failureID  string
	failedBy   string // the job or sweep whose failure is the only cause
	stored     *state.SweepRow
	shared     *atomic.Pointer[Row] // see sharedRow; nil if it has no job
}

// HasFailed reports whether a row ended without completing, or waits for its owner.
func (r *Row) HasFailed() bool {
	return r.Phase == uws.Error || r.Phase == uws.Aborted || r.Phase == uws.Held
}

func (r *Row) isUnstarted() bool { return r.Phase == uws.Queued && r.StartedUs == 0 }

// resultMemory returns about how many bytes the values and results of a row need.
func (r *Row) resultMemory() int { return 200*len(r.Values) + 300*len(r.Results) }

var rowWithoutJob = &Row{Phase: uws.Queued}

// Row returns the state of a row. It never shows an outdated job.
func (s *Sheet) Row(i int) *Row {
	if s.current(i) == nil {
		return rowWithoutJob
	}
	r := s.rows[i]
	if s.veil.HidesPrivate() {
		r = s.sharedRow(r)
	}
	if reason := s.veil.Reason(r.Reason, r.failedBy); reason != r.Reason {
		veiled := *r
		veiled.Reason = reason
		return &veiled
	}
	return r
}

// refreshed returns the sheet of a newer outline. It reads only the jobs of rows that have changed.
func (s *Sheet) refreshed(v *state.View, o *outline, codes *definitions.Service) (*Sheet, error) {
	next := &Sheet{Roster: Roster{outline: o}, rows: make([]*Row, o.Len())}
	if s != nil && s.Record.Digest != o.Record.Digest { // the columns of returned values begin anew
		s = nil
	}
	if s != nil {
		copy(next.rows, s.rows)
		next.changed, next.coreSeconds, next.resultMemory = s.changed, s.coreSeconds, s.resultMemory
		next.returned = returnedColumns{all: slices.Clone(s.returned.all), hasMore: s.returned.hasMore}
	}
	if s == nil || s.plan != o.plan {
		next.changed = o.plan.changedNames()
	}

	if err := next.readChangedRows(v, codes); err != nil {
		return nil, err
	}
	next.countVersions()
	next.failures, next.secondsPerRow = sync.OnceValue(next.groupFailures), sync.OnceValue(next.measurePace)
	next.valuesNote = sync.OnceValue(next.describeValueNotes)
	return next, next.readDestruction(v)
}

func (s *Sheet) readChangedRows(v *state.View, codes *definitions.Service) error {
	var changed []*state.SweepRow
	for i, stored := range s.stored {
		if old := cmp.Or(s.rows[i], rowWithoutJob); old.stored != stored {
			changed, s.coreSeconds = append(changed, stored), s.coreSeconds-old.CoreSeconds
			s.resultMemory -= old.resultMemory()
		}
	}
	byJob := slices.Clone(changed)
	slices.SortFunc(byJob, func(a, b *state.SweepRow) int { return strings.Compare(a.Job, b.Job) })
	err := v.InOrder(func(v *state.View) (err error) {
		for _, stored := range byJob {
			if s.rows[stored.Index], err = readRow(v, stored, codes); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}

	for _, stored := range changed { // the order of the rows gives that of the columns
		row := s.rows[stored.Index]
		s.coreSeconds += row.CoreSeconds
		s.resultMemory += row.resultMemory()
		if s.current(int(stored.Index)) != nil {
			s.returned.add(row)
		}
	}
	return nil
}

// readDestruction notes when the files of the first row that has some are deleted.
func (s *Sheet) readDestruction(v *state.View) error {
	s.destructionUs = 0
	for _, r := range s.rows {
		if r != nil && r.EndedUs > 0 && !r.Expired {
			j, err := v.JobOrDeleted(r.Job)
			s.destructionUs = j.GetDestructionUs()
			return err
		}
	}
	return nil
}

func readRow(v *state.View, stored *state.SweepRow, codes *definitions.Service) (*Row, error) {
	r := &Row{Job: stored.Job, Phase: uws.Phase(stored.Phase), stored: stored}
	var err error
	switch {
	case stored.Gone:
		r.Job, r.Reason = "", "its job was deleted"
	case stored.Job != "":
		r.shared = new(atomic.Pointer[Row])
		err = r.readJob(v, codes)
	case r.Phase == uws.Aborted:
		r.Reason = "its sweep was aborted"
	}
	if r.HasFailed() && r.failureID == "" {
		r.failureID = failureID(r.Class, r.Reason)
	}
	return r, err
}

func (r *Row) readJob(v *state.View, codes *definitions.Service) error {
	j, err := v.JobOrDeleted(r.Job)
	if err != nil {
		return err
	}
	if r.definition, err = codes.OfJob(j.Definition, j.DefinitionVersion); err != nil {
		return err
	}
	r.Site, r.StartedUs, r.EndedUs, r.Expired = j.Site, j.StartedUs, j.EndedUs, j.Phase == string(uws.Archived)
	if r.Phase != uws.Completed {
		r.Reason, r.Class = cmp.Or(j.Failure.GetMessage(), j.Reason), j.Failure.GetClass()
	}
	if j.AskedRunLimitSeconds > 0 {
		r.loweredLimit = j.RunLimitSeconds
	}
	if j.OverRunLimit {
		r.Class = string(definition.ClassRunLimit)
	}
	if j.FailedBy != "" {
		r.failureID, r.failedBy = userapi.InputFailed, j.FailedBy
	}
	if j.EndedUs == 0 {
		return nil
	}
	if r.HasFailed() && j.Epoch > 0 {
		last, err := v.Attempt(j.Id, j.Epoch)
		if err != nil {
			return err
		}
		r.node = last.GetFacts().GetNode()
	}

	if r.RanSeconds, r.CoreSeconds, err = v.RunSeconds(j); err != nil || r.Phase != uws.Completed {
		return err
	}
	results, err := v.Results(j.Id)
	r.Values, r.Results, r.Reason = results.GetValues(), results.GetOutputs(), strings.Join(results.GetValueNotes(), "; ")
	return err
}
