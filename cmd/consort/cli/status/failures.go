package status

import (
	"fmt"
	"slices"

	"consort/cmd/consort/cli/history"
)

// A command that has failed may fail again, and the user may have given it up.

func (t *task) mayFailAgain() bool {
	return t.mustRun && (t.state == Failed || t.last().HasFailed)
}

// isCorrected reports whether a command has never succeeded, and its script or program has since succeeded with other
// arguments. The command was probably mistyped, and repeating it could overwrite the later result.
func (p *Project) isCorrected(t *task) bool {
	if t.done == nil || t.done.Sweep != "" || t.firstFailure() != t.steps[0] {
		return false
	}
	return slices.ContainsFunc(p.tasks, func(later *task) bool {
		s := later.done
		hasSucceeded := s != nil && !s.HasFailed && s.Started.After(t.last().Started)
		return hasSucceeded && (isSameScript(later, t) || s.IsMake() && t.done.IsMake())
	})
}

// failuresLast moves the failed tasks, and those that need them, behind the others. So they hold up no other command.
func failuresLast(ordered []*task) []*task {
	var first, last []*task
	isLast := map[*task]bool{}
	for _, t := range ordered {
		isLast[t] = t.mayFailAgain() || slices.ContainsFunc(t.needs, func(n need) bool { return isLast[n.task] })
		if isLast[t] {
			last = append(last, t)
		} else {
			first = append(first, t)
		}
	}
	return append(first, last...)
}

// failureHints has a hint for each command that still fails although the user has turned to another one.
func (p *Project) failureHints() (hints []string) {
	for _, t := range p.tasks {
		since := t.firstFailure()
		needsIt := func(other *task) bool {
			return slices.ContainsFunc(other.needs, func(n need) bool { return n.task == t && !n.isDoubt && !n.isOrder })
		}
		if since == nil || !t.mustRun || t.last().IsMake() && slices.ContainsFunc(p.tasks, needsIt) {
			continue
		}
		isLater := func(other *task) bool { return other != t && other.last().Started.After(since.Started) }
		if slices.ContainsFunc(p.tasks, isLater) {
			hints = append(hints, fmt.Sprintf("%s has failed. If you no longer need that command, run: consort status --forget %s",
				title(t.last()), t.last().ID))
		}
	}
	return hints
}

// firstFailure returns the oldest of the failed runs since the last success, or nil.
func (t *task) firstFailure() (first *history.Step) {
	for _, s := range slices.Backward(t.steps) {
		if !s.HasFailed {
			break
		}
		first = s
	}
	return first
}
