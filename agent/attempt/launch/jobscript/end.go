package jobscript

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"consort/agent/attempt/job"
	"consort/agent/attempt/launch"
	"consort/agent/attempt/workspace"
	"consort/agent/batch"
	"consort/shared/definition"
)

func (l *Launch) Watch(state batch.State) {
	if batch.WasRequeued(l.Dir.Meta()) {
		l.Notes.Add("Slurm has requeued the job, and has started the script again in the same directory")
	}
	if state == batch.Suspended {
		l.keepEarlierLogs()
	}
}

func (l *Launch) Finish(ctx context.Context, p launch.Plan, on *workspace.OnDisk, ended *batch.Job, end batch.Record) launch.Plan {
	if p.Slurm == nil { // the record was lost
		return p
	}
	l.copySlurmLogs(end)
	if on.Start != nil { // the job ran in place
		if err := batch.AllowRerun(l.Dir.Meta()); err != nil {
			l.Notes.Add("you will not be able to restart this job with scontrol requeue: %v", err)
		}
	}
	l.Watch(batch.Ending)

	if l.noteLeftJobs(ctx, ended) {
		p.Slurm = new(*p.Slurm)
		p.Slurm.SharesCopy = true
		l.Notes.Add("these Slurm jobs run in the job's copy of your files, so their outputs remain at the site, in "+
			"%s; use --chdir to run such a script in a directory on the cluster", p.Slurm.Script.StartDir)
	}
	return p
}

// noteLeftJobs warns of batch jobs that the script has submitted, and reports whether one works in its copy.
func (l *Launch) noteLeftJobs(ctx context.Context, ended *batch.Job) (usesCopy bool) {
	left, err := ended.LeftJobs(ctx)
	if err != nil {
		l.Notes.Add("the site could not check whether the script has submitted other batch jobs: %v", err)
	}

	var ids []string
	for _, job := range left {
		id, _, _ := strings.Cut(job.ID, "_") // a whole array
		ids = append(ids, id)
		usesCopy = usesCopy || !job.HasEnded && job.WorksIn(l.Dir.Work())
	}
	slices.Sort(ids)
	l.Notes.List("Consort does not track the Slurm jobs that the script submitted", slices.Compact(ids), "")
	return usesCopy
}

func (l *Launch) Judge(b *definition.Bundle, p launch.Plan, e *workspace.Ended, endOfPart func() error) error {
	launch.NoteEnd(p, e)
	switch end := e.End; {
	case end.Cause == batch.Unknown && p.Slurm != nil && !l.Dir.HasStarted():
		return failureOfSlurmStart(p.Slurm)
	case end.Cause != batch.OverRunLimit:
		return launch.FailureOf(b.Definition, p, e, endOfPart)
	case end.TimeLimit == 0:
		return job.RunLimitFailure(" in Slurm")
	}
	return job.RunLimitFailure(" of %s", e.End.TimeLimit)
}

// failureOfSlurmStart looks for the file that has kept Slurm from starting the script. Slurm names it only in the log of
// its node.
func failureOfSlurmStart(s *launch.SlurmJob) error {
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
