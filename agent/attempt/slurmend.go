package attempt

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"consort/agent/attempt/job"
	"consort/agent/batch"
	"consort/shared/definition"
)

// noteSlurmEnd takes the logs of a slurmJob, and notes what has happened to it. The next save writes the notes.
func (a *Attempt) noteSlurmEnd(ctx context.Context, end batch.Record) {
	if a.slurmJob() == nil {
		return
	}
	a.copySlurmLogs(end)
	a.allowRerun()
	a.noteRequeue()
	a.noteLeftJobs(ctx)
}

func (a *Attempt) noteRequeue() {
	if a.slurmJob() != nil && batch.WasRequeued(a.Dir.Meta()) {
		a.Notes.Add("Slurm has requeued the job, and has started the script again in the same directory")
	}
}

// noteLeftJobs warns of batch jobs that the script has submitted, and keeps the copy for them.
func (a *Attempt) noteLeftJobs(ctx context.Context) {
	left, err := a.batchJob().LeftJobs(ctx)
	if err != nil {
		a.Notes.Add("the site could not check whether the script has submitted other batch jobs: %v", err)
	}

	var ids []string
	usesCopy := false
	for _, job := range left {
		id, _, _ := strings.Cut(job.ID, "_") // a whole array
		ids = append(ids, id)
		usesCopy = usesCopy || !job.HasEnded && job.WorksIn(a.Dir.Work())
	}
	slices.Sort(ids)
	a.Notes.List("Consort does not track the Slurm jobs that the script submitted", slices.Compact(ids), "")
	if usesCopy {
		shared := *a.slurmJob()
		shared.SharesCopy = true
		a.setSlurmJob(&shared)
		a.mu.Lock()
		a.data.LeftBehind = true
		a.mu.Unlock()
		a.Notes.Add("these Slurm jobs run in the job's copy of your files, so their outputs remain at the site, in "+
			"%s; use --chdir to run such a script in a directory on the cluster", shared.Script.StartDir)
	}
}

func (a *Attempt) sharesCopy() bool {
	job := a.slurmJob()
	return job != nil && job.SharesCopy
}

// failureOfSlurm returns the Failure of a slurmJob if it differs from that of other jobs, or nil.
func (a *Attempt) failureOfSlurm(end batch.Record) error {
	slurm := a.slurmJob()
	switch {
	case slurm == nil:
		return nil
	case end.Cause == batch.Unknown && !a.Dir.HasStarted():
		return slurm.failureOfSlurmStart()
	case end.Cause != batch.OverRunLimit:
		return nil
	case end.TimeLimit == 0:
		return job.RunLimitFailure(" in Slurm")
	}
	return job.RunLimitFailure(" of %s", end.TimeLimit)
}

// failureOfSlurmStart looks for the file that has kept Slurm from starting the script. Slurm names it only in the log of
// its node.
func (s *slurmJob) failureOfSlurmStart() error {
	for _, log := range s.Logs {
		if err := checkWritable(log); err != nil {
			return job.Failf(definition.ClassDefinition, "Slurm could not open the log %s (%v), so the script did not start; "+
				"create its directory, or change --output and --error", log, err)
		}
	}
	if err := unix.Access(s.Input, unix.R_OK); s.Input != "" && err != nil {
		return job.Failf(definition.ClassDefinition, "Slurm could not open --input %s (%v), so the script did not start", s.Input, err)
	}
	return job.Failf(definition.ClassSiteTransient, "the batch job ended before the script started; check that the "+
		"compute nodes can write the log %s and can access the site's work directory", s.Logs[0])
}

func checkWritable(path string) error {
	fd, err := unix.Open(path, unix.O_WRONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if errors.Is(err, unix.ENOENT) {
		return unix.Access(filepath.Dir(path), unix.W_OK|unix.X_OK)
	}
	if err != nil {
		return err
	}
	return unix.Close(fd)
}
