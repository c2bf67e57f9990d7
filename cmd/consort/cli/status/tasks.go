package status

import (
	"maps"
	"slices"

	"consort/cmd/consort/cli/history"
)

// task is one command with all its runs.
type task struct {
	rank    int             // by the time of the first run
	steps   []*history.Step // the oldest first
	done    *history.Step   // the last run whose files have arrived; may be nil
	pending []*history.Step // not delivered, or failed without files

	files      []string // whose present bytes come from its runs, also deleted ones
	needs      []need
	isListed   bool
	isUndone   bool // it has updated a file that another job has written anew
	isWithheld bool // its version of a file was not delivered

	due
}

// need says that a task comes after another one.
type need struct {
	*task
	path      string // the file between them, or
	reference string // JOB or sweep:NAME
	isCertain bool   // the file was read
	isUsedUp  bool   // the file was rewritten, so the other task must write it again
	isOrder   bool   // both tasks write the file, and neither reads it
}

func (t *task) last() *history.Step { return t.steps[len(t.steps)-1] }

// uses reports whether a task is another one, or comes after it. Both can be nil.
func (t *task) uses(other *task) bool {
	isSeen := map[*task]bool{nil: true}
	for queue := []*task{t}; len(queue) > 0; queue = queue[1:] {
		next := queue[0]
		if isSeen[next] {
			continue
		}
		if next == other {
			return true
		}
		isSeen[next] = true
		for _, n := range next.needs {
			isGuess := n.isOrder || !n.isCertain && n.rank > next.rank
			if !isGuess {
				queue = append(queue, n.task)
			}
		}
	}
	return false
}

func (t *task) usesAny(others []*task) bool { return slices.ContainsFunc(others, t.uses) }

func (p *Project) isSameCommand(a, b *history.Step) bool {
	return a != nil && p.byStep[a] == p.byStep[b]
}

func (p *Project) isLastRun(s *history.Step) bool { return p.byStep[s] != nil && p.byStep[s].done == s }

// collectTasks groups the steps of all projects, and returns the tasks by rank.
func (p *Project) collectTasks() (tasks []*task) {
	byKey := map[string]*task{}
	for _, s := range p.record.Steps() {
		if s.Kind == history.Run && history.IsWithin(s.Dir, p.top) {
			p.latestRun = s
		}
		if s.IsForgotten {
			continue
		}
		key := s.Key()
		if byKey[key] == nil {
			byKey[key] = new(task)
			tasks = append(tasks, byKey[key])
		}

		t := byKey[key]
		p.steps = append(p.steps, s)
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
	}
	return tasks
}

// listedAmong returns the tasks that have something to show in the project, and those that they need.
func (p *Project) listedAmong(tasks []*task) []*task {
	for _, t := range tasks {
		if p.examine(t) {
			p.list(t)
		}
	}
	tasks = slices.DeleteFunc(tasks, func(t *task) bool { return !t.isListed })
	p.orderWriters(tasks)
	return tasks
}

// examine fills in a task of the project, and reports whether it has a line.
func (p *Project) examine(t *task) bool {
	isInside := func(path string) bool { return history.IsWithin(path, p.top) }
	if !isInside(t.last().Dir) {
		hasOutputInside := func(s *history.Step) bool { return slices.ContainsFunc(slices.Collect(maps.Keys(s.Outputs)), isInside) }
		return slices.ContainsFunc(t.steps, hasOutputInside) && slices.ContainsFunc(p.filesOf(t), isInside)
	}

	files := p.filesOf(t)
	s := t.last()
	hasFailedWithoutFiles := s.IsDelivered && s != t.done && files == nil
	if hasFailedWithoutFiles && (s == p.latestRun || len(s.Rows) > 0) { // the others were mistakes, which the user has left behind
		t.pending = append(t.pending, s)
	}
	t.isUndone = p.isUndone(t)
	t.isWithheld = t.done != nil && p.withheldFrom(t.done) != nil
	return files != nil || t.pending != nil || t.isUndone || t.isWithheld || t.done != nil && t.done.AtSite != ""
}

// filesOf sets and returns task.files. A deleted file that the command no longer writes is not among them.
func (p *Project) filesOf(t *task) []string {
	if t.files != nil {
		return t.files
	}
	for _, s := range t.steps {
		for path := range s.Outputs {
			f := p.fileAt(path)
			isGone := f.isMissing && (f.isRemoved || !f.isRemade() || p.isLeftover(f))
			if f.made.Step == s && !isGone {
				t.files = append(t.files, path)
			}
		}
	}
	slices.Sort(t.files)
	return t.files
}

