package sweeps

import (
	"cmp"
	"errors"
	"slices"
	"sync"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// Sheet is a sweep with all its rows, at one version. It does not change, and callers must not change it.
type Sheet struct {
	Record     *state.Sweep
	Definition *definition.Definition

	HasMoreValues bool // the rows have returned more than MaxReturned different names

	plan          *plan
	changed       []string // names that do not vary, but that retries have changed
	rows          []*Row   // nil for a row that never had a job
	returned      []returnedColumn
	coreSeconds   float64
	destructionUs int64

	// These are computed once, when they are needed.
	failures      func() []failure
	secondsPerRow func() float64
}

// Row is the state of a row.
type Row struct {
	Job   string    // empty if it has none
	Phase uws.Phase // QUEUED without a job; ERROR also at the run limit; never ARCHIVED

	// These are as they were when the row got its phase.
	Reason, Class string
	Site          string
	StartedUs     int64
	EndedUs       int64
	RanSeconds    float64 // of the last attempt
	CoreSeconds   float64 // of all attempts of the job
	Values        []*command.Value
	Results       []*command.Output // only if it has completed
	Expired       bool              // the files of its job are deleted

	failureID string
	stored    *state.SweepRow
}

// HasFailed reports whether a row ended without completing, or waits for its owner.
func (r *Row) HasFailed() bool {
	return r.Phase == uws.Error || r.Phase == uws.Aborted || r.Phase == uws.Held
}

var rowWithoutJob = &Row{Phase: uws.Queued}

// Len returns the number of rows.
func (s *Sheet) Len() int { return len(s.plan.Rows) }

// Name returns the name of a row.
func (s *Sheet) Name(i int) string { return s.plan.Rows[i].Name }

// Row returns the state of a row. It never shows an outdated job.
func (s *Sheet) Row(i int) *Row {
	if r := s.rows[i]; r != nil && r.stored.Phase != "" && r.stored.Generation >= s.plan.Rows[i].Since {
		return r
	}
	return rowWithoutJob
}

// stored returns the record of a row, nil if it has none.
func (s *Sheet) stored(i int) *state.SweepRow {
	if s.rows[i] == nil {
		return nil
	}
	return s.rows[i].stored
}

// maxCachedRows limits the rows of all sheets in memory. A row needs about 1 kB.
const maxCachedRows = 300_000

// sheetCache has the sheets that were used last.
type sheetCache struct {
	mu      sync.Mutex
	entries []*cachedSheet // the least recently used first
}

type cachedSheet struct {
	id   string
	rows int

	mu    sync.Mutex
	sheet *Sheet
	// next is the plan that this node has stored last, so that it need not read it again.
	next       *plan
	nextSHA256 string
}

func (c *sheetCache) entry(id string, rows int) *cachedSheet {
	const leastRows = 1000 // as which a small sweep counts, so that the list stays short
	c.mu.Lock()
	defer c.mu.Unlock()
	e := &cachedSheet{id: id}
	if i := slices.IndexFunc(c.entries, func(other *cachedSheet) bool { return other.id == id }); i >= 0 {
		e = c.entries[i]
		c.entries = slices.Delete(c.entries, i, i+1)
	}
	e.rows, c.entries = max(rows, leastRows), append(c.entries, e)

	total := 0
	for i, other := range slices.Backward(c.entries) {
		if total += other.rows; total > maxCachedRows {
			c.entries = slices.Delete(c.entries, 0, i+1)
			break
		}
	}
	return e
}

// sheet returns a visible sweep as this node has it now. It reads only the rows that have changed since the last call.
func (s *Service) sheet(id string) (sheet *Sheet, err error) {
	err = s.cfg.State.View(func(v *state.View) error {
		record, err := v.Sweep(id)
		if errors.Is(err, state.ErrNotFound) || err == nil && !record.IsVisible() {
			return errNoSweep(id)
		}
		if err != nil {
			return err
		}

		e := s.sheets.entry(id, int(record.Rows))
		e.mu.Lock()
		defer e.mu.Unlock()
		if e.sheet == nil || e.sheet.Record.Version < record.Version {
			next, err := s.refresh(v, e, record)
			if err != nil {
				return err
			}
			e.sheet = next
		}
		sheet = e.sheet
		return nil
	})
	return sheet, err
}

// refresh returns the sheet of a newer record.
func (s *Service) refresh(v *state.View, e *cachedSheet, record *state.Sweep) (*Sheet, error) {
	next := *cmp.Or(e.sheet, new(Sheet))
	version := next.Record.GetVersion()
	if next.Record.GetGeneration() != record.Generation {
		if err := s.setPlan(&next, e, record); err != nil {
			return nil, err
		}
	}
	changed, err := v.ChangedRows(record.Id, version)
	if err != nil {
		return nil, err
	}

	next.Record, next.returned = record, slices.Clone(next.returned)
	if len(changed) > 0 || len(next.rows) < next.Len() {
		next.rows = append(make([]*Row, 0, next.Len()), next.rows...)[:next.Len()]
	}
	for _, stored := range changed {
		row, err := readRow(v, stored)
		if err != nil {
			return nil, err
		}
		if old := next.rows[stored.Index]; old != nil {
			next.coreSeconds -= old.CoreSeconds
		}
		next.rows[stored.Index], next.coreSeconds = row, next.coreSeconds+row.CoreSeconds
		next.addReturned(row.Values)
	}
	next.failures, next.secondsPerRow = sync.OnceValue(next.groupFailures), sync.OnceValue(next.measurePace)
	return &next, next.readDestruction(v)
}

func (s *Service) setPlan(sheet *Sheet, e *cachedSheet, record *state.Sweep) (err error) {
	if sheet.plan = e.next; e.nextSHA256 != record.Plan.Sha256 {
		if sheet.plan, err = s.readPlan(record.Plan); err != nil {
			return err
		}
	}
	if sheet.Record.GetDigest() != record.Digest {
		sheet.returned, sheet.HasMoreValues = nil, false
	}
	sheet.changed = sheet.plan.changedNames()
	sheet.Definition, err = s.cfg.Definitions.OfJob(record.Definition, record.DefinitionVersion)
	return err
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

func readRow(v *state.View, stored *state.SweepRow) (*Row, error) {
	r := &Row{Job: stored.Job, Phase: uws.Phase(stored.Phase), stored: stored}
	var err error
	switch {
	case stored.Gone:
		r.Job, r.Reason = "", "its job was deleted"
	case stored.Job != "":
		err = r.readJob(v)
	case r.Phase == uws.Aborted:
		r.Reason = "its sweep was aborted"
	}
	if r.HasFailed() && r.failureID == "" {
		r.failureID = failureID(r.Class, r.Reason)
	}
	return r, err
}

func (r *Row) readJob(v *state.View) error {
	j, err := v.JobOrDeleted(r.Job)
	if err != nil {
		return err
	}
	r.Site, r.StartedUs, r.EndedUs, r.Expired = j.Site, j.StartedUs, j.EndedUs, j.Phase == string(uws.Archived)
	if r.Phase != uws.Completed {
		r.Reason, r.Class = cmp.Or(j.Failure.GetMessage(), j.Reason), j.Failure.GetClass()
	}
	if j.OverRunLimit {
		r.Class = string(definition.ClassRunLimit)
	}
	if j.FailedBy != "" {
		r.failureID = userapi.InputFailed
	}
	if j.EndedUs == 0 {
		return nil
	}

	if r.RanSeconds, r.CoreSeconds, err = v.RunSeconds(j); err != nil || r.Phase != uws.Completed {
		return err
	}
	results, err := v.Results(j.Id)
	r.Values, r.Results = results.GetValues(), results.GetOutputs()
	return err
}
