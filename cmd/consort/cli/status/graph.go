package status

import (
	"maps"
	"path/filepath"
	"slices"

	"consort/cmd/consort/cli/history"
	"consort/shared/delivery"
	"consort/shared/script"
)

// task is one command with all its runs.
type task struct {
	rank    int             // by the time of the first run
	steps   []*history.Step // the oldest first
	done    *history.Step   // whose files are here; may be nil
	pending []*history.Step // not delivered, or failed without files; see addFailure

	files    []string
	leftover []string // earlier runs have written these files, and done has not
	inputs   []input
	usedUp   []input         // they were rewritten or removed
	newRows  []string        // new files that a pattern of --each matches
	guessed  []string        // other new files that resemble its inputs
	needed   []string        // the inputs of the last successful run, if a later run has failed
	named    map[string]bool // see history.Step.Named
	needs    []need
	isActive bool // it is part of the report

	vouched          map[string]history.Input // see inputsOf
	hasOnlyLeftovers bool                     // see dropAbandoned

	// See blind.go.
	oldOutputs  []input // the task has received them, and has written them again
	laterInputs []input // later steps write them
	laterNeeds  []need  // these steps

	verdict
}

// input is a file whose content must still be the same.
type input struct {
	history.Input
	path  string
	maker *task // may be nil
}

// need says that a task comes after another one.
type need struct {
	*task
	path      string // the file between them, or
	reference string // JOB or sweep:NAME
	isDoubt   bool   // the file may not have been read
	isUsedUp  bool   // the file was rewritten or removed, so the other task must run each time
	isOrder   bool   // both tasks write the file
	isAppend  bool   // the file is used up, but only appended to
}

func (t *task) last() *history.Step { return t.steps[len(t.steps)-1] }

// latestRun returns the last "consort run" in a project, or nil.
func latestRun(record *history.Record, top string) *history.Step {
	for _, s := range slices.Backward(record.Steps()) {
		if s.Kind == history.Run && history.IsWithin(s.Dir, top) {
			return s
		}
	}
	return nil
}

// collectTasks groups all steps, and returns the tasks by rank.
func (p *Project) collectTasks(latest *history.Step) (tasks []*task) {
	keys := commandKeys(p.steps)
	for _, s := range p.steps {
		if s.PrintedTo != "" {
			p.isPrinted[filepath.Join(s.Dir, s.PrintedTo)] = true
		}
		if s.IsForgotten {
			continue
		}
		if s.IsMake() && s.IsDelivered {
			p.makes = append(p.makes, s)
		}
		key := keys[s]
		if p.byKey[key] == nil {
			p.byKey[key] = new(task)
			tasks = append(tasks, p.byKey[key])
		}

		t := p.byKey[key]
		p.byStep[s] = t
		t.steps = append(t.steps, s)
		switch {
		case !s.IsDelivered:
			t.pending = append(t.pending, s)
		case !s.HasFailed || len(s.Outputs) > 0:
			t.done = s
		}
	}

	slices.SortStableFunc(tasks, func(a, b *task) int { return a.steps[0].First.Compare(b.steps[0].First) })
	for i, t := range tasks {
		t.rank = i
		p.collectFiles(t)
		t.addFailure(latest)
	}
	return tasks
}

// addFailure shows a failed command that has no files. Most of these are mistakes, which the project's next run makes
// obsolete. A sweep with completed rows is none.
func (t *task) addFailure(latest *history.Step) {
	s := t.last()
	hasNoLine := s.IsDelivered && s != t.done && len(t.files) == 0
	if hasNoLine && (s == latest || len(s.Rows) > 0) {
		t.pending = append(t.pending, s)
	}
}

func (p *Project) collectFiles(t *task) {
	for _, s := range t.steps {
		for _, path := range p.record.Current(s) {
			if p.isLeftover(s, path) {
				t.leftover = append(t.leftover, path)
			} else {
				t.files = append(t.files, path)
			}
		}
	}
	slices.Sort(t.files)
	slices.Sort(t.leftover)
}

// isLeftover reports whether a later run of the same command has completed without writing an output, or another
// command has begun the output's series again.
func (p *Project) isLeftover(s *history.Step, path string) bool {
	if p.restarterOf(s, path) != nil {
		return true
	}
	done := p.byStep[s].done
	if done == nil || done.HasFailed || !s.Started.Before(done.Started) {
		return false
	}
	return done.Outputs[path].SHA256 == "" && !p.isKeptByMake(s, path)
}

// belongs reports whether a task has something to show in the project.
func (p *Project) belongs(t *task) bool {
	isInside := func(path string) bool { return history.IsWithin(path, p.top) }
	hasFiles := len(t.files) > 0 || slices.ContainsFunc(t.leftover, exists)
	hasResults := hasFiles || len(t.pending) > 0 || t.done != nil && t.done.AtSite != ""
	if slices.ContainsFunc(t.files, isInside) {
		return true
	}
	return isInside(t.last().Dir) && (hasResults || p.isUndone(t))
}

// activate adds a task to the report, and the tasks that it needs, also from other directories.
func (p *Project) activate(t *task) {
	if t.isActive {
		return
	}
	t.isActive = true
	if t.done == nil {
		return
	}

	files := p.inputsOf(t.done)
	for _, path := range slices.Sorted(maps.Keys(files)) {
		p.addInput(t, input{Input: files[path], path: path})
	}
	p.findNewData(t)
	p.findNeeded(t)
	for _, name := range slices.Sorted(maps.Keys(t.done.References)) {
		if source := p.followed(t.done, name); source != nil {
			t.needs = append(t.needs, need{task: source, reference: name})
		}
	}
	for _, n := range t.needs {
		p.activate(n.task)
	}
}