// isUndone reports whether a task has updated a file that no longer has that update.
func (p *Project) isUndone(t *task) bool {
	if t.done == nil || t.done.Kind != history.Run {
		return false
	}
	for path, out := range t.done.Outputs {
		writer := p.byStep[p.fileAt(path).made.Step]
		if writer == t || out.SHA256 == "" {
			continue
		}
		in, isInput := p.inputAt(t.done, path)
		isOverwrittenByEarlierStep := writer != nil && writer.rank < t.rank
		isUpdate := isInput && (in.isCertain() || isOverwrittenByEarlierStep)
		if isUpdate && !p.hasContent(path, out.Content) && !p.hasContinued(path, out.SHA256, t.done) {
			return true
		}
	}
	return false
}

// list adds a task to the report, and the tasks that it needs, also from other directories.
func (p *Project) list(t *task) {
	if t.isListed {
		return
	}
	t.isListed = true
	for _, s := range p.runsWithFiles(t) {
		for _, in := range p.inputsOf(s) {
			if writer := p.writerBefore(s, in); writer != nil && writer != t {
				t.needs = append(t.needs, need{task: writer, path: in.path, isCertain: in.isCertain(), isUsedUp: in.isRewritten})
			}
		}
	}
	if t.done != nil {
		for _, name := range slices.Sorted(maps.Keys(t.done.References)) {
			if source, _ := p.referenced(t.done, name); source != nil {
				t.needs = append(t.needs, need{task: source, reference: name, isCertain: true})
			}
		}
	}
	for _, n := range t.needs {
		p.list(n.task)
	}
}

// runsWithFiles returns the last run of a task, and the earlier runs whose files are still here.
func (p *Project) runsWithFiles(t *task) []*history.Step {
	isWanted := map[*history.Step]bool{t.done: true}
	for _, path := range p.filesOf(t) {
		isWanted[p.fileAt(path).made.Step] = true
	}
	return slices.DeleteFunc(slices.Clone(t.steps), func(s *history.Step) bool { return !isWanted[s] })
}

// writerBefore returns the task that must have written an input before a job runs, or nil. Of the tasks that rewrite one
// file, each comes after the one that has first run before it.
func (p *Project) writerBefore(s *history.Step, in input) *task {
	if !in.isRewritten {
		return p.byStep[p.fileAt(in.path).made.Step]
	}
	rank := p.byStep[s].rank
	for {
		origin := p.record.Origin(s, in.path, in.Input)
		writer := p.byStep[origin.Step]
		if writer == nil || origin.Path != in.path || !origin.Step.Started.Before(s.Started) {
			return nil
		}
		earlier, isInput := p.inputAt(origin.Step, in.path)
		if writer.rank < rank || !isInput && writer.rank != rank {
			return writer
		}
		if !isInput {
			return nil
		}
		s = origin.Step
		in.Input = earlier.Input
	}
}

// orderWriters makes the last writer of an input come after the other tasks that would overwrite that file.
func (p *Project) orderWriters(tasks []*task) {
	writers := map[string]*task{}
	for _, t := range tasks {
		for _, n := range t.needs {
			if n.path != "" && !n.isUsedUp && n.last().Kind == history.Run {
				writers[n.path] = n.task
			}
		}
	}
	for _, t := range tasks {
		if t.done == nil {
			continue
		}
		for _, path := range slices.Sorted(maps.Keys(t.done.Outputs)) {
			writer := writers[path]
			switch {
			case writer == nil || writer == t || t.done.Outputs[path].SHA256 == "":
			case t.isUndone && writer.rank < t.rank:
				addToReaders(tasks, need{task: t, path: path})
			default:
				writer.needs = append(writer.needs, need{task: t, path: path, isOrder: true})
			}
		}
	}
}

// addToReaders makes the readers of a file wait for an update of it.
func addToReaders(tasks []*task, update need) {
	isRead := func(n need) bool { return n.path == update.path && !n.isUsedUp && !n.isOrder }
	for _, t := range tasks {
		if t != update.task && t.rank > update.rank && slices.ContainsFunc(t.needs, isRead) {
			t.needs = append(t.needs, update)
		}
	}
}

// inOrder puts each task after those that it needs. A file that it only may have read does not put it after a later step.
func inOrder(tasks []*task) (ordered []*task) {
	isSeen := map[*task]bool{}
	var visit func(*task)
	visit = func(t *task) {
		if isSeen[t] {
			return
		}
		isSeen[t] = true
		for _, n := range t.needs {
			isInCycle := n.rank > t.rank && n.uses(t)
			if !isInCycle && (n.isCertain || n.isOrder || n.rank < t.rank) {
				visit(n.task)
			}
		}
		ordered = append(ordered, t)
	}

	for _, t := range tasks {
		visit(t)
	}
	return ordered
}
