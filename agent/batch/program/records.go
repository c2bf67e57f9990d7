package program

import (
	"slices"
	"time"

	"consort/agent/batch"
)

// Entry is a record of the accounting, with the job that it belongs to.
type Entry struct {
	Ref    batch.Ref
	Record batch.Record
}

// FindRecords selects the answer of batch.System.History from entries. Runs of the same job must be in their order.
func FindRecords(entries []Entry, refs []batch.Ref) map[batch.Ref]batch.Record {
	byName := map[batch.Ref][]batch.Record{}
	for _, e := range entries {
		name := batch.Ref{Name: e.Ref.Name, Index: e.Ref.Index}
		byName[name] = append(byName[name], e.Record)
	}

	found := map[batch.Ref]batch.Record{}
	for _, ref := range refs {
		for _, r := range byName[batch.Ref{Name: ref.Name, Index: ref.Index}] {
			if old, exists := found[ref]; (ref.ID == "" || ref.ID == r.ID) && (!exists || IsBetter(r, old)) {
				found[ref] = r
			}
		}
	}
	return found
}

// IsBetter reports whether r says more about a job than old, which has the same name. Of several runs of a job, the
// last one counts. Of several jobs, the first one to start did the work: the wrapper starts a code only once.
func IsBetter(r, old batch.Record) bool {
	switch {
	case r.ID == old.ID:
		return true
	case old.Start.IsZero():
		return !r.Start.IsZero() || !r.Ended
	}
	return !r.Start.IsZero() && r.Start.Before(old.Start)
}

// clockMargin is how much the clocks of the agent and of the batch system may differ.
const clockMargin = time.Hour

// Since returns how far back the accounting must be searched for jobs. There must be at least one.
func Since(refs []batch.Ref) time.Time {
	first := slices.MinFunc(refs, func(a, b batch.Ref) int { return a.Submitted.Compare(b.Submitted) }).Submitted
	if first.IsZero() {
		return time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	}
	return first.Add(-clockMargin)
}
