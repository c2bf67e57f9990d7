package attempt

import (
	"cmp"
	"path/filepath"

	"consort/shared/definition"
)

// startDir returns the absolute path of the directory in which a script starts.
func (a *Attempt) startDir(d *definition.Definition) string {
	if place := d.OwnSite().InPlace; place != nil {
		return a.withHome(place.Directory)
	}
	return filepath.Join(a.work(), d.Script.Directory)
}

// submitDir returns the directory in which the owner of a job script would have called sbatch.
func (a *Attempt) submitDir(d *definition.Definition) string {
	place := cmp.Or(d.OwnSite().InPlace, new(definition.InPlace))
	return cmp.Or(a.withHome(place.SubmitDir), a.startDir(d))
}

// slurmRequest returns what this job asks of sbatch. The definition must have such a table.
func (a *Attempt) slurmRequest(d *definition.Definition) definition.ScriptSlurm {
	return *d.OwnSite().Slurm
}
