package web

import (
	"context"
	"slices"
	"time"

	"consort/coordinator/api/page"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/uws"
)

// withSweeps returns a query in which a sweep is one line in place of the jobs of its rows. A search finds both.
// Filters for what only jobs have find only jobs.
func withSweeps(q jobs.Query) jobs.Query {
	q.Sweeps = q.Site == "" && q.Label == "" && q.Input == "" && q.Version == "" && len(q.Parameters) == 0
	q.WithoutRows = q.Sweeps && q.Search == ""
	return q
}

// addSweeps puts sweeps between the jobs of a list. Those that a search has found come first.
func (l *jobList) addSweeps(others []row, sweeps []*state.Sweep) (rows []row) {
	for _, s := range sweeps {
		rows = append(rows, l.sweepRow(s))
	}
	if rows = append(rows, others...); !l.filters.Has("search") {
		slices.SortStableFunc(rows, func(a, b row) int { return b.Created.Compare(a.Created) })
	}
	return rows
}

// sweepRow returns what the list shows of a sweep.
func (l *jobList) sweepRow(s *state.Sweep) row {
	r := row{
		Phase: page.SweepPhase(s), ID: s.Id, ShortID: "sweep of " + page.Count(int(s.Rows), "row"), IsSweep: true,
		URL: page.SweepPath(l.root, l.user.Owner(), s), Title: s.Name, Code: l.Jobs.ShownName(s.Definition, s.DefinitionVersion),
		Created: time.UnixMicro(s.CreatedUs), Ran: span(s.CreatedUs, s.EndedUs),
		Input: sweepInput(s), Outcome: page.SweepProgress(s), Failed: s.Counts.GetFailed() > 0,
	}
	r.addCommand(l.Definitions.Command(l.user, s.Definition, s.DefinitionVersion))
	if l.allOwners() || s.Owner != l.user.Owner() {
		r.Owner = s.Owner
	}
	return r
}

func sweepInput(s *state.Sweep) string { return "varies " + s.Varies }

// attentionTime is for how long the first page shows a sweep that has ended with failed rows.
const attentionTime = 3 * 24 * time.Hour

// failedSweeps returns the user's sweeps that have ended lately with rows that failed or are held.
func (o *overview) failedSweeps(ctx context.Context) (failed []attention, err error) {
	found, err := o.Jobs.Page(ctx, o.user, jobs.Query{
		Owner: o.user.Owner(), Phases: []string{string(uws.Error), string(uws.Held)}, WithoutRows: true, Sweeps: true,
	})
	if err != nil {
		return nil, err
	}
	for _, s := range found.Sweeps {
		if !s.HasWork() && time.Since(time.UnixMicro(s.EndedUs)) < attentionTime && len(failed) < maxAttention {
			failed = append(failed, o.sweepAttention(s))
		}
	}
	return failed, nil
}

// sweepAttention returns what the first page shows of a sweep.
func (o *overview) sweepAttention(s *state.Sweep) attention {
	a := attention{
		Phase: page.SweepPhase(s), URL: page.SweepPath(o.root, o.user.Owner(), s), Title: s.Name,
		Reason: page.SweepProgress(s),
	}
	if s.HasWork() {
		a.Since = page.Since(time.UnixMicro(s.ResumedUs))
	}
	return a
}
