package slurm

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"consort/agent/batch"
	"consort/agent/batch/program"
	"consort/shared/sbatch"
	"consort/shared/setting"
)

// Slurm takes a dependency as satisfied if it has no record of the job. This file covers the two cases in which the agent
// would cause that: a late submit, and the cancel of a waiting task.

// checkForgotten judges the script's own conditions on jobs that Slurm has forgotten since "consort sbatch". It returns
// options that remove the failed alternatives, and a warning if not even the accounting knows a job.
func (s *System) checkForgotten(ctx context.Context, script *batch.JobScript) (options []string, warning string, _ error) {
	text := OwnDependency(script)
	var open, unknown []string
	var failure error
	for _, c := range sbatch.Conditions(text) {
		isKnown, err := s.checkCondition(ctx, c, script)
		if errors.Is(err, batch.ErrBusy) {
			return nil, "", err
		}
		if err != nil {
			failure = err
			continue
		}
		open = append(open, c.String())
		if !isKnown {
			unknown = append(unknown, c.String())
		}
	}

	if unknown != nil {
		warning = "neither Slurm nor its accounting knows how a job has ended, so Slurm ignores the dependency " +
			strings.Join(unknown, ",")
	}
	switch {
	case failure == nil:
		return nil, warning, nil
	case open != nil && strings.Contains(text, "?"):
		return Option("dependency", strings.Join(open, "?")), warning, nil
	}
	return nil, "", program.Reject(failure)
}

// checkCondition returns an error if a condition has failed, and Slurm no longer knows that.
func (s *System) checkCondition(ctx context.Context, c sbatch.Condition, script *batch.JobScript) (isKnown bool, _ error) {
	needsOutcome := []string{setting.AfterOK, setting.AfterNotOK, setting.AfterSameRow}
	if !slices.Contains(needsOutcome, c.Kind) {
		return true, nil
	}
	out, err := s.query(ctx, "squeue", "--noheader", "--states=all", "--jobs="+c.ID, "--format=%i")
	if err != nil && !strings.Contains(err.Error(), "Invalid job id") {
		return false, fmt.Errorf("%w: %w", batch.ErrBusy, err)
	}
	if err == nil && !isBlank(out) {
		return true, nil
	}

	failed, isKnown := s.failedParts(ctx, c.ID)
	never := &batch.DependencyError{Condition: c.String()}
	switch {
	case !isKnown:
		return false, nil
	case c.Kind == setting.AfterNotOK && len(failed) == 0:
		never.Why = "Slurm's job " + c.ID + " has completed"
	case c.Kind == setting.AfterNotOK || len(failed) == 0:
		return true, nil
	case c.Kind == setting.AfterSameRow && script.Tasks != "" && strings.Contains(failed[0], "_"):
		never.Why = "the same task of Slurm's array " + c.ID + " did not complete"
		never.Tasks = commonTasks(failed, script.Tasks)
		if never.Tasks == nil {
			return true, nil
		}
	default:
		never.Why = "Slurm's job " + failed[0] + " did not complete"
	}
	return true, never
}

// commonTasks returns the numbers in a list of tasks that ids of sacct have too, such as 7_2 and 7_[4-9].
func commonTasks(ids []string, list string) (common []string) {
	var parts []string
	for _, id := range ids {
		_, part, _ := strings.Cut(id, "_")
		part, _, _ = strings.Cut(strings.Trim(part, "[]"), "%")
		parts = append(parts, part)
	}
	ofIDs := strings.Join(parts, ",")

	array, _ := sbatch.ParseArray(list, math.MaxInt32) // the Tracker has made the list
	for _, task := range array.Tasks {
		if listHas(ofIDs, task) {
			common = append(common, strconv.Itoa(task))
		}
	}
	return common
}

// failedParts asks the accounting about a job, a task or an array. It returns the ids of those that did not complete.
func (s *System) failedParts(ctx context.Context, id string) (failed []string, isKnown bool) {
	array, _, isTask := strings.Cut(id, "_")
	out, err := s.query(ctx, "sacct", "--jobs="+array, "--allocations", "--parsable2", "--noconvert",
		"--format="+historyFormat)
	if err != nil {
		return nil, false
	}

	for _, e := range parseHistory(out) {
		part, _ := leaderID(e.record.ID)
		if !e.record.Ended || isTask && part != id && !hasTask(part, id) {
			continue
		}
		isKnown = true
		if !e.record.Succeeded() {
			failed = append(failed, part)
		}
	}
	return failed, isKnown
}

// keepAwaitedTasks holds the tasks that a job of the account waits for, before they are cancelled. A hold gives a waiting
// task a record of its own, in which the cancel then stays visible. Errors must not keep the cancel from being tried.
func (s *System) keepAwaitedTasks(ctx context.Context, refs []batch.Ref) {
	tasks := map[string]bool{}
	for _, r := range refs {
		if r.IsScript && strings.Contains(r.ID, "_") {
			tasks[r.ID] = true
		}
	}
	if len(tasks) == 0 {
		return
	}

	out, _ := s.query(ctx, "squeue", "--me", "--all", "--noheader", "--states=PENDING", "--format=%E")
	var awaited []string
	for line := range strings.Lines(out) {
		for _, c := range sbatch.Conditions(strings.TrimSpace(line)) {
			if tasks[c.ID] {
				awaited = append(awaited, c.ID)
				delete(tasks, c.ID)
			}
		}
	}
	for some := range slices.Chunk(awaited, maxRefs) {
		_, _ = s.query(ctx, "scontrol", slices.Concat([]string{"uhold"}, some)...)
	}
}
