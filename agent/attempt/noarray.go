package attempt

import (
	"slices"

	"consort/agent/attempt/workspace"
	"consort/shared/lazyregexp"
)

var controlsJob = lazyregexp.New(`scancel|scontrol\W+(requeue|update|suspend|u?hold)`)

// maySignalItself reports whether a job must stay out of arrays. In Slurm, the id of one member names the whole array,
// and scancel can ignore the ids of the others. batch/variables.sh guards against the calls that are not found here.
func (a *Attempt) maySignalItself(r *workspace.Ready) bool {
	b, folder := r.Bundle, r.Inputs.Folder
	if b.Definition.JobScript() != nil {
		return true
	}

	for _, f := range b.Files {
		if data, err := f.Bytes(); err != nil || controlsJob.Match(data) {
			return true
		}
	}
	for _, p := range a.Lease.Parameters {
		if slices.ContainsFunc(p.Values, controlsJob.MatchString) {
			return true
		}
	}
	for _, f := range folder[:min(len(folder), maxSearchedFiles)] {
		if a.searchFile(r, f).ControlsJob {
			return true
		}
	}
	return false
}
