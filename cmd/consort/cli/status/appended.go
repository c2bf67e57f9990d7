package status

import (
	"cmp"
	"context"
	"slices"

	"consort/cmd/consort/cli/history"
	"consort/shared/script"
)

// Many codes append to a history file, and never read it. The old lines of such a file concern only the file itself and
// its readers, and not the other outputs of the run.

// onlyAppends reports whether a run has added to an earlier output without reading it. Only access times
// show that, because a watcher cannot tell whether a writer also reads.
func (p *Project) onlyAppends(s *history.Step, in history.Input) bool {
	if !in.IsUpdated || in.Access == script.Read {
		return false
	}
	inputs := p.record.LoadInputs(s)
	return !inputs.IsBlind() && !inputs.OnlyNode
}

// changedSourceOf is changedSource for one output, which can also have the lines of earlier runs.
func (p *Project) changedSourceOf(ctx context.Context, s *history.Step, output string) string {
	for p.byStep[s] != nil {
		if changed := p.changedSource(ctx, s); changed != "" {
			return changed
		}
		if p.byStep[s].trusts(output) {
			break
		}
		s = p.continuedRun(s, output)
	}
	return ""
}

// continuedRun returns the run to whose output s has only appended, or nil.
func (p *Project) continuedRun(s *history.Step, output string) *history.Step {
	if p.continued[s] == nil {
		p.continued[s] = map[string]*history.Step{}
		for path, in := range p.inputsOf(s) {
			if p.onlyAppends(s, in) {
				p.continued[s][p.withoutLinks(path)] = p.origin(s, path, in)
			}
		}
	}
	if len(p.continued[s]) == 0 { // saves resolving the links
		return nil
	}
	return p.continued[s][p.withoutLinks(output)]
}

// judgeAppended looks at the lines that a task's own command, or a later one, has left in an earlier round. The lines of
// the steps before it follow their tasks, see inheritLines.
func (p *Project) judgeAppended(ctx context.Context, t *task, in input) {
	if in.maker != nil && !t.hasRepeated(in) || t.trusts(in.path) {
		return
	}
	path := p.withoutLinks(in.path)
	source := p.changedSourceOf(ctx, p.origin(t.done, in.path, in.Input), in.path)
	if source == "" || !p.hasLinesOf(t.done, path) {
		return
	}

	t.noteOldLines(path, p.oldDataReason(in.path, source))
	if exists(path) {
		p.stale[path] = t.withOldLines[path]
		p.staleSources[source] = true
	}
}

// hasLinesOf is false if a file was begun again after a run.
func (p *Project) hasLinesOf(run *history.Step, path string) bool {
	s := p.makerOf(path)
	for s != run && p.byStep[s] != nil {
		s = p.continuedRun(s, path)
	}
	return s == run
}

// droppedHints is for the commands whose lines a rebuilt table lacks, although a later step has already read that table.
func (p *Project) droppedHints() (hints []string) {
	for _, t := range p.tasks {
		needsIt := func(reader *task) bool {
			isTask := func(n need) bool { return n.task == t && n.isDoubt && !n.isUsedUp }
			return slices.ContainsFunc(reader.needs, isTask) && reader.done.Started.After(t.done.Started)
		}
		if len(t.files) == 0 && t.mustRun && p.isUndone(t) && slices.ContainsFunc(p.tasks, needsIt) {
			hints = append(hints, "If you have left out "+title(t.done)+" on purpose, run: consort status --forget "+t.done.ID)
		}
	}
	return hints
}

func (t *task) noteOldLines(path, reason string) {
	if t.withOldLines == nil {
		t.withOldLines = map[string]string{}
	}
	t.withOldLines[path] = cmp.Or(t.withOldLines[path], reason)
}

// inheritLines passes the state of a task to the file to which t has appended, and not to t's other outputs.
func (p *Project) inheritLines(t *task, n need, willChange bool) {
	path := p.withoutLinks(n.path)
	switch {
	case n.withOldLines[path] != "":
		t.noteOldLines(path, n.withOldLines[path])
	case !n.state.IsSettled():
		t.noteOldLines(path, "it has lines from "+title(n.last()))
	}

	if willChange {
		t.repeat("")
		t.obstacle = cmp.Or(t.obstacle, n.obstacle)
	}
}

// inheritOldLines doubts the reader of a file with old lines. Once the file is gone, new runs correct the reader.
func (p *Project) inheritOldLines(t *task, n need) {
	if n.withOldLines[p.withoutLinks(n.path)] == "" {
		return
	}
	if exists(n.path) {
		t.find(t.doubt(), "needs "+p.shown(n.path))
	} else {
		t.outdate(t.doubt(), "needs "+p.shown(n.path))
	}
}

// oldLinesApart returns the outputs that need a line of their own, because the other outputs of a task are correct.
func (t *task) oldLinesApart() []string {
	if !t.state.IsSettled() && !t.isIntact {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(t.files), func(path string) bool { return t.withOldLines[path] == "" || !exists(path) })
}
