package status

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"consort/cmd/consort/cli/history"
	"consort/shared/script"
)

// A job whose reads are unknown may have read all that it has received, also its own old outputs and those of later
// steps. After an edit these are always outdated, however often the commands are repeated, and few scripts read them. So
// the task is up to date, and its line names the assumption.

func (t *task) isBlind() bool {
	return t.done != nil && t.done.Inputs != nil && t.done.Inputs.IsBlind()
}

// rankInCycles decides which step of a cycle is the earlier one. Where reads are unknown, a script that runs with new
// arguments receives the outputs of all later steps, so it keeps the place of its first run.
func (p *Project) rankInCycles() map[*task]int {
	tasks := slices.Clone(p.tasks)
	if slices.ContainsFunc(tasks, (*task).isBlind) {
		firstRuns := p.record.FirstRuns()
		first := func(t *task) time.Time { return cmp.Or(firstRuns[t.last().Main], t.steps[0].First) }
		slices.SortStableFunc(tasks, func(a, b *task) int { return first(a).Compare(first(b)) })
	}

	rank := map[*task]int{}
	for i, t := range tasks {
		rank[t] = i
	}
	return rank
}

// judgeUnproven looks at the inputs that put a task after no other one.
func (p *Project) judgeUnproven(ctx context.Context, t *task) {
	for _, in := range t.laterInputs {
		if p.disk.Compare(ctx, in.path, in.Content) != history.Same {
			p.assumeUnread(t, in, "which has changed since")
		}
	}

	for _, in := range slices.Concat(t.laterInputs, t.oldOutputs) {
		if source := p.changedSource(ctx, p.record.Origin(t.done, in.path, in.Input)); source != "" {
			p.assumeUnread(t, in, "from before "+p.shown(source)+" changed")
		}
		if p.facts.isRetracted(in.path, in.Job, in.Result, in.Content) {
			p.assumeUnread(t, in, "which is retracted")
		}
	}

	isOther := func(key string) bool { return p.byKey[key] != nil && p.byKey[key] != t }
	for _, in := range t.oldOutputs {
		if slices.Contains(in.Writers, t.done.Key()) && slices.ContainsFunc(in.Writers, isOther) {
			p.assumeUnread(t, in, "which a later step has written")
		}
	}
}

// assumeUnread notes that a task has received an outdated version of a file.
func (p *Project) assumeUnread(t *task, in input, problem string) {
	if in.Access == script.Read {
		t.find(Unknown, fmt.Sprintf("the job has read the old %s, %s", p.shown(in.path), problem))
		return
	}
	t.assume(fmt.Sprintf("unless it read an old output such as %s, %s", p.shown(in.path), problem))
}

func (v *verdict) assume(assumption string) { v.assumption = cmp.Or(v.assumption, assumption) }

// inheritAssumptions notes that a later step is not up to date, or that an earlier one may not be.
func (p *Project) inheritAssumptions(t *task) {
	for _, n := range t.laterNeeds {
		if !n.state.IsSettled() {
			t.assume("unless it read " + p.nameOf(n))
		}
	}
	for _, n := range t.needs {
		if n.assumption != "" && !n.isOrder {
			t.assume("unless " + p.nameOf(n) + " is out of date")
		}
	}
}
