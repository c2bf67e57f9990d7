package slurm

import (
	"context"
	"fmt"
	"maps"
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

// checkForgotten judges the script's own conditions on jobs that Slurm has forgotten since "consort sbatch". It returns
// the dependency that remains for Slurm.
func (s *System) checkForgotten(ctx context.Context, script *batch.JobScript) (remaining string, _ error) {
	text := OwnDependency(script)
	separator := ","
	if strings.Contains(text, "?") {
		separator = "?"
	}

	all := sbatch.Conditions(text)
	isKnown, err := s.knownJobs(ctx, all)
	if err != nil {
		return "", fmt.Errorf("%w: %w", batch.ErrBusy, err)
	}

	var open []string
	var failure error
	for _, c := range all {
		if !needsOutcome(c) || isKnown[c.ID] {
			open = append(open, c.String())
			continue
		}
		never := s.judge(ctx, c, script)
		if never == nil && separator == "?" {
			return "", nil
		}
		if never != nil {
			failure = never
		}
	}

	if failure != nil && (separator == "," || open == nil) {
		return "", program.Reject(failure)
	}
	if len(open) == len(all) {
		return text, nil
	}
	return strings.Join(open, separator), nil
}

// needsOutcome is false for the conditions that a forgotten job satisfies, however it has ended.
func needsOutcome(c sbatch.Condition) bool { return c.ID != "" && c.Kind != setting.AfterAny }

// knownJobs returns the ids of the jobs, tasks and arrays that Slurm lists, of those that conditions need.
func (s *System) knownJobs(ctx context.Context, conditions []sbatch.Condition) (map[string]bool, error) {
	var asked []batch.Ref
	for _, c := range conditions {
		if needsOutcome(c) {
			asked = append(asked, batch.Ref{ID: c.ID, IsScript: true})
		}
	}
	if asked == nil {
		return nil, nil
	}

	// %i is the id of a task in its array, and %A is the number that it gets at its start.
	out, err := s.query(ctx, "squeue", "--noheader", "--states=all", "--jobs="+joinIDs(withWholeArrays(asked)), "--format=%i %A")
	if err != nil && !strings.Contains(err.Error(), "Invalid job id") {
		return nil, err
	}
	isKnown := map[string]bool{}
	for word := range strings.FieldsSeq(out) {
		leader, _ := leaderID(word)
		isKnown[arrayOf(leader)] = true
		for _, id := range idsOfLine(leader) {
			isKnown[id] = true
		}
	}
	return isKnown, nil
}

// judge returns nil if the accounting proves that a condition on a forgotten job holds.
func (s *System) judge(ctx context.Context, c sbatch.Condition, script *batch.JobScript) *batch.DependencyError {
	ended, failed := s.endedParts(ctx, c.ID)
	isArray := !strings.Contains(c.ID, "_") && slices.ContainsFunc(ended, func(id string) bool {
		return strings.HasPrefix(id, c.ID+"_")
	})

	never := &batch.DependencyError{Condition: c.String()}
	switch {
	case len(ended) == 0:
		never.Why = "neither Slurm nor its accounting knows how the job " + c.ID + " has ended" + withoutDependency
	case c.Kind == setting.AfterStart, c.Kind == setting.AfterNotOK && failed != nil:
		return nil
	case c.Kind == setting.AfterNotOK:
		never.Why = "the accounting has no failure of Slurm's job " + c.ID
	case c.Kind == setting.AfterSameRow && script.Tasks != "" && isArray:
		array, _ := sbatch.ParseArray(script.Tasks, math.MaxInt32) // the Tracker has made the list
		never.Why = "the accounting does not show that the same task of Slurm's array " + c.ID + " has completed"
		for _, task := range array.Tasks {
			if id := memberID(c.ID, task); !slices.Contains(ended, id) || slices.Contains(failed, id) {
				never.Tasks = append(never.Tasks, strconv.Itoa(task))
			}
		}
		if never.Tasks == nil {
			return nil
		}
	case failed != nil:
		never.Why = "Slurm's job " + failed[0] + " did not complete"
	case isArray:
		never.Why = "Slurm has forgotten the array " + c.ID + ", and its accounting lacks tasks that were cancelled " +
			"while they waited" + withoutDependency
	default:
		return nil
	}
	return never
}

const withoutDependency = "; if it has completed, submit this job again without that dependency"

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

// keepRecords returns refs in a form in which Slurm keeps a record of the cancel, for the jobs that wait for a task. The
// cancel of a whole array leaves one. So does that of a task which a hold has separated from the other waiting tasks.
// Errors must not keep the cancel from being tried.
func (s *System) keepRecords(ctx context.Context, refs []batch.Ref) []batch.Ref {
	tasks := map[string]bool{}
	for _, r := range refs {
		if r.IsScript && strings.Contains(r.ID, "_") {
			tasks[r.ID] = true
		}
	}
	if len(tasks) == 0 {
		return refs
	}

	out, err := s.query(ctx, "squeue", "--me", "--all", "--noheader", "--format=%i %E")
	if err != nil {
		return refs
	}
	isWhole := map[string]bool{} // by the ids of the listed arrays
	var awaited []string
	for line := range strings.Lines(out) {
		list, dependency, _ := strings.Cut(strings.TrimSpace(line), " ")
		for _, id := range idsOfLine(list) {
			wasWhole, isKnown := isWhole[arrayOf(id)]
			isWhole[arrayOf(id)] = tasks[id] && (wasWhole || !isKnown)
		}
		for _, c := range sbatch.Conditions(dependency) {
			if tasks[c.ID] {
				awaited = append(awaited, c.ID)
			}
		}
	}

	var kept []batch.Ref
	for _, r := range refs {
		if !isWhole[arrayOf(r.ID)] {
			kept = append(kept, r)
		}
	}
	for _, array := range slices.Sorted(maps.Keys(isWhole)) {
		if isWhole[array] {
			kept = append(kept, batch.Ref{ID: array})
		}
	}

	awaited = slices.DeleteFunc(awaited, func(id string) bool { return isWhole[arrayOf(id)] })
	slices.Sort(awaited)
	for some := range slices.Chunk(slices.Compact(awaited), maxRefs) {
		_, _ = s.query(ctx, "scontrol", slices.Concat([]string{"uhold"}, some)...)
	}
	return kept
}
