package studies

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"consort/coordinator/state"
	"consort/shared/meter"
	"consort/shared/study"
	"consort/shared/userapi"
)

// Jobs never depend on each other in a circle, but steps can: rows that were added to a sweep may have read the outputs of
// its earlier rows, or of a job that has read those. Such a sweep is listed in parts, each after all that it has used.

// order describes the steps, and lists them.
func (w *Study) order(ctx context.Context) error {
	for _, s := range w.found {
		slices.SortFunc(s.members, func(a, b *member) int { return cmp.Or(cmp.Compare(a.row, b.row), cmp.Compare(a.id, b.id)) })
		w.describe(s)
		if err := w.findMissing(ctx, s); err != nil {
			return err
		}
	}

	steps, err := w.splitCircular(ctx)
	if err != nil {
		return err
	}
	for _, s := range steps {
		w.place(s)
	}
	return w.checkSize(len(w.Steps))
}

// describe completes a step that has all its members.
func (w *Study) describe(s *step) {
	s.StepFacts = s.summary.Facts()
	s.summary = study.Summary{}
	s.Project = s.summariseProjects()
	w.findUses(s)
}

// findUses sets Uses and before. All files of the project that come from one step are one use.
func (w *Study) findUses(s *step) {
	type use struct {
		input string
		from  *step
	}
	uses := map[use]bool{}
	for _, m := range s.members {
		for _, source := range m.sources {
			uses[use{source.input, w.stepBy[source.job]}] = true
		}
	}
	files := map[*step]names{}
	s.eachFile(func(g *group, f *userapi.GroupFile) {
		if f.Job != "" {
			addName(files, w.stepBy[f.Job], g.nameOf(f))
		}
	})
	for from, read := range files {
		uses[use{read.text(1), from}] = true
	}
	maps.DeleteFunc(uses, func(u use, _ bool) bool { return u.from == nil })

	byTime := func(a, b use) int { // the time follows the first letter of an id
		return cmp.Or(cmp.Compare(a.from.ID[1:], b.from.ID[1:]), cmp.Compare(a.from.Part, b.from.Part), cmp.Compare(a.input, b.input))
	}
	s.Uses = nil
	s.before = nil
	for _, u := range slices.SortedFunc(maps.Keys(uses), byTime) {
		s.Uses = append(s.Uses, userapi.StepUse{Input: u.input, Step: u.from.ID})
		s.before = append(s.before, u.from)
	}
	s.Uses = slices.Compact(s.Uses)
}

// place adds a step after those that it uses.
func (w *Study) place(s *step) {
	if s.isPlaced {
		return
	}
	s.isPlaced = true
	for _, earlier := range s.before {
		w.place(earlier)
	}

	for _, ref := range slices.Sorted(maps.Keys(s.Codes)) {
		if c, isNew := w.codes[ref]; isNew {
			w.Codes = append(w.Codes, c)
			delete(w.codes, ref)
		}
	}
	w.Steps = append(w.Steps, s.Step)
	w.placed = append(w.placed, s)
}

// dependsOn reports whether a step has used another one, directly or not.
func (s *step) dependsOn(other *step, isVisited map[*step]bool) bool {
	isVisited[s] = true
	return slices.ContainsFunc(s.before, func(earlier *step) bool {
		return earlier == other || !isVisited[earlier] && earlier.dependsOn(other, isVisited)
	})
}

// splitCircular returns all steps, with the parts of each sweep that depends on itself in its place.
func (w *Study) splitCircular(ctx context.Context) (steps []*step, _ error) {
	var known *depths
	for _, s := range w.found {
		if s.Sweep == "" || !s.dependsOn(s, map[*step]bool{}) {
			steps = append(steps, s)
			continue
		}
		if known == nil {
			known = newDepths(w.found)
		}
		parts, err := w.split(ctx, s, known)
		if err != nil {
			return nil, err
		}
		steps = append(steps, parts...)
	}
	if known == nil {
		return steps, nil
	}

	for _, s := range steps {
		if s.Part > 0 {
			w.describe(s)
		} else {
			w.findUses(s)
		}
	}
	return steps, nil
}

// split makes a part of all rows with the same depth.
func (w *Study) split(ctx context.Context, whole *step, known *depths) (parts []*step, _ error) {
	byDepth := map[int][]*member{}
	for _, m := range whole.members {
		depth := known.ofJob(m.id)
		byDepth[depth] = append(byDepth[depth], m)
	}

	for _, depth := range slices.Sorted(maps.Keys(byDepth)) {
		part := &step{Step: whole.Step, members: byDepth[depth]}
		parts = append(parts, part)
		part.Part = len(parts)
		for _, m := range part.members {
			w.stepBy[m.id] = part
			if err := w.summariseAgain(ctx, part, m.id); err != nil {
				return nil, err
			}
		}
	}
	return parts, meter.From(ctx).Take(stepMemory * len(parts))
}

func (w *Study) summariseAgain(ctx context.Context, part *step, job string) error {
	lists := meter.NewHold(ctx)
	defer lists.Release()
	if err := w.reserveGathered(job, lists.Peak()); err != nil {
		return err
	}

	return w.State.View(func(v *state.View) error {
		r, err := w.read(v, w.caller, job)
		if err == nil {
			part.summary.Add(&r.JobRecord)
		}
		return err
	})
}

// depths finds the number of jobs in the longest chain that ends with a job.
type depths struct {
	members map[string]*member
	jobs    map[string]int
	groups  map[*group]int
}

func newDepths(steps []*step) *depths {
	d := &depths{map[string]*member{}, map[string]int{}, map[*group]int{}}
	for _, s := range steps {
		for _, m := range s.members {
			d.members[m.id] = m
		}
	}
	return d
}

func (d *depths) ofJob(id string) int {
	m := d.members[id]
	depth, isKnown := d.jobs[id]
	if isKnown || m == nil {
		return depth
	}

	d.jobs[id] = 0 // ends the recursion even if imported jobs name each other
	for _, source := range m.sources {
		depth = max(depth, d.ofJob(source.job))
	}
	for _, g := range m.project.groups {
		depth = max(depth, d.ofGroup(g))
	}
	d.jobs[id] = depth + 1
	return depth + 1
}

func (d *depths) ofGroup(g *group) int {
	depth, isKnown := d.groups[g]
	if isKnown {
		return depth
	}
	for _, f := range g.Files {
		depth = max(depth, d.ofJob(f.Job))
	}
	d.groups[g] = depth
	return depth
}
