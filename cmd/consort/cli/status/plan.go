package status

import (
	"cmp"
	"slices"

	"consort/cmd/consort/cli/history"
	"consort/shared/script"
)

// Rule 5: to update, run the recorded commands in order. Nothing in this file changes a state.

// due says what to do about a task.
type due struct {
	doubted []doubtedFile // its lines that are not settled

	mustRun   bool
	mustForce bool          // a sweep would find no change by itself
	obstacle  string        // why no command helps
	awaited   *history.Step // the run whose files will replace those here
}

type doubtedFile struct {
	path string // "" for a line without files
	verdict
}

func (t *task) willRun() bool { return t.mustRun && t.obstacle == "" }

// plan needs the entries.
func (p *Project) plan() {
	for _, t := range p.tasks {
		t.mustRun = t.doubted != nil && t.last().Kind == history.Run
		t.obstacle = p.obstacleOf(t)
		t.mustForce = p.needsForce(t)
		p.await(t)
		p.needNewData(t)
	}
	p.tasks = inOrder(p.tasks)
	for hasGrown := true; hasGrown; {
		hasGrown = false
		for _, t := range p.tasks {
			for _, n := range t.needs {
				hasGrown = p.follow(t, n) || hasGrown
			}
		}
	}
}

// needNewData puts a task after the makers of the files that rule 3 has found.
func (p *Project) needNewData(t *task) {
	for _, c := range p.ownCauses(t) {
		if c.kind != history.NewData && c.was != unreceived {
			continue
		}
		if maker := p.byStep[p.fileAt(c.path).made.Step]; maker != nil && maker.isListed {
			t.needs = append(t.needs, need{task: maker, path: c.path, isCertain: true})
		}
	}
}

// follow passes the plan along one need. Forwards, a task runs after the one that it needs, and shares its obstacle.
// Backwards, that one runs to restore a deleted or rewritten file. It reports whether the plan has changed.
func (p *Project) follow(t *task, n need) (hasChanged bool) {
	// A reference to a pending run gets its results at the server.
	isAwaited := n.awaited != nil && (n.reference == "" || t.done.Started.Before(n.awaited.Started))
	isMissing := n.path != "" && p.fileAt(n.path).isMissing
	if n.willRun() || isAwaited {
		hasChanged = !t.mustRun && t.awaited == nil
		t.mustRun = t.mustRun || hasChanged
		t.mustForce = t.mustForce || n.reference != ""
	}
	if n.mustRun && n.obstacle != "" && t.obstacle == "" && n.isCertain && !isMissing {
		t.obstacle = n.obstacle
		hasChanged = true
	}

	isUsedUp := n.isUsedUp && p.byStep[p.fileAt(n.path).made.Step] != n.task
	mayBeUsedUp := n.isUsedUp && isMissing && n.last().Main != t.last().Main // runs of one script are rather trials
	isWanted := n.isCertain && (isMissing || isUsedUp) || mayBeUsedUp
	isIdle := !n.mustRun && n.awaited == nil && n.last().Kind != history.Older
	if t.willRun() && isWanted && isIdle {
		n.mustRun = true
		hasChanged = true
	}
	return hasChanged
}

// await decides whether the newest pending run is worth waiting for.
func (p *Project) await(t *task) {
	if len(t.pending) == 0 {
		return
	}
	s := t.pending[len(t.pending)-1]
	switch {
	case t.hasOvertaken(s):
	case p.facts.progressOf(s) == Failed, p.hasOldInputs(t, s):
		t.mustRun = true
	default:
		t.awaited = s
		t.mustRun = false
		t.mustForce = false
	}
}

// hasOldInputs compares what a pending run has read. While it runs, the reads of the previous run stand in.
func (p *Project) hasOldInputs(t *task, s *history.Step) bool {
	var before map[string]history.Input
	if t.done != nil {
		before = p.record.LoadInputs(t.done).Files
	}
	for typed, f := range p.record.LoadInputs(s).Files {
		_, wasInput := before[typed]
		in := input{Input: f, path: p.withoutLinks(typed), typed: typed, doubt: Outdated}
		_, isRewritten := s.Outputs[in.path]
		if !isRewritten && (f.Access == script.Read || wasInput) && !p.changeOf(s, in).isClean() {
			return true
		}
	}
	return false
}

