package sweeps

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"consort/coordinator/state"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// positionsPrefix starts a condition that lists rows by their positions, such as "at:7_1-3". Rows keep their positions
// for as long as the sweep exists.
const positionsPrefix = "at:"

const maxPositionsBytes = 4000 // so that the condition fits into a URL

// askedRows returns the condition for the rows of the request, in their order if that fits. It is "" if none fits.
func (m *merger) askedRows() string {
	if m.next.Split != nil && (m.next.Split.IsPending || len(m.asked.Rows) == len(m.next.Rows)) { // more can follow
		return ""
	}
	positions := make(map[string]int, len(m.next.Rows))
	for i, r := range m.next.Rows {
		positions[r.Name] = i
	}
	rows := make([]int, len(m.asked.Rows))
	for i, r := range m.asked.Rows {
		rows[i] = positions[r.Name]
	}
	for _, order := range [][]int{rows, slices.Sorted(slices.Values(rows))} {
		if text := formatPositions(order); len(text) <= maxPositionsBytes {
			return text
		}
	}
	return ""
}

func formatPositions(rows []int) string {
	var parts []string
	for first, n := 0, 0; first < len(rows); first = n {
		for n++; n < len(rows) && rows[n] == rows[n-1]+1; n++ {
		}
		part := strconv.Itoa(rows[first] + 1)
		if n-first > 1 {
			part += "-" + strconv.Itoa(rows[n-1]+1)
		}
		parts = append(parts, part)
	}
	return positionsPrefix + strings.Join(parts, "_")
}

func allRows(length int) []int {
	rows := make([]int, length)
	for i := range rows {
		rows[i] = i
	}
	return rows
}

// parsePositions returns the rows that a condition lists, of a sweep with so many rows. "" lists all.
func parsePositions(condition string, length int) (rows []int, err error) {
	if condition == "" {
		return allRows(length), nil
	}
	isListed := make([]bool, length)
	list, hasPrefix := strings.CutPrefix(condition, positionsPrefix)
	for part := range strings.SplitSeq(list, "_") {
		from, to, isRange := strings.Cut(part, "-")
		if !isRange {
			to = from
		}
		first, firstErr := strconv.Atoi(from)
		last, lastErr := strconv.Atoi(to)
		if !hasPrefix || firstErr != nil || lastErr != nil || first < 1 || last < first || last > length {
			return nil, fmt.Errorf("write row positions from 1 to %d, such as %s7_1-3 for the rows 7, 1, 2 and 3",
				length, positionsPrefix)
		}
		for row := first - 1; row < last; row++ {
			if isListed[row] {
				return nil, errors.New("the condition lists a row twice")
			}
			rows, isListed[row] = append(rows, row), true
		}
	}
	return rows, nil
}

// Narrow changes the counts, the failures, the phase and the end in a view of the sweep to those of some rows.
func (s *Sheet) Narrow(view *userapi.Sweep, rows []int) {
	if len(rows) == s.Len() {
		return
	}
	all, c, lastUs := view.Counts, userapi.SweepCounts{Rows: len(rows)}, s.Record.CreatedUs
	counters := map[uws.Phase]*int{
		uws.Queued: &c.Waiting, uws.Executing: &c.Running, uws.Suspended: &c.Running, uws.Held: &c.Held,
		uws.Completed: &c.Completed, uws.Error: &c.Failed, uws.Aborted: &c.Aborted,
	}
	for _, i := range rows {
		if counter := counters[s.Row(i).Phase]; counter != nil {
			*counter++
		}
		lastUs = max(lastUs, s.Row(i).EndedUs)
	}
	view.Counts, view.Failures = c, s.failuresOf(rows)

	// If all rows have ended but the sweep has not, some of them are about to get new jobs.
	if c.Ended() < c.Rows || view.Ended.IsZero() && all.Ended() == all.Rows {
		return
	}
	view.Ended, view.Reason, view.SecondsLeft = state.Time(lastUs), "", 0
	switch {
	case c.Held > 0:
		view.Phase = string(uws.Held)
	case c.Failed > 0:
		view.Phase = string(uws.Error)
	case c.Aborted > 0:
		view.Phase = string(uws.Aborted)
	default:
		view.Phase = string(uws.Completed)
	}
}
