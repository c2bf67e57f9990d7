package status

import (
	"cmp"
	"context"
	"slices"

	"consort/cmd/consort/cli/history"
)

// A job whose reads are unknown may have read all that it has received, also the outputs of later steps. Nobody knows the
// true order of such steps, so every change counts. The one exception is the job's own old outputs, which every edit
// outdates, however often the command is repeated. The task is up to date then, and its line names that assumption.

func (t *task) isBlind() bool {
	return t.done != nil && t.done.Inputs != nil && t.done.Inputs.IsBlind()
}

// judgeUnproven looks at the inputs that put a task after no other one.
func (p *Project) judgeUnproven(ctx context.Context, t *task) {
	for _, in := range t.laterInputs {
		if p.compare(ctx, in.path, in.Input) != history.Same {
			t.outdate(Unknown, p.shown(in.path)+" has changed")
		}
	}

	for _, in := range slices.Concat(t.oldOutputs, t.laterInputs) {
		isOutdated := p.changedSource(ctx, p.origin(t.done, in.path, in.Input)) != ""
		isRetracted := p.facts.isRetracted(in.path, in.Job, in.Result, in.Content)
		if isOutdated || isRetracted || p.otherWriter(t, in) != nil {
			t.assume("unless the script continues from old outputs, such as " + p.shown(in.path))
		}
	}
}

// otherWriter returns another command that had written one of a task's outputs before, or nil.
func (p *Project) otherWriter(t *task, in input) *task {
	for _, key := range in.Writers {
		if other := p.byKey[key]; other != nil && other != t && t.hasWritten(p.withoutLinks(in.path)) {
			return other
		}
	}
	return nil
}

func (v *verdict) assume(assumption string) { v.assumption = cmp.Or(v.assumption, assumption) }

// inheritFromLater passes on the state of a later step, but not its command.
func (p *Project) inheritFromLater(t *task) {
	for _, n := range t.laterNeeds {
		if !n.state.IsSettled() {
			t.find(Unknown, "may need "+p.nameOf(n))
		}
	}
}

// inheritAssumptions needs the assumptions of the earlier tasks.
func (p *Project) inheritAssumptions(t *task) {
	for _, n := range t.needs {
		if n.assumption != "" && !n.isOrder {
			t.assume("unless " + p.nameOf(n) + " is out of date")
		}
	}
}

// warnOfStages is for one script that writes a file with several commands. These count as trials, but can be stages.
func (p *Project) warnOfStages(t *task) {
	for _, in := range t.oldOutputs {
		if other := p.otherWriter(t, in); other != nil && t.mustRun && exists(in.path) {
			p.notef("If %s continues from the %s that %s has written, run that command first.",
				title(t.done), p.shown(in.path), title(other.last()))
			return
		}
	}
}