// ownCauses returns what is wrong with the last run of a task itself, and not with the steps before it.
func (p *Project) ownCauses(t *task) []*cause {
	if t.done == nil {
		return nil
	}
	return worstOf(p.judge.job(t.done).own).causes
}

// needsForce reports whether --replace would leave the rows of a sweep alone.
func (p *Project) needsForce(t *task) bool {
	if !t.mustRun || t.done == nil {
		return false
	}
	isUnseen := func(c *cause) bool { return c.kind == retracted || c.kind == history.NewData && c.was != newRow }
	isSpoilt := func(d doubtedFile) bool { return d.root.path == d.path && d.root.kind != history.Absent }
	isReferenceNewer := func(n need) bool { return n.reference != "" && n.done != nil && n.done.Started.After(t.done.Started) }
	return p.record.LoadInputs(t.done).HasVersions || slices.ContainsFunc(p.ownCauses(t), isUnseen) ||
		slices.ContainsFunc(t.doubted, isSpoilt) || slices.ContainsFunc(t.needs, isReferenceNewer)
}

// obstacleOf says why the command of a task would fail or would not help, or returns "".
func (p *Project) obstacleOf(t *task) string {
	s := t.last()
	switch {
	case s.Main != "" && !exists(s.Main) && !p.fileAt(p.withoutLinks(s.Main)).isRemade():
		return p.shown(s.Main) + " is missing"
	case slices.Contains(s.Options, history.Option{Name: "rows", Value: "-"}):
		return "its rows came from standard input"
	case t.done == nil:
		return ""
	}
	if paths := p.repeatedUpdatesOf(t); paths != nil {
		return "it would update these files a second time: " + p.some(paths) + ". Restore them first, or run it yourself"
	}
	if !t.mustRun {
		return ""
	}

	for _, path := range t.files {
		if p.fileAt(path).printers != nil && exists(path) {
			return "it would remove what other commands have printed to " + p.shown(path) + ". Move that file away first"
		}
	}
	named := t.done.Named()
	for _, c := range p.ownCauses(t) {
		if obstacle := p.obstacleIn(t, c, named); obstacle != "" {
			return obstacle
		}
	}
	if oldRows(t.done) != nil || t.done.HasDroppedRows {
		return `the sweep has rows that its last command did not include. Run it with all its values and --again, or ` +
			`start anew after "consort sweep rm ` + s.Sweep + `" and deleting its directory`
	}
	return ""
}

func (p *Project) obstacleIn(t *task, c *cause, named map[string]bool) string {
	if c.path == "" {
		isFollowed := slices.ContainsFunc(t.needs, func(n need) bool { return n.reference != "" })
		if c.kind == retracted && !isFollowed {
			return c.text
		}
		return ""
	}

	in, _ := p.inputAt(t.done, c.path)
	made := p.fileAt(c.path).made
	switch {
	case c.was == withheld:
		return c.text
	case c.kind == retracted:
		isRenewable := c.was != "" && made.Step != nil && (made.Step.Kind == history.Run || made.Job != c.was)
		if !isRenewable && p.hasContent(c.path, in.Content) {
			return c.text
		}
	case c.kind == history.Absent && in.IsOfRow && made.Step == nil:
		return "the sweep has a row for the missing file " + p.shown(c.path) + `. To keep that row, use --ignore for the file`
	case c.kind == history.Lost && named[c.path] && made.Step == nil:
		return "an argument names the missing file " + p.shown(c.path)
	case c.kind == history.Changed && p.isOfOtherVariant(t, c.path, in):
		return p.shown(c.path) + " now comes from " + title(made.Step) + ". To keep the earlier result, accept it; to " +
			"update it, run " + title(p.record.Origin(t.done, c.path, in.Input).Step) + " first"
	case c.kind == history.Changed && in.IsOfOtherRow:
		return "the sweep's last command did not include the row for " + p.shown(c.path)
	}
	return ""
}

