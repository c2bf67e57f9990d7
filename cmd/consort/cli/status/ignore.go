package status

import (
	"slices"

	"consort/cmd/consort/cli/history"
)

// "consort status --ignore" has two meanings: a new or missing file does not matter, or a cache stays valid. The second
// one hides real doubts, so it never comes as a side effect of the first.

// Ignore dismisses the new and the missing files at or below a path without links. If there are none, Ignore trusts the
// caches there. It returns the steps to save.
func (p *Project) Ignore(path string) (steps []*history.Step) {
	isBelow := func(file string) bool { return history.IsWithin(p.withoutLinks(file), path) }
	hasDismissed := false
	for _, t := range p.tasks {
		if t.done == nil || t.done.Inputs == nil {
			continue
		}
		if p.dismiss(t, isBelow) {
			steps = append(steps, t.done)
		}
		hasDismissed = hasDismissed || slices.ContainsFunc(t.done.Inputs.Ignored, isBelow)
	}

	isMeant := func(file string) bool { return p.withoutLinks(file) == path || !hasDismissed && isBelow(file) }
	for _, t := range p.tasks {
		if t.trust(isMeant) && !slices.Contains(steps, t.done) {
			steps = append(steps, t.done)
		}
	}
	return steps
}

// dismiss reports whether a task has new or missing files among the meant ones.
func (p *Project) dismiss(t *task, isMeant func(string) bool) bool {
	files := slices.Concat(t.guessed, t.newRows, p.deletedOutputs(t), p.findMentioned(t.done))
	for _, in := range t.inputs {
		if in.isLostRow() {
			files = append(files, in.path)
		}
	}
	for name := range t.done.Inputs.Lacking {
		if file := t.done.Local(name); isMeant(file) {
			delete(t.done.Inputs.Lacking, name)
			files = append(files, file)
		}
	}

	files = slices.DeleteFunc(files, func(file string) bool { return !isMeant(file) })
	t.done.Inputs.Ignored = append(t.done.Inputs.Ignored, files...)
	return len(files) > 0
}

// trust reports whether a task has caches among the meant files. A cache is an input that still exists, and that an
// earlier run of the same command has written.
func (t *task) trust(isMeant func(string) bool) (hasCaches bool) {
	for _, in := range slices.Concat(t.inputs, t.usedUp) {
		if slices.Contains(in.Writers, t.done.Key()) && isMeant(in.path) && exists(in.path) {
			t.done.Inputs.Trusted = append(t.done.Inputs.Trusted, in.path)
			hasCaches = true
		}
	}
	return hasCaches
}

func (t *task) isIgnored(path string) bool {
	return t.done != nil && t.done.Inputs != nil && slices.Contains(t.done.Inputs.Ignored, path)
}

func (t *task) trusts(path string) bool {
	return t.done != nil && t.done.Inputs != nil && slices.Contains(t.done.Inputs.Trusted, path)
}
