package status

import (
	"context"
	"slices"

	"consort/cmd/consort/cli/history"
)

// People delete outputs on purpose. So a report for them is about the files that exist, and only a check asks for the
// deleted ones.

// OverlookDeleted lets all deleted outputs count as intermediate files. Call it before Report.
func (p *Project) OverlookDeleted() { p.isOverlooking = true }

// findOverlooked still asks for a file with outdated lines, because the user was told to delete it before a new run.
func (p *Project) findOverlooked(ctx context.Context) {
	if !p.isOverlooking {
		return
	}
	for _, t := range p.tasks {
		deleted := slices.DeleteFunc(p.deletedOutputs(t), func(path string) bool {
			return p.inputsOf(t.done)[path].IsUpdated && p.changedSourceOf(ctx, t.done, path) != ""
		})
		for _, path := range deleted {
			p.isIntermediate[path] = true
		}
		if deleted != nil && !p.isGivenUp(t) {
			p.overlooked = append(p.overlooked, deleted...)
		}
	}
}

// isGivenUp reports whether the user has deleted a file that a task's command names, such as a model's parameters. Its
// deleted outputs are no intermediate files then.
func (p *Project) isGivenUp(t *task) bool {
	if t.done == nil || t.done.Kind != history.Run || t.done.Sweep != "" {
		return false
	}
	files := p.record.LoadInputs(t.done).Files
	for path := range t.done.Named() {
		_, isRewritten := t.done.Outputs[path]
		if in, isInput := files[path]; isInput && in.Job == "" && !isRewritten && !exists(path) {
			return true
		}
	}
	return false
}

// dropAbandoned removes the tasks of which nothing is left, and which no remaining task needs. The leftovers of
// earlier runs are still listed.
func (p *Project) dropAbandoned() {
	isNeeded := map[*task]bool{}
	for _, t := range slices.Backward(p.tasks) {
		if !isNeeded[t] && p.isCleared(t) {
			t.hasOnlyLeftovers = slices.ContainsFunc(t.leftover, exists)
			t.files = nil
			t.needs = nil
			continue
		}
		isNeeded[t] = true
		for _, n := range t.needs {
			isNeeded[n.task] = true
		}
	}
	p.tasks = slices.DeleteFunc(p.tasks, func(t *task) bool { return !isNeeded[t] && !t.hasOnlyLeftovers })
}

// isCleared reports whether all outputs of a task are deleted, and the report need not ask for them.
func (p *Project) isCleared(t *task) bool {
	isLatest := t.done != nil && t.done == t.last() && t.done.Kind == history.Run && t.done.AtSite == ""
	if !isLatest || len(t.files) == 0 || slices.ContainsFunc(t.files, exists) {
		return false
	}
	isWanted := func(path string) bool { return !t.isIgnored(path) && !(p.isOverlooking && p.isIntermediate[path]) }
	return !slices.ContainsFunc(t.files, isWanted)
}

// deletedOutputs returns the outputs whose absence asks for a run.
func (p *Project) deletedOutputs(t *task) []string {
	if t.done == nil || t.done.Kind != history.Run {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(t.files), func(path string) bool { return p.isIntermediate[path] || exists(path) })
}

// deletionHints says how to do without the deleted outputs.
func (p *Project) deletionHints(shell Shell) []string {
	if p.isOverlooking && p.overlooked == nil {
		return nil
	}
	if p.isOverlooking {
		return []string{"Deleted outputs are not listed: " + p.some(p.overlooked) + `. To make them again, use the ` +
			`commands of "consort status --check". To dismiss a file or a directory, add --ignore PATH.`}
	}
	for _, t := range p.tasks {
		deleted := p.deletedOutputs(t)
		if len(deleted) > 1 && len(deleted) == len(t.files) && t.state != Failed {
			return []string{"All outputs of " + title(t.done) + " are deleted. If you no longer need that command, run: " +
				"consort status --forget " + shell.quote(p.shown(deleted[0]))}
		}
		if t.isIntact && len(deleted) > 0 {
			return []string{"If you no longer need a missing output, dismiss that file or its directory, as in: " +
				"consort status --ignore " + shell.quote(p.shown(deleted[0]))}
		}
	}
	return nil
}
