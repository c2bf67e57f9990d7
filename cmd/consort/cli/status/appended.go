package status

import (
	"context"
	"slices"

	"consort/cmd/consort/cli/history"
	"consort/shared/script"
)

// Many codes append to a history file, and never read it. The old lines of such a file concern only the file itself and
// its readers, and not the other outputs of the run.

// onlyAppends reports whether a run has added to its command's earlier output without reading it. Only access times
// show that, because a watcher cannot tell whether a writer also reads.
func (p *Project) onlyAppends(s *history.Step, in history.Input) bool {
	if !in.IsUpdated || in.Access == script.Read || !slices.Equal(in.Writers, []string{s.Key()}) {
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

func (p *Project) judgeAppended(ctx context.Context, t *task, in input) {
	source := p.changedSourceOf(ctx, p.origin(t.done, in.path, in.Input), in.path)
	if source == "" {
		return
	}
	path := p.withoutLinks(in.path)
	t.withOldLines = append(t.withOldLines, path)
	if exists(path) {
		p.stale[path] = p.oldDataReason(in.path, source)
		p.staleSources[source] = true
	}
}

// inheritOldLines doubts the reader of a file with old lines. Once the file is gone, new runs correct the reader.
func (p *Project) inheritOldLines(t *task, in input) {
	if in.maker == nil || !slices.Contains(in.maker.withOldLines, p.withoutLinks(in.path)) {
		return
	}
	if exists(in.path) {
		t.find(t.doubt(), "needs "+p.shown(in.path))
	} else {
		t.outdate(t.doubt(), "needs "+p.shown(in.path))
	}
}

// oldLinesApart returns the outputs that need a line of their own, because the other outputs of a task are correct.
func (p *Project) oldLinesApart(t *task) []string {
	if !t.state.IsSettled() && !t.isIntact {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(t.withOldLines), func(path string) bool { return p.stale[path] == "" })
}
