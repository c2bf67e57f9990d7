package attempt

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	"consort/shared/definition"
	"consort/shared/sbatch"
)

// startDir returns the absolute path of the directory in which a script starts.
func (a *Attempt) startDir(d *definition.Definition) string {
	if place := d.OwnSite().InPlace; place != nil {
		return a.withHome(place.Directory)
	}
	slurm := cmp.Or(d.OwnSite().Slurm, new(definition.ScriptSlurm))
	return filepath.Join(a.work(), d.Script.Directory, slurm.Directory)
}

// submitDir returns the directory in which the owner of a job script would have called sbatch.
func (a *Attempt) submitDir(d *definition.Definition) string {
	if place := d.OwnSite().InPlace; place != nil {
		return a.withHome(cmp.Or(place.SubmitDir, place.Directory))
	}
	return filepath.Join(a.work(), d.Script.Directory)
}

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
