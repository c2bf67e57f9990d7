package page

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"consort/coordinator/api/request"
	"consort/coordinator/state"
	"consort/shared/uws"
	"consort/shared/value"
)

// SweepPath returns the address of the page of a sweep. Only its owner can use its name alone.
func SweepPath(root, user string, s *state.Sweep) string {
	if s.Owner == user {
		return root + request.EscapePath("sweeps", s.Name)
	}
	return root + request.EscapePath("sweeps", s.Id)
}

// RowCount is the number of rows of a sweep that are in a phase.
type RowCount struct {
	Phase uws.Phase
	Rows  int
}

// String returns a count such as "12 failed".
func (c RowCount) String() string {
	return Number(int64(c.Rows)) + " " + strings.ToLower(PhaseWord(string(c.Phase)))
}

// RowCounts returns the phases in which a sweep has rows, those that have ended first.
func RowCounts(s *state.Sweep) (counts []RowCount) {
	for _, phase := range state.RowPhases {
		if rows := s.RowsIn(phase); rows > 0 {
			counts = append(counts, RowCount{phase, rows})
		}
	}
	return counts
}

// SweepProgress returns the counts of a sweep as one line, such as "150 completed, 12 failed".
func SweepProgress(s *state.Sweep) string {
	var texts []string
	for _, c := range RowCounts(s) {
		texts = append(texts, c.String())
	}
	return strings.Join(texts, ", ")
}

// LimitText returns a limit of a sweep as its field shows it.
func LimitText(n int) string {
	if n == 0 {
		return ""
	}
	return strconv.Itoa(n)
}

// ParseLimit reads the field for a limit of a sweep. An empty field gives 0, which is no limit.
func ParseLimit(text string) (int, error) {
	n, err := value.ParseWhole(cmp.Or(strings.TrimSpace(text), "0"), 32)
	if err != nil || n < 0 || n > state.MaxRows {
		return 0, fmt.Errorf("must be a whole number from 1 to %d, or empty for no limit", state.MaxRows)
	}
	return int(n), nil
}

// Count returns a number with a noun, such as "1 row" or "2 rows".
func Count(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return Number(int64(n)) + " " + noun
}

// CoreTime returns an amount of core seconds in a unit that fits.
func CoreTime(seconds float64) string {
	switch {
	case seconds < 120:
		return fmt.Sprintf("%.0f core seconds", seconds)
	case seconds < 7200:
		return fmt.Sprintf("%.0f core minutes", seconds/60)
	}
	return fmt.Sprintf("%.1f core hours", seconds/3600)
}

// States of a sweep that pages show in place of its phase.
const (
	partlyDone = "PARTLY"
	paused     = "PAUSED"
	stopped    = "STOPPED"
)

// SweepPhase returns the phase of a sweep for PhaseWord. A sweep of which some rows have completed has not failed.
func SweepPhase(s *state.Sweep) string {
	switch {
	case s.HasStopped() && s.WithoutJob() > 0:
		return stopped
	case s.Paused && s.HasWork():
		return paused
	case s.Phase() == uws.Error && s.Counts.GetCompleted() > 0:
		return partlyDone
	}
	return string(s.Phase())
}

var sweepWords = map[string]string{partlyDone: "Partly completed", paused: "Paused", stopped: "Stopped"}
