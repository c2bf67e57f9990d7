package status

import (
	"context"
	"fmt"
	"path/filepath"

	"consort/cmd/consort/cli/history"
)

// People compute a second model by editing the parameter file, which also has the name of the output. The first model's
// files are then still right. Consort can only guess that, so their readers get a hint.

// changedBehind returns a changed source of one input of a run, or "". The parameters of another model do not count.
func (p *Project) changedBehind(ctx context.Context, reader *history.Step, path string, in history.Input) string {
	origin := p.origin(reader, path, in)
	source := p.changedSourceOf(ctx, origin, path)
	if source != "" && p.isOtherModel(ctx, reader, path, origin) {
		return ""
	}
	return source
}

// isOtherModel reports whether the run that has left an input over differs from its command's next run only by such an
// edit.
func (p *Project) isOtherModel(ctx context.Context, reader *history.Step, input string, earlier *history.Step) bool {
	t := p.byStep[earlier]
	if t == nil || t == p.byStep[reader] || earlier.IsMake() || !p.isLeftover(earlier, p.withoutLinks(input)) {
		return false
	}
	next := t.successAfter(earlier)
	if next == nil || !hasNewOutputLike(next, earlier, input) {
		return false
	}
	for path := range p.inputsOf(reader) {
		isReplaced := earlier.Outputs[path].SHA256 != "" && p.byStep[p.makerOf(path)] == t && p.makerOf(path) != earlier
		if isReplaced { // the reader mixes two models
			return false
		}
	}

	parameters := p.parametersBetween(earlier, next)
	for path, old := range p.inputsOf(earlier) {
		if path == parameters {
			continue
		}
		if p.hasChanged(ctx, earlier, path, old) || p.changedBehind(ctx, earlier, path, old) != "" {
			return false
		}
	}
	return true
}

// parametersBetween returns the user's data file in which two runs differ, or "". Of two such files, one can be data
// that both models share, so neither counts.
func (p *Project) parametersBetween(earlier, next *history.Step) (found string) {
	now := p.inputsOf(next)
	for path, old := range p.inputsOf(earlier) {
		if !old.IsReadData() || old.Job != "" || !now[path].IsReadData() || now[path].SHA256 == old.SHA256 {
			continue
		}
		if found != "" {
			return ""
		}
		found = path
	}
	return found
}

// parametersOf is for "./model >a.dat", an edit, and "./model >b.dat". It returns the edited file for the first run, or "".
func (p *Project) parametersOf(s *history.Step) string {
	if s.Stdout == "" {
		return ""
	}
	if path, isKnown := p.parameters[s]; isKnown {
		return path
	}

	p.parameters[s] = ""
	for _, next := range p.steps {
		isLater := next.Started.After(s.Started) && next.IsDelivered && !next.HasFailed && p.byStep[next] != nil
		if !isLater || next.Stdout == "" || next.Stdout == s.Stdout || !next.RepeatsWithOtherStdout(s) {
			continue
		}
		p.parameters[s] = p.parametersBetween(s, next)
		if p.parameters[s] != "" {
			break
		}
	}
	return p.parameters[s]
}

// successAfter returns the first later run of a task that has completed, or nil.
func (t *task) successAfter(earlier *history.Step) *history.Step {
	for _, s := range t.steps {
		if s.IsDelivered && !s.HasFailed && s.Started.After(earlier.Started) {
			return s
		}
	}
	return nil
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
