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

// Without a record of a job, Slurm takes a dependency on it as satisfied, or refuses the dependency. This file covers the
// two cases in which the agent would cause that: a late submit, and the cancel of a waiting task.

// standing is what the agent knows of a condition that has not failed.
type standing int

const (
	leftToSlurm standing = iota
	satisfied            // by a job that Slurm has forgotten
	unknown              // also to the accounting
)

// checkForgotten judges the script's own conditions on jobs that Slurm has forgotten since "consort sbatch". It returns
// the dependency that remains for Slurm, and a warning if not even the accounting knows a job.
func (s *System) checkForgotten(ctx context.Context, script *batch.JobScript) (remaining, warning string, _ error) {
	text := OwnDependency(script)
	separator := ","
	if strings.Contains(text, "?") {
		separator = "?"
	}

	all := sbatch.Conditions(text)
	var open, ignored []string
	var failure error
	for _, c := range all {
		now, err := s.checkCondition(ctx, c, script)
		switch {
		case errors.Is(err, batch.ErrBusy):
			return "", "", err
		case err != nil:
			failure = err
		case now == satisfied && separator == "?":
			return "", "", nil
		case now == unknown:
			ignored = append(ignored, c.String())
			open = append(open, c.String())
		case now == leftToSlurm:
			open = append(open, c.String())
		}
	}

	if failure != nil && (separator == "," || open == nil) {
		return "", "", program.Reject(failure)
	}
	if ignored != nil {
		warning = "neither Slurm nor its accounting knows how a job has ended, so Slurm ignores the dependency " +
			strings.Join(ignored, ",")
	}
	if len(open) == len(all) {
		return text, warning, nil
	}
	return strings.Join(open, separator), warning, nil
}

// checkCondition returns an error if a condition has failed, and Slurm no longer knows that.
func (s *System) checkCondition(ctx context.Context, c sbatch.Condition, script *batch.JobScript) (standing, error) {
	needsOutcome := []string{setting.AfterOK, setting.AfterNotOK, setting.AfterSameRow}
	if !slices.Contains(needsOutcome, c.Kind) {
		return leftToSlurm, nil
	}
	out, err := s.query(ctx, "squeue", "--noheader", "--states=all", "--jobs="+c.ID, "--format=%i")
	if err != nil && !strings.Contains(err.Error(), "Invalid job id") {
		return unknown, fmt.Errorf("%w: %w", batch.ErrBusy, err)
	}
	if err == nil && !isBlank(out) {
		return leftToSlurm, nil
	}

	ended, failed := s.endedParts(ctx, c.ID)
	never := &batch.DependencyError{Condition: c.String()}
	switch {
	case len(ended) == 0:
		return unknown, nil
	case c.Kind == setting.AfterNotOK && len(failed) == 0:
		never.Why = "the accounting has no failure of Slurm's job " + c.ID
	case c.Kind == setting.AfterSameRow && script.Tasks != "" && strings.Contains(ended[0], "_"):
		array, _ := sbatch.ParseArray(script.Tasks, math.MaxInt32) // the Tracker has made the list
		never.Why = "the same task of Slurm's array " + c.ID + " did not complete"
		never.Tasks = commonTasks(failed, array.Tasks)
		if never.Tasks != nil {
			break
		}
		if len(commonTasks(ended, array.Tasks)) < len(array.Tasks) { // a task that was cancelled while it waited is missing
			return unknown, nil
		}
		return satisfied, nil
	case c.Kind == setting.AfterNotOK || len(failed) == 0:
		return satisfied, nil
	default:
		never.Why = "Slurm's job " + failed[0] + " did not complete"
	}
	return unknown, never
}

// commonTasks returns the tasks that ids of sacct have too, such as 7_2 and 7_[4-9].
func commonTasks(ids []string, tasks []int) (common []string) {
	var parts []string
	for _, id := range ids {
		_, part, _ := strings.Cut(id, "_")
		part, _, _ = strings.Cut(strings.Trim(part, "[]"), "%")
		parts = append(parts, part)
	}
	ofIDs := strings.Join(parts, ",")

	for _, task := range tasks {
		if listHas(ofIDs, task) {
			common = append(common, strconv.Itoa(task))
		}
	}
	return common
}

// endedParts asks the accounting about a job, a task or an array. It returns the ids of the parts that have ended, and of
// those among them that did not complete.
func (s *System) endedParts(ctx context.Context, id string) (ended, failed []string) {
	array, _, isTask := strings.Cut(id, "_")
	out, err := s.query(ctx, "sacct", "--jobs="+array, "--allocations", "--parsable2", "--noconvert",
		"--format="+historyFormat)
	if err != nil {
		return nil, nil
	}

	for _, e := range parseHistory(out) {
		part, _ := leaderID(e.record.ID)
		if !e.record.Ended || isTask && part != id && !hasTask(part, id) {
			continue
		}
		ended = append(ended, part)
		if !e.record.Succeeded() {
			failed = append(failed, part)
		}
	}
	return ended, failed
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
