package jobscript

import (
	"cmp"
	"slices"
	"strings"

	"consort/agent/attempt/job"
	"consort/shared/definition"
	"consort/shared/sbatch"
)

// This file has what differs for the task of an array. Its variables are in its definition, so that they stay the same in
// a retry of a few tasks, and where each task is a Slurm job of its own. Only the id of the array comes from Slurm.

// defaultLogOfTask is what the client adds for tasks that are jobs of their own. In an array, Slurm's own default is the
// same, and also works in a directory whose path has a "%".
const defaultLogOfTask = "#SBATCH --output=slurm-%A_%a.out"

func (l *Launch) signedTask(d *definition.Definition) sbatch.Task {
	values, _ := l.Values(d, l.Lease.Parameters, false) // the preparation has checked all three
	variables, _ := d.Environment(values)
	argv, _ := d.Argv(values)
	return sbatch.TaskOf(slices.Concat(argv, variables))
}

// task returns the number of the job in a Slurm array, or "" if it is submitted alone.
func (l *Launch) task(d *definition.Definition) (string, error) {
	if l.Lease.ForSlurm != nil && d.OwnSite().InPlace == nil {
		return "", job.Failf(definition.ClassDefinition, "only a job that runs in place can go to Slurm without a slot")
	}
	if !l.Lease.ForSlurm.IsTask() {
		return "", nil
	}
	task := l.signedTask(d).Index
	if !sbatch.IsTask(task) || l.Lease.Sweep == "" {
		return "", job.Failf(definition.ClassDefinition, "%.40q is not the number of a task in an array", task)
	}
	return task, nil
}

// arrayID returns the id of the first array that Slurm has had of the job's sweep. Without one, it returns signed, or ""
// for a task that will be in the first array.
func (l *Launch) arrayID(signed string) (string, error) {
	if signed == "" || l.Lease.Sweep == "" {
		return signed, nil
	}
	first, err := l.Numbers.FirstArray(l.Lease.Sweep)
	if l.Lease.ForSlurm.IsTask() {
		return first, err
	}
	return cmp.Or(first, signed), err
}

// withArrayID puts arrayID into the variables that the script gets on its node.
func (l *Launch) withArrayID(d *definition.Definition, variables []string) ([]string, error) {
	if !d.IsArray() || d.OwnSite().InPlace == nil {
		return variables, nil
	}
	id, err := l.arrayID(l.signedTask(d).Array)
	if err != nil {
		return nil, job.PreparationFailure(err)
	}
	const name = sbatch.ArrayIDVariable + "="
	variables = slices.DeleteFunc(variables, func(v string) bool { return strings.HasPrefix(v, name) })
	if id != "" {
		variables = append(variables, name+id)
	}
	return variables, nil
}
