package sweeps

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"slices"

	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/lazyregexp"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// maxFailures is how many groups of failed rows a view has.
const maxFailures = 50

// particular matches what differs between the messages of one cause: quoted texts, and words with digits.
var particular = lazyregexp.New(`'[^']*'|"[^"]*"|[\w./+-]*[0-9][\w./+-]*`)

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
		s.addPlace(&all[len(all)-1], rows)
	}
	return all
}

// sharedValues returns the varied values that are the same in some rows.
func (s *Sheet) sharedValues(rows []int) (shared []userapi.Parameter) {
	for _, c := range s.Columns() {
		first := c.Cell(rows[0])
		if (c.Kind == Varied || c.UCD == versionUCD) &&
			!slices.ContainsFunc(rows, func(row int) bool { return c.Cell(row) != first }) {
			shared = append(shared, userapi.Parameter{Name: c.Name, Values: []string{first}, Unit: c.Unit})
		}
	}
	return shared
}

// addPlace names the site and the node of a group, if all its rows have the same.
func (s *Sheet) addPlace(f *failure, rows []int) {
	first := s.Row(rows[0])
	if slices.ContainsFunc(rows, func(row int) bool { return s.Row(row).Site != first.Site }) {
		return
	}
	f.Site = first.Site
	if !slices.ContainsFunc(rows, func(row int) bool { return s.Row(row).node != first.node }) {
		f.Node = first.node
	}
	for row := range s.Len() {
		if r := s.Row(row); r.Phase == uws.Completed && r.Site == f.Site && f.Site != "" {
			f.CompletedThere++
		}
	}
}

// OfferOtherSites marks the largest groups of failures that another site could run.
func (s *Service) OfferOtherSites(sheet *Sheet, view *userapi.Sweep) {
	const groups = 5
	owner := s.cfg.Guard.ActingFor(sheet.Record.Owner)
	view.Failures = slices.Clone(view.Failures)
	for i, f := range view.Failures[:min(len(view.Failures), groups)] {
		if f.Site == "" || f.Job == "" {
			continue
		}
		var j *jobs.Job
		err := s.cfg.State.View(func(v *state.View) (err error) {
			j, err = s.cfg.Jobs.GetInView(v, owner, f.Job)
			return err
		})
		view.Failures[i].Elsewhere = err == nil && s.cfg.HasOtherSite(j.Needs(), f.Site, false)
	}
}
