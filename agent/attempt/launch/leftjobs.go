package launch

import (
	"slices"
	"strings"

	"consort/agent/attempt/job"
	"consort/agent/batch"
	"consort/shared/ids"
)

// NoteLeftJobs names the batch jobs that a script has submitted, and reports whether one works in its copy of the project.
// startDir is where the script has started.
func NoteLeftJobs(j *job.Job, left []batch.OtherJob, startDir string) (usesCopy bool) {
	var names []string
	for _, other := range left {
		id, _, _ := strings.Cut(other.ID, "_") // a whole array
		names = append(names, id)
		usesCopy = usesCopy || !other.HasEnded && other.WorksIn(j.Dir.Work())
	}
	slices.Sort(names)
	j.Notes.List("Consort does not track the Slurm jobs that the script submitted", slices.Compact(names), "")

	if usesCopy && ids.IsPersonal(j.Site) {
		j.Notes.Add("these Slurm jobs run in the job's copy of your files, so their outputs remain at the site, in "+
			"%s; use --chdir to run such a script in a directory on the cluster", startDir)
	}
	return usesCopy
}
