package status

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"consort/cmd/consort/cli/history"
)

// People compute a second model by editing the parameter file, which also has the name of the output. The first model's
// files are then still right. Consort can only guess that, so their readers get a hint.

// isOtherModel reports whether a leftover input of a task differs from its command's last run only by such an edit.
func (p *Project) isOtherModel(ctx context.Context, reader *task, in input, earlier *history.Step) bool {
	t := p.byStep[earlier]
	if t == nil || t == reader || t.done == earlier || t.done == nil || t.done.HasFailed || t.done.IsMake() {
		return false
	}
	if !hasNewOutputLike(t.done, earlier, in.path) {
		return false
	}
	isMixed := func(other input) bool { return other.maker == t && earlier.Outputs[other.path].SHA256 != "" }
	if slices.ContainsFunc(reader.inputs, isMixed) { // the last run has replaced a part of the first model
		return false
	}

	now := p.inputsOf(t.done)
	for path, old := range p.inputsOf(earlier) {
		isParameter := old.IsReadData() && old.Job == "" && now[path].IsReadData() && now[path].SHA256 != old.SHA256
		if isParameter {
			continue
		}
		if p.hasChanged(ctx, earlier, path, old) || p.changedSourceOf(ctx, p.origin(earlier, path, old), path) != "" {
			return false
		}
	}
	return true
}

// hasNewOutputLike reports whether a run has written a file of the type of path that an earlier run has not.
func hasNewOutputLike(s, earlier *history.Step, path string) bool {
	for other, out := range s.Outputs {
		if out.SHA256 != "" && earlier.Outputs[other].SHA256 == "" && filepath.Ext(other) == filepath.Ext(path) {
			return true
		}
	}
	return false
}

// modelHints is for the readers that have not run since the later model.
func (p *Project) modelHints() (hints []string) {
	for _, t := range p.tasks {
		if t.ofOtherModel == nil || t.mustRun {
			continue
		}
		maker := p.byStep[p.makerOf(t.ofOtherModel[0])]
		if maker != nil && t.done.Started.Before(maker.done.Started) {
			hints = append(hints, fmt.Sprintf("%s has read %s, but the last run of %s has written other files, with other parameters.",
				title(t.done), p.some(t.ofOtherModel), title(maker.done)))
		}
	}
	return hints
}