// isOfOtherVariant reports whether another command has overwritten an input of a task, for another command of the task's
// program. That is a loop around a code with a fixed name for its output, and no correction.
func (p *Project) isOfOtherVariant(t *task, path string, in input) bool {
	writer := p.byStep[p.fileAt(path).made.Step]
	origin := p.byStep[p.record.Origin(t.done, path, in.Input).Step]
	if writer == nil || origin == nil || writer == origin || writer.uses(origin) || origin.uses(writer) {
		return false
	}
	return slices.ContainsFunc(p.tasks, func(other *task) bool {
		isVariant := other != t && other.done != nil && programOf(other.done) == programOf(t.done)
		if !isVariant || other.rank < min(writer.rank, origin.rank) {
			return false
		}
		its, isInput := p.inputAt(other.done, path)
		return isInput && its.isCertain() && p.hasContent(path, its.Content)
	})
}

// failuresLast moves the failed tasks, and those that need them, behind the others. So they hold up no other command.
func failuresLast(ordered []*task) []*task {
	var first, last []*task
	isLast := map[*task]bool{}
	for _, t := range ordered {
		isLast[t] = t.mustRun && t.last().HasFailed || slices.ContainsFunc(t.needs, func(n need) bool { return isLast[n.task] })
		if isLast[t] {
			last = append(last, t)
		} else {
			first = append(first, t)
		}
	}
	return append(first, last...)
}

// staleFilesOf returns the outdated files that the command of a task would find, and that no earlier command replaces.
func (p *Project) staleFilesOf(t *task) (paths []string) {
	isStale := func(path string) bool { return exists(path) && !p.judge.file(path).isClean() }
	for _, d := range t.doubted {
		wasUsed := func(s *history.Step) bool {
			_, isInput := p.inputAt(s, d.path)
			return isInput && !p.record.LoadInputs(s).IsBlind()
		}
		if d.path != "" && (p.isKept(p.fileAt(d.path)) || slices.ContainsFunc(t.steps, wasUsed)) && isStale(d.path) {
			paths = append(paths, d.path)
		}
	}
	if t.done == nil {
		return paths
	}

	for _, in := range p.inputsOf(t.done) {
		f := p.fileAt(in.path)
		isUnread := in.doubt == Unknown && !in.IsUpdated && cmp.Or(p.originOf(t.done, in).Step, t.done) == t.done
		isCopy := f.made.Step == nil && f.printers == nil && p.hasContent(in.path, in.Content)
		switch {
		case in.isRewritten && !isUnread && isStale(in.path):
			paths = append(paths, in.path)
		case isCopy && exists(in.path) && !p.judge.passedOn(t.done, in).isClean():
			paths = append(paths, in.path)
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// repeatedUpdatesOf returns the files that a task has updated and would update again, because no other task restores them.
// Nothing would doubt the result. A stale file keeps its doubt instead, and has its own warning.
func (p *Project) repeatedUpdatesOf(t *task) (paths []string) {
	isRestored := map[string]bool{}
	for _, n := range t.needs {
		isRestored[n.path] = isRestored[n.path] || n.isUsedUp
	}
	for _, in := range p.inputsOf(t.done) {
		left := t.done.Outputs[in.path]
		if !in.isRewritten || !in.isCertain() || isRestored[in.path] || left.SHA256 == in.SHA256 || !exists(in.path) {
			continue
		}
		hasUpdate := p.hasContent(in.path, left.Content) || p.hasContinued(in.path, left.SHA256, t.done)
		if hasUpdate && !p.isIgnored(in.path, history.Kept) && p.judge.file(in.path).isClean() {
			paths = append(paths, in.path)
		}
	}
	return paths
}