// followed returns the task whose newest results a reference stands for, or nil. A command that names two runs of one
// task compares them, and so means these very jobs.
func (p *Project) followed(s *history.Step, reference string) *task {
	for other, key := range s.References {
		if other != reference && key == s.References[reference] {
			return nil
		}
	}
	if source := p.byKey[s.References[reference]]; source != p.byStep[s] {
		return source
	}
	return nil
}

func (p *Project) addInput(t *task, in input) {
	resolved := p.withoutLinks(in.path)
	made, isProduct := p.record.At(resolved)
	_, isRewritten := t.done.Outputs[resolved]
	if isRewritten || isProduct && made.SHA256 == "" && in.Writers != nil {
		p.addUsedUp(t, in)
		return
	}

	maker := p.byStep[made.Step]
	if maker != nil && !exists(in.path) && p.isGivenUp(maker) {
		maker = nil
	}
	isWanted := isProduct && maker != t && !exists(in.path) && p.restarterOf(made.Step, resolved) == nil // a deleted leftover is computed again
	if isWanted && maker != nil && p.isLeftover(made.Step, resolved) && maker.hasSeriesOf(resolved) {
		isWanted = false
	}
	if maker != nil && made.SHA256 != "" && (isWanted || !p.isLeftover(made.Step, resolved)) {
		in.maker = maker
		isDoubt := in.Access != script.Read
		if !isDoubt || made.Size > 0 { // no site sees the read of an empty file; it counts again when it gets content
			t.needs = append(t.needs, need{task: maker, path: in.path, isDoubt: isDoubt})
		}
	}
	t.inputs = append(t.inputs, in)
}

func (p *Project) withoutLinks(path string) string {
	if p.resolved[path] == "" {
		p.resolved[path] = delivery.WithoutLinks(path)
	}
	return p.resolved[path]
}

// orderWriters makes the last writer of an input run again after the others, which would overwrite that file.
func (p *Project) orderWriters() {
	makers := map[string]*task{}
	for _, t := range p.tasks {
		for _, in := range t.inputs {
			makers[p.withoutLinks(in.path)] = in.maker
		}
	}
	for _, t := range p.tasks {
		if t.done == nil {
			continue
		}
		for _, path := range slices.Sorted(maps.Keys(t.done.Outputs)) {
			if maker := makers[path]; maker != nil && maker != t && maker.last().Kind == history.Run {
				maker.needs = append(maker.needs, need{task: t, path: path, isOrder: true})
			}
		}
	}
}

// breakCycles takes the later steps out of the needs of a task. Otherwise each run would outdate another one for ever.
// What the task has read from them is ignored only if sites have observed the whole cycle.
func (p *Project) breakCycles() {
	isAny := func(*task) bool { return true }
	isObserved := func(t *task) bool { return !t.isBlind() }
	for _, t := range p.tasks {
		isLater := map[*task]bool{t: true}
		isIgnored := map[*task]bool{t: !t.isBlind()}
		for _, n := range t.needs {
			if _, isKnown := isLater[n.task]; isKnown {
				continue
			}
			isLater[n.task] = n.rank > t.rank && n.reaches(t, isAny, map[*task]bool{})
			isIgnored[n.task] = isLater[n.task] && n.reaches(t, isObserved, map[*task]bool{})
			isOneBuild := t.last().IsMake() && n.last().IsMake() // make knows the true order
			if isIgnored[n.task] && !n.isDoubt && !n.isOrder && !isOneBuild {
				p.notef("%s reads %s, which a later step writes. Changes to that file are ignored, because the "+
					"two steps would otherwise keep making each other out of date.", title(t.last()), p.nameOf(n))
			}
		}

		for _, n := range t.needs {
			if isLater[n.task] && !isIgnored[n.task] && !n.isOrder {
				t.laterNeeds = append(t.laterNeeds, n)
			}
		}
		for _, in := range t.inputs {
			if isLater[in.maker] && !isIgnored[in.maker] {
				t.laterInputs = append(t.laterInputs, in)
			}
		}
		t.needs = slices.DeleteFunc(t.needs, func(n need) bool { return isLater[n.task] })
		t.inputs = slices.DeleteFunc(t.inputs, func(in input) bool { return isLater[in.maker] })
	}
}

// reaches follows the needs through the allowed tasks.
func (t *task) reaches(goal *task, isAllowed func(*task) bool, seen map[*task]bool) bool {
	if seen[t] || !isAllowed(t) {
		return false
	}
	seen[t] = true
	return t == goal || slices.ContainsFunc(t.needs, func(n need) bool { return n.reaches(goal, isAllowed, seen) })
}

// inOrder puts each task after those that it needs.
func inOrder(tasks []*task) (ordered []*task) {
	seen := map[*task]bool{}
	var visit func(*task)
	visit = func(t *task) {
		if seen[t] {
			return
		}
		seen[t] = true
		for _, n := range t.needs {
			visit(n.task)
		}
		ordered = append(ordered, t)
	}

	for _, t := range tasks {
		visit(t)
	}
	return ordered
}
