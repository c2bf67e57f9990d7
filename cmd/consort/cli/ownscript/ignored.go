package ownscript

import (
	"context"
	"maps"
	"slices"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/news"
	"consort/cmd/consort/cli/selection"
)

// Ignored is what a command says about the files that git ignores.
type Ignored struct {
	Typed        history.Decisions // the project's record keeps them
	Forgets      bool              // Typed replaces the earlier decisions
	LeavesOthers bool              // only for this command

	// Ask returns whether each pattern is sent, or nil if the files stay out for now.
	Ask func([]selection.Undecided) (map[string]bool, error)
}

// selectWithDecisions is selection.Select with the project's decisions, and records the new ones.
func (s *Script) selectWithDecisions(ctx context.Context, request selection.Request) (*selection.List, error) {
	top := s.local(s.Origin.Top())
	var decisions history.Decisions
	if !s.Ignored.Forgets {
		decisions = s.Origin.Record.Decisions(top)
	}
	decisions = decisions.With(s.Ignored.Typed)
	forNow := history.Decisions{LeavesOthers: s.Ignored.LeavesOthers}

	request.Decisions = decisions.With(forNow)
	for pattern, isSent := range s.Ignored.Typed.IsSent {
		if isSent {
			request.Wanted = append(request.Wanted, pattern)
		}
	}
	request.Decide = func(undecided []selection.Undecided) (*history.Decisions, error) {
		s.record(top, decisions) // also if the command ends here
		answers, err := s.Ignored.Ask(undecided)
		if answers == nil {
			return nil, err
		}
		decisions = decisions.With(history.Decisions{IsSent: answers})
		s.record(top, decisions)
		return new(decisions.With(forNow)), nil
	}

	list, err := selection.Select(ctx, request)
	if err != nil {
		return nil, err
	}
	s.explain(decisions)
	s.record(top, decisions)
	return list, nil
}

func (s *Script) record(top string, decisions history.Decisions) {
	earlier := s.Origin.Record.Decisions(top)
	if s.IsDryRun || decisions.Equal(earlier) {
		return
	}
	if decisions.LeavesOthers && !earlier.LeavesOthers {
		s.Progressf("From now on, this project's jobs get ignored files only on request. To be asked again, add " +
			"--no-ignored=false once.")
	}
	if err := s.Origin.Record.Decide(top, decisions); err != nil {
		s.Insistf("Warning: %v", err)
	}
}

// explain lists the decisions for --dry-run.
func (s *Script) explain(decisions history.Decisions) {
	for _, pattern := range slices.Sorted(maps.Keys(decisions.IsSent)) {
		option := "--without-ignored"
		if decisions.IsSent[pattern] {
			option = "--with-ignored"
		}
		s.notes.Add(news.Detail("You have decided on "+option+" for these patterns"), pattern)
	}
	if decisions.LeavesOthers {
		s.Say(news.Detail("You have decided on --no-ignored for this project."))
	}
}
