package history

import (
	"fmt"
	"maps"
)

// Decisions say which of the files that git ignores the jobs of a project get. Only the user knows whether such a file
// is data or a secret.
type Decisions struct {
	IsSent       map[string]bool `json:"isSent,omitempty"`       // by pattern; see selection.PatternName
	LeavesOthers bool            `json:"leavesOthers,omitempty"` // other patterns need no decision, and are left out
}

// With returns the decisions with some newer ones.
func (d Decisions) With(newer Decisions) Decisions {
	all := Decisions{IsSent: map[string]bool{}, LeavesOthers: d.LeavesOthers || newer.LeavesOthers}
	maps.Copy(all.IsSent, d.IsSent)
	maps.Copy(all.IsSent, newer.IsSent)
	return all
}

// Equal reports whether both decide the same.
func (d Decisions) Equal(other Decisions) bool {
	return d.LeavesOthers == other.LeavesOthers && maps.Equal(d.IsSent, other.IsSent)
}

// Decisions returns those of the project at top.
func (r *Record) Decisions(top string) Decisions { return r.decisionsOf(top).Decisions }

// Decide replaces the decisions of the project at top.
func (r *Record) Decide(top string, d Decisions) error {
	s := r.decisionsOf(top)
	s.Decisions = d
	if err := r.Save(s); err != nil {
		return fmt.Errorf("cannot record which ignored files the project's jobs get: %w", err)
	}
	return nil
}

// decisionsOf returns the step that has the decisions. It is new if the project has none.
func (r *Record) decisionsOf(top string) *Step {
	stored := r.matching(func(e *entry) bool { return e.Kind == decisions && e.Project == top && !e.isLost })
	if len(stored) > 0 {
		return stored[len(stored)-1]
	}
	place := r.PlaceOf(top, top)
	return &Step{Name: "decisions " + place.Alias, Kind: decisions, Dir: top, Place: place, Started: r.opened, Inputs: new(Inputs)}
}
