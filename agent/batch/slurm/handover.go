package slurm

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"consort/agent/batch"
	"consort/agent/batch/program"
	"consort/shared/lazyregexp"
	"consort/shared/sbatch"
	"consort/shared/siteapi"
)

// This file has the options and commands for job scripts that are arrays, or that wait for the agent's other jobs.

// OwnDependency returns the value of --dependency in the own options of a job script.
func OwnDependency(s *batch.JobScript) string { return valueOf(s, "dependency") }

// handOverOptions returns the options of sbatch for what the Tracker has added to a job script. own is what remains of
// the script's own dependency.
func handOverOptions(s *batch.JobScript, own string) (options []string, _ error) {
	if s.Tasks != "" {
		limit := ""
		if s.Order.Parallel > 0 {
			limit = "%" + strconv.Itoa(s.Order.Parallel)
		}
		options = append(options, "--array="+s.Tasks+limit)
	}
	if s.Order.Paused {
		options = append(options, "--hold")
	}
	if s.Conditions != nil { // so a cancelled job was cancelled by a person, and no retry may run it
		options = append(options, "--kill-on-invalid-dep=no")
	}
	if s.Conditions == nil && own == OwnDependency(s) {
		return options, nil
	}

	all := s.Conditions
	if own != "" {
		all = slices.Concat([]string{own}, all)
	}
	text := strings.Join(all, ",")
	if len(all) > 1 && strings.Contains(text, "?") {
		return nil, fmt.Errorf(`%w: they have both "," and "?"`, batch.ErrCannotWait)
	}
	return append(options, "--dependency="+text), nil
}

var (
	aboutDependency = lazyregexp.New(`Job dependency problem|Circular job dependency`)
	tooManyJobs     = lazyregexp.New(`(?i)Submit\w*Limit|MaxSubmitJobs|retrying`)
)

// handOverError returns the meaning of a refusal. Without the array or without the dependencies, Slurm may take the job.
func handOverError(s *batch.JobScript, a program.Answer, err error) error {
	isRejected := errors.Is(err, batch.ErrRejected) && !wrongOption.MatchString(a.Message)
	switch {
	case isRejected && s.Conditions != nil && aboutDependency.MatchString(a.Message):
		return fmt.Errorf("%w: %s", batch.ErrCannotWait, a.Message)
	case s.Tasks == "" || aboutDependency.MatchString(a.Message):
		return err
	case isRejected, errors.Is(err, batch.ErrBusy) && tooManyJobs.MatchString(a.Message):
		return fmt.Errorf("%w: %s", batch.ErrNoArray, a.Message)
	}
	return err
}

// aboutEndedTasks matches what scontrol says if some or all tasks of an array have ended. It changes the others.
var aboutEndedTasks = lazyregexp.New(`already finished|no longer pending|No error|Invalid job id`)

// Steer implements batch.Steerer.
func (s *System) Steer(ctx context.Context, array string, from, to siteapi.ArrayOrder) error {
	var commands [][]string
	if to.Paused && !from.Paused {
		commands = append(commands, []string{"uhold", array})
	}
	if to.Parallel != from.Parallel {
		commands = append(commands, []string{"update", "JobId=" + array, "ArrayTaskThrottle=" + strconv.Itoa(to.Parallel)})
	}
	if from.Paused && !to.Paused {
		commands = append(commands, []string{"release", array})
	}

	for _, args := range commands {
		a := s.run(ctx, program.Command{Name: "scontrol", Args: args})
		if a.Err != nil && !(a.IsComplete && aboutEndedTasks.MatchString(a.Message+a.Out)) {
			return a.Err
		}
	}
	return nil
}

// joinTasks returns ids for scancel. It joins the tasks of each array, for which scancel then sends one request.
func joinTasks(refs []batch.Ref) (ids []string) {
	tasksOf := map[string][]int{}
	for _, r := range refs {
		array, text, _ := strings.Cut(r.ID, "_")
		if task, err := strconv.Atoi(text); err == nil {
			tasksOf[array] = append(tasksOf[array], task)
		} else {
			ids = append(ids, r.ID)
		}
	}
	for _, array := range slices.Sorted(maps.Keys(tasksOf)) {
		tasks := slices.Compact(slices.Sorted(slices.Values(tasksOf[array])))
		for some := range slices.Chunk(tasks, maxTasksInID) {
			ids = append(ids, array+"_["+sbatch.TaskRanges(some)+"]")
		}
	}
	return ids
}

// maxTasksInID keeps an argument of scancel far below the kernel's limit.
const maxTasksInID = 5000

// hasTask reports whether an id of sacct, which can stand for many tasks that never started, includes a task.
func hasTask(id, task string) bool {
	array, list, _ := strings.Cut(id, "_")
	number, isOfArray := strings.CutPrefix(task, array+"_")
	index, err := strconv.Atoi(number)
	return isOfArray && err == nil && strings.HasPrefix(list, "[") && listHas(list, index)
}
