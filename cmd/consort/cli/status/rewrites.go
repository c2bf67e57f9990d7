package status

import (
	"slices"
	"strings"

	"consort/cmd/consort/cli/history"
	"consort/shared/script"
)

// This file is about steps that update a file in place. A site cannot always tell that from overwriting the file.

// writersBefore returns the tasks that have prepared a file for t, in order. Runs of one script are trials, which
// prepare nothing, unless the update is certain. That includes a run through another command, such as "make test".
func (p *Project) writersBefore(t *task, in history.Input) (writers []*task) {
	hasOtherScript := false
	for _, key := range in.Writers {
		writer := p.byKey[key]
		if writer == t {
			break
		}
		if writer == nil || writer.last().Kind != history.Run {
			continue
		}
		if in.Access != script.Read && writer.lacksScript() { // it was probably renamed
			continue
		}
		writers = append(writers, writer)
		isTrial := isSameScript(writer, t) || p.callsScriptOf(t, writer) || p.callsScriptOf(writer, t)
		hasOtherScript = hasOtherScript || !isTrial
	}
	if !hasOtherScript && !in.IsUpdated {
		return nil
	}
	return writers
}

func (t *task) lacksScript() bool { return t.last().Main != "" && !exists(t.last().Main) }

func isSameScript(a, b *task) bool {
	return a == b || a.last().Main != "" && a.last().Main == b.last().Main
}

// callsScriptOf reports whether a task has certainly read the script or program of another one.
func (p *Project) callsScriptOf(caller, t *task) bool {
	return caller.done != nil && p.inputsOf(caller.done)[t.last().Main].Access == script.Read
}

// addUsedUp adds an input that was rewritten or removed.
func (p *Project) addUsedUp(t *task, in input) {
	if writers := p.writersBefore(t, in.Input); writers != nil {
		in.maker = writers[len(writers)-1]
		t.needs = append(t.needs, need{
			task: in.maker, path: in.path, isUsedUp: true, isDoubt: in.Access != script.Read,
			isAppend: p.onlyAppends(t.done, in.Input),
		})
	}

	isOldOutput := in.maker == nil && in.Job != "" && in.Access != script.Read && !in.IsUpdated
	switch {
	case !isOldOutput:
		t.usedUp = append(t.usedUp, in)
	case t.isBlind():
		t.oldOutputs = append(t.oldOutputs, in)
	}
}

// isUndone reports whether an earlier step has written a file again that t had updated.
func (p *Project) isUndone(t *task) bool {
	if t.done == nil {
		return false
	}
	for path, in := range p.inputsOf(t.done) {
		if in.Writers == nil || t.done.Outputs[p.withoutLinks(path)].SHA256 == "" {
			continue
		}
		made, _ := p.record.At(p.withoutLinks(path))
		if slices.Contains(p.writersBefore(t, in), p.byStep[made.Step]) {
			return true
		}
	}
	return false
}

// orderReaders makes the readers of a file wait for the updates that were undone.
func (p *Project) orderReaders() {
	for _, updater := range p.tasks {
		if !p.isUndone(updater) {
			continue
		}
		for _, t := range p.tasks {
			for _, in := range t.inputs {
				if _, isUpdated := updater.done.Outputs[p.withoutLinks(in.path)]; isUpdated {
					t.needs = append(t.needs, need{task: updater, path: in.path, isDoubt: true})
				}
			}
		}
	}
}

// hasRepeated reports whether a task has received its own output in place of the original.
func (t *task) hasRepeated(in input) bool {
	return in.maker != nil && slices.Contains(in.Writers, t.done.Key())
}

func (p *Project) judgeUsedUp(t *task) {
	for _, in := range t.usedUp {
		if t.hasRepeated(in) { // no command, because it would discard a checkpoint that was continued on purpose
			p.doubtRepeated(t, in)
		}
		if !p.facts.isRetracted(in.path, in.Job, in.Result, in.Content) {
			continue
		}
		reason := "the original " + p.shown(in.path) + " is retracted"
		if in.maker == nil {
			t.block(reason)
		} else {
			t.outdate(Outdated, reason)
		}
	}
}

func (p *Project) doubtRepeated(t *task, in input) {
	reason := p.shown(in.path) + " was rewritten more than once"
	if p.onlyAppends(t.done, in.Input) {
		t.noteOldLines(p.withoutLinks(in.path), reason)
	} else {
		t.find(MaybeOutdated, reason)
	}
}

// warnOfRepeats names a file that has got, or will get, one update twice.
func (p *Project) warnOfRepeats(t *task) {
	var appender *task
	var appended []string
	for _, in := range t.usedUp {
		path := p.withoutLinks(in.path)
		isExplained := p.stale[path] != "" // by warnOfStaleFiles
		if p.onlyAppends(t.done, in.Input) && (isExplained || !p.hasLinesOf(t.done, path)) {
			continue
		}
		isRestored := t.done.Outputs[path].SHA256 == in.SHA256
		if in.maker == nil && (isRestored || p.isEdited[path]) {
			continue
		}
		isDue := t.mustRun && t.obstacle == "" && exists(in.path)
		if in.maker == nil && isDue {
			p.notef("%s rewrites %s, and no step restores the original. A new run starts from the rewritten file, "+
				"and so rewrites it once more.",
				title(t.done), p.shown(in.path))
			return
		}
		if t.hasRepeated(in) {
			p.notef("%s may have updated %s more than once. To rebuild the file, run these steps: %s. If the file "+
				`is correct, run "consort status --forget %s".`,
				title(t.done), p.shown(in.path), p.titles(in.Writers), in.maker.last().ID)
			return
		}
		isFirstUpdate := in.IsUpdated && len(in.Writers) == 1
		if isDue && isFirstUpdate && in.maker.mustRun && !p.hasReadOriginal(in.maker, in.path) {
			appender = in.maker
			appended = append(appended, in.path)
		}
	}

	if appender != nil {
		p.notef("If %s appends to existing files, delete these before you run the commands: %s", title(appender.last()), p.some(appended))
	}
}

// hasReadOriginal reports whether a task has read a file before writing it, so that the file must not be deleted.
func (p *Project) hasReadOriginal(t *task, path string) bool {
	return t.done != nil && p.inputsOf(t.done)[path].Access == script.Read
}

func (p *Project) titles(keys []string) string {
	var titles []string
	for _, key := range keys {
		if t := p.byKey[key]; t != nil {
			titles = append(titles, title(t.last()))
		}
	}
	return strings.Join(titles, "; ")
}
