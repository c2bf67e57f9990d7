package attempt

import (
	"slices"
	"strings"

	"consort/shared/definition"
	"consort/shared/sbatch"
)

// slurmRequest returns what this job asks of sbatch. The definition must have such a table.
func (a *Attempt) slurmRequest(d *definition.Definition) definition.ScriptSlurm {
	request := *d.OwnSite().Slurm
	values, _ := a.Values(d, a.Lease.Parameters, false) // the preparation has checked all three
	variables, _ := d.Environment(values)
	argv, _ := d.Argv(values)
	task := sbatch.TaskOf(slices.Concat(argv, variables))

	header, headerErr := sbatch.Parse(strings.Join(request.Header, "\n"))
	arguments, _, err := sbatch.ParseArguments(request.Arguments, nil)
	if task.Index == "" || headerErr != nil || err != nil { // sbatch reports an error
		return request
	}
	header.Options = task.Options(header.Options)
	request.Header = header.Lines()
	request.Arguments = sbatch.Words(task.Options(arguments))
	return request
}
