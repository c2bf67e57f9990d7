package sweeps

import (
	"cmp"

	"consort/coordinator/state"
	"consort/shared/definition"
)

// outline is a sweep at one version, with its plan and the job and phase of each row. That is enough to give rows their
// jobs, and takes far less time and memory than a Sheet. It does not change.
type outline struct {
	Record     *state.Sweep
	Definition *definition.Definition

	plan       *plan
	sourceRows map[string]int    // see plan.countSourceRows
	stored     []*state.SweepRow // nil for a row that never had a job
}

// Len returns the number of rows.
func (o *outline) Len() int { return len(o.plan.Rows) }

// Name returns the name of a row.
func (o *outline) Name(i int) string { return o.plan.Rows[i].Name }

// current returns the record of a row, or nil if the row waits for a job or has an outdated one.
func (o *outline) current(i int) *state.SweepRow {
	if r := o.stored[i]; r.GetPhase() != "" && r.Generation >= o.plan.Rows[i].Since {
		return r
	}
	return nil
}

// refreshOutline returns the outline of a newer record. It reads only the rows that have changed.
func (s *Service) refreshOutline(v *state.View, e *cachedSweep, record *state.Sweep) (_ *outline, err error) {
	next := *cmp.Or(e.outline, new(outline))
	if next.Record.GetGeneration() != record.Generation {
		if next.plan = e.next; e.nextSHA256 != record.Plan.Sha256 {
			if next.plan, err = s.readPlan(record.Plan); err != nil {
				return nil, err
			}
		}
		next.sourceRows = next.plan.countSourceRows()
		if next.Definition, err = s.cfg.Definitions.OfJob(record.Definition, record.DefinitionVersion); err != nil {
			return nil, err
		}
	}
	changed, err := v.ChangedRows(record.Id, next.Record.GetVersion())
	if err != nil {
		return nil, err
	}

	if next.Record = record; len(changed) > 0 || len(next.stored) < next.Len() {
		next.stored = append(make([]*state.SweepRow, 0, next.Len()), next.stored...)[:next.Len()]
	}
	for _, r := range changed {
		next.stored[r.Index] = r
	}
	return &next, nil
}
