package sweeps

import (
	"fmt"

	"consort/coordinator/state"
	"consort/shared/usertext"
	"consort/shared/uws"
)

// Notes reports returned values that are missing or doubtful.
func (s *Sheet) Notes() (notes []string) {
	if note := s.valuesNote(); note != "" {
		notes = append(notes, note)
	}
	if s.shownReturned().hasMore {
		notes = append(notes, fmt.Sprintf("the rows returned values with more than %d different names; the "+
			"remaining values are shown only in their jobs", maxReturned))
	}
	return notes
}

func (s *Sheet) describeValueNotes() string {
	rows, first := 0, 0
	for i := s.Len() - 1; i >= 0; i-- {
		if r := s.Row(i); r.Phase == uws.Completed && r.Reason != "" {
			rows, first = rows+1, i
		}
	}
	if rows == 0 {
		return ""
	}
	return fmt.Sprintf("there are notes on the values of %s, such as %s: %s", count(rows, "completed row"), s.Name(first),
		usertext.Clip(s.Row(first).Reason, 200))
}

// describeGrowth returns a note for each source that has rows from which the sweep takes no input.
func (o *outline) describeGrowth(sources []*state.Sweep) (notes []string) {
	for _, source := range sources {
		if more := int(source.Rows) - o.sourceRows[source.Id]; more > 0 {
			notes = append(notes, fmt.Sprintf("this sweep takes its inputs from another sweep that has grown, and "+
				"has no row for %s of %s; submit it again to add the missing rows",
				count(more, "row"), source.Name))
		}
	}
	return notes
}
