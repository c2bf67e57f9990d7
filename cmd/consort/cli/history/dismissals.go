package history

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Dismissals are the user's word on the doubts of "consort status". Each path has a list of tags: a Doubt that is ignored
// for good, the id of a single doubt that was accepted, or the time of such an acceptance.
type Dismissals map[string][]string

// Doubt is a kind of doubt about a path. The texts are stored.
type Doubt string

// The kinds that --ignore can dismiss.
const (
	Changed Doubt = "changed"
	Lost    Doubt = "lost"    // an input is missing
	Absent  Doubt = "missing" // an output is missing, or the file of a row
	NewData Doubt = "new"
	Kept    Doubt = "kept" // the file has bytes from an earlier run, which is out of date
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

const timeTag = "at "

// AddTime notes that an edit of a path is accepted now.
func (d Dismissals) AddTime(path string, now time.Time) {
	d.Add(path, fmt.Sprint(timeTag, now.UnixNano()))
}

// LastTime returns the last tag of AddTime before some time, or "".
func (d Dismissals) LastTime(path string, before time.Time) string {
	i, _ := slices.BinarySearch(d[path], fmt.Sprint(timeTag, before.UnixNano()))
	if i == 0 || !strings.HasPrefix(d[path][i-1], timeTag) {
		return ""
	}
	return d[path][i-1]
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
