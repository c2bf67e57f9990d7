package status

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"consort/cmd/consort/cli/history"
)

// A task is up to date only if no source has changed for any run that has made what the task has read. The last run of
// a command passes its state on through the needs. This file follows the earlier runs, whose files live on as caches,
// object files and checkpoints. Repeating the command would use such a file again, so the user has to decide:
// remove the file, or accept the edit.

// changedSource returns a changed file that a run has read, directly or through other runs, or "".
func (p *Project) changedSource(ctx context.Context, s *history.Step) string {
	if path, isKnown := p.changed[s]; isKnown || p.byStep[s] == nil {
		return path
	}
	p.changed[s] = ""

	files := p.inputsOf(s)
	for _, path := range slices.Sorted(maps.Keys(files)) {
		if p.onlyAppends(s, files[path]) || p.isTrusted(s, path, files[path]) {
			continue
		}
		changed := p.changedBehind(ctx, s, path, files[path])
		if changed == "" && p.hasChanged(ctx, s, path, files[path]) {
			changed = path
		}
		if changed != "" {
			p.changed[s] = changed
			break
		}
	}
	return p.changed[s]
}

// hasChanged compares an input of a run, unless the command writes that file itself or a job has used the file up.
func (p *Project) hasChanged(ctx context.Context, s *history.Step, path string, in history.Input) bool {
	_, isRewritten := s.Outputs[p.withoutLinks(path)]
	made, isProduct := p.record.At(p.withoutLinks(path))
	isRemoved := isProduct && made.SHA256 == ""
	if isRewritten || isRemoved || p.byStep[made.Step] == p.byStep[s] || path == p.parametersOf(s) {
		return false
	}
	return p.compare(ctx, path, in) != history.Same
}

func (p *Project) judgeLineage(ctx context.Context, t *task) {
	for _, in := range t.inputs {
		isOfEarlierRun := in.maker == nil || slices.Contains(in.maker.leftover, p.withoutLinks(in.path))
		if !isOfEarlierRun || in.Writers == nil || p.compare(ctx, in.path, in.Input) != history.Same {
			continue
		}
		origin := p.origin(t.done, in.path, in.Input)
		if p.changedSource(ctx, origin) != "" && p.isOtherModel(ctx, t.done, in.path, origin) {
			t.ofOtherModel = append(t.ofOtherModel, in.path)
		} else {
			p.judgeKept(ctx, t, in.path, origin)
		}
	}

	for _, in := range t.usedUp {
		if p.onlyAppends(t.done, in.Input) {
			p.judgeAppended(ctx, t, in)
			continue
		}
		if in.maker != nil && in.maker.hasWritten(p.withoutLinks(in.path)) {
			continue
		}
		isStale := p.judgeKept(ctx, t, in.path, p.origin(t.done, in.path, in.Input))
		if isStale && len(in.Writers) > 1 { // each command would repeat its update
			t.mustRun = true
			t.obstacle = p.shown(in.path) + " must be deleted first"
		}
	}

	if len(t.done.Outputs) == 0 && !t.done.IsMake() { // the run had nothing to do, so the earlier files are still its results
		for _, path := range t.leftover {
			if exists(path) {
				p.judgeKept(ctx, t, path, p.makerOf(path))
			}
		}
	}
}

// isTrusted reports whether the user has said that a command's own earlier output stays valid, as a cache can.
func (p *Project) isTrusted(s *history.Step, path string, in history.Input) bool {
	return slices.Contains(in.Writers, s.Key()) && p.byStep[s].trusts(path)
}

func (t *task) hasWritten(path string) bool {
	return t.done != nil && t.done.Outputs[path].SHA256 != ""
}

// judgeKept looks at a file that a task has taken from an earlier run, and reports whether the user must delete it.
func (p *Project) judgeKept(ctx context.Context, t *task, path string, origin *history.Step) bool {
	if isEmpty(path) || t.trusts(path) {
		return false
	}
	source := p.changedSourceOf(ctx, origin, path)
	if source == "" {
		return false
	}
	reason := p.oldDataReason(path, source)
	if !exists(path) {
		t.outdate(t.doubt(), reason)
		return false
	}

	t.find(t.doubt(), reason)
	p.stale[p.withoutLinks(path)] = reason
	p.staleSources[source] = true
	if !t.isBlind() {
		t.obstacle = "a new run would use " + p.shown(path) + " again"
		p.isExplained[t.obstacle] = true // by warnOfStaleFiles
	}
	return true
}

func (p *Project) oldDataReason(path, source string) string {
	if source == path {
		return p.shown(path) + " has data from an outdated version of itself"
	}
	return fmt.Sprintf("%s has data from before %s changed", p.shown(path), p.shown(source))
}

func (p *Project) warnOfStaleFiles() {
	if len(p.stale) > 0 {
		p.notef("These files have data from before an edit of %s, and a new run may use them again: %s. If the edit "+
			`does not affect them, run "consort status --accept FILE" for the edited file. If no edit ever does, use `+
			"--ignore for these files. Otherwise move them away, and check the status again.",
			p.some(slices.Sorted(maps.Keys(p.staleSources))), p.some(slices.Sorted(maps.Keys(p.stale))))
	}
}

// judgeOtherMaker looks for an input that now comes from another command, which is a second variant.
func (p *Project) judgeOtherMaker(t *task) {
	for _, in := range t.inputs {
		if in.maker == nil || in.Writers == nil {
			continue
		}
		before := p.byStep[p.record.Origin(t.done, in.path, in.Input)]
		if before == nil || title(before.last()) == title(in.maker.last()) || t.files == nil {
			continue
		}
		if in.maker.done != nil && in.maker.done.HasFailed { // the user will repeat one of the two commands
			continue
		}
		if before.last().IsMake() && in.maker.last().IsMake() { // "make model" and "make" follow the same rule
			continue
		}
		if !p.hasSuccessor(t, in.maker) { // a correction, which the row and the command cover
			continue
		}

		p.notef("%s was produced from %s, but its input %s now comes from %s. To keep the earlier result, run "+
			`"consort status --forget %s".`,
			p.some(t.files), title(before.last()), p.shown(in.path), title(in.maker.last()), t.done.ID)
		t.block(p.shown(in.path) + " no longer comes from " + title(before.last()))
		p.isExplained[t.obstacle] = true
		return
	}
}

// hasSuccessor reports whether the user has given the script of t other arguments for the files of a new maker.
func (p *Project) hasSuccessor(t, maker *task) bool {
	return slices.ContainsFunc(p.tasks, func(other *task) bool {
		isNewer := other != t && other.rank > maker.rank
		return isNewer && isSameScript(other, t) && slices.ContainsFunc(other.needs, func(n need) bool { return n.task == maker })
	})
}
