package history

import (
	"fmt"
	"slices"
)

// Dismissals are the user's word on the doubts of "consort status". Each path has a list of tags: a Doubt that is ignored
// for good, or the id of a single doubt that was accepted.
type Dismissals map[string][]string

// Doubt is a kind of doubt about a path. The texts are stored.
type Doubt string

// The kinds that --ignore can dismiss.
const (
	Changed Doubt = "changed"
	Absent  Doubt = "missing"
	NewData Doubt = "new"
	Stale   Doubt = "stale" // the last run of a command has written the file, and is out of date
	Kept    Doubt = "kept"  // the same for bytes from an earlier run
)

// Lacked is the doubt about a file that the runs of the step's command do not get.
func (s *Step) Lacked() Doubt { return Doubt("lacking " + s.Key()) }

// Add reports whether the tag is new.
func (d Dismissals) Add(path, tag string) bool {
	i, isKnown := slices.BinarySearch(d[path], tag)
	if !isKnown {
		d[path] = slices.Insert(d[path], i, tag)
	}
	return !isKnown
}

// Has reports whether a path has a tag.
func (d Dismissals) Has(path, tag string) bool {
	_, isKnown := slices.BinarySearch(d[path], tag)
	return isKnown
}

// AddAll reports whether any tag is new.
func (d Dismissals) AddAll(more Dismissals) (hasGrown bool) {
	for path, tags := range more {
		for _, tag := range tags {
			hasGrown = d.Add(path, tag) || hasGrown
		}
	}
	return hasGrown
}

// Dismissals returns those of all projects, because a project without git has no fixed top.
func (r *Record) Dismissals() Dismissals {
	all := Dismissals{}
	for _, s := range r.matching(func(e *entry) bool { return e.Kind == decisions && !e.isLost }) {
		all.AddAll(s.Dismissals)
	}
	return all
}

// Dismiss adds to the dismissals of the project at top.
func (r *Record) Dismiss(top string, more Dismissals) error {
	s := r.decisionsOf(top)
	all := Dismissals{}
	all.AddAll(s.Dismissals)
	if !all.AddAll(more) {
		return nil
	}
	s.Dismissals = all
	if err := r.Save(s); err != nil {
		return fmt.Errorf("cannot record what you have accepted or ignored: %w", err)
	}
	return nil
}

// ReleasedDismissals returns the paths that released clients have ignored in the steps below a directory.
func (r *Record) ReleasedDismissals(top string) Dismissals {
	all := Dismissals{}
	for _, s := range r.steps {
		if !IsWithin(s.Dir, top) {
			continue
		}
		in := r.LoadInputs(s)
		for _, path := range in.Ignored {
			all.Add(path, string(NewData))
			all.Add(path, string(Absent))
		}
		for _, path := range in.Trusted {
			all.Add(path, string(Kept))
		}
	}
	return all
}
