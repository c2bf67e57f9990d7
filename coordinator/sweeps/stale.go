package sweeps

import (
	"slices"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/uws"
)

// A row that has gathered another sweep does not follow rows that are added there, or retried after a partial gather.

const staleNote = "some rows are out of date, because a sweep whose results they gathered has changed; to run " +
	"them again, submit with --replace"

func (p *plan) gathers() bool {
	for _, items := range p.Fixed {
		if slices.ContainsFunc(items, func(it item) bool { return it.Gathers != "" }) {
			return true
		}
	}
	return false
}

// staleTest returns a function that reports whether a sweep has changed since a row gathered it.
func (s *Service) staleTest(sheet *Sheet) func(*Row) bool {
	gathers := sheet.plan.gathers()
	return func(r *Row) (isStale bool) {
		if !gathers || r.Job == "" {
			return false
		}
		_ = s.cfg.State.View(func(v *state.View) error { // what is deleted cannot be compared
			spec, err := v.Spec(r.Job)
			isStale = slices.ContainsFunc(spec.GetInputs(), func(in *command.Input) bool {
				if in.Gathering == nil || in.Awaits() != "" {
					return false
				}
				source, err := v.Sweep(in.Gathering.Sweep)
				return err == nil && source.IsVisible() && source.RowChanges != in.Gathering.RowChanges
			})
			return err
		})
		return isStale
	}
}

// staleNotes looks only at the row that has completed first.
func (s *Service) staleNotes(sheet *Sheet) []string {
	if !sheet.plan.gathers() {
		return nil
	}
	first := rowWithoutJob
	for i := range sheet.Len() {
		if r := sheet.Row(i); r.Phase == uws.Completed && (first.Job == "" || r.EndedUs < first.EndedUs) {
			first = r
		}
	}
	if s.staleTest(sheet)(first) {
		return []string{staleNote}
	}
	return nil
}

// doubts returns the notes for Sheet.Doubts.
func (s *Service) doubts(sheet *Sheet) []string {
	notes := s.staleNotes(sheet)
	for _, v := range s.codeVersions(sheet) {
		if v.Notice != "" {
			notes = append(notes, count(v.Rows, "row")+": "+v.Notice)
		}
	}
	return notes
}

// orOneOf extends a test of rows to those that have one of some jobs.
func orOneOf(test func(*Row) bool, jobs []string) func(*Row) bool {
	slices.Sort(jobs)
	return func(r *Row) bool {
		_, found := slices.BinarySearch(jobs, r.Job)
		return found || test(r)
	}
}
