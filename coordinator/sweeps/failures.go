package sweeps

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"regexp"
	"slices"

	"consort/shared/userapi"
	"consort/shared/uws"
)

// maxFailures is how many groups of failed rows a view has.
const maxFailures = 50

// particular matches what differs between the messages of one cause: quoted texts, and words with digits.
var particular = regexp.MustCompile(`'[^']*'|"[^"]*"|[\w./+-]*[0-9][\w./+-]*`)

func failureID(class, reason string) string {
	sum := sha256.Sum256([]byte(class + "\n" + particular.ReplaceAllString(reason, "#")))
	return hex.EncodeToString(sum[:4])
}

type failure = userapi.SweepFailure

// groupFailures groups the rows that are in ERROR or HELD by their reasons, the largest group first.
func (s *Sheet) groupFailures() []failure {
	if c := s.Record.Counts; c.GetFailed()+c.GetHeld() == 0 {
		return nil
	}
	return s.failuresOf(allRows(s.Len()))
}

func (s *Sheet) failuresOf(selected []int) []failure {
	var groups [][]int
	places := map[string]int{}
	for _, i := range selected {
		r := s.Row(i)
		if r.Phase != uws.Error && r.Phase != uws.Held {
			continue
		}
		if _, isKnown := places[r.failureID]; !isKnown {
			places[r.failureID], groups = len(groups), append(groups, nil)
		}
		groups[places[r.failureID]] = append(groups[places[r.failureID]], i)
	}
	slices.SortStableFunc(groups, func(a, b []int) int { return cmp.Compare(len(b), len(a)) })

	var all []failure
	for _, rows := range groups[:min(len(groups), maxFailures)] {
		first := s.Row(rows[0])
		all = append(all, failure{
			ID: first.failureID, Reason: first.Reason, Class: first.Class, Rows: len(rows), Row: s.Name(rows[0]),
			Job: first.Job, Shared: s.sharedValues(rows),
		})
	}
	return all
}

// sharedValues returns the varied values that are the same in some rows.
func (s *Sheet) sharedValues(rows []int) (shared []userapi.Parameter) {
	for _, c := range s.Columns() {
		first := c.Cell(rows[0])
		if c.Kind == Varied && !slices.ContainsFunc(rows, func(row int) bool { return c.Cell(row) != first }) {
			shared = append(shared, userapi.Parameter{Name: c.Name, Values: []string{first}, Unit: c.Unit})
		}
	}
	return shared
}
