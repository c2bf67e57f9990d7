package jobscript

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/launch"
	"consort/agent/attempt/workspace"
	"consort/agent/batch"
	"consort/agent/jobfile"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// This file follows a job script to its end, and takes its logs.

func (l *Launch) Watch(state batch.State) {
	if batch.WasRequeued(l.Dir.Meta()) {
		l.Notes.Add("Slurm has requeued the job, and has started the script again in the same directory")
	}
	if state == batch.Suspended {
		l.keepEarlierLogs()
	}
}

func (l *Launch) Finish(_ context.Context, p launch.Plan, on *workspace.OnDisk, ended *batch.Job, end batch.Record) launch.Plan {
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

	p.HasLeftJobs = launch.NoteLeftJobs(l.Job, ended.LeftJobs(), p.Slurm.Script.StartDir)
	return p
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

// Slurm opens the logs of a job script where its user wants them. The agent reads them there while the job runs, and
// copies them to meta/ at its end.

// openSlurmLog opens the job's part of a log. With endsWithScript, it leaves out what later jobs have appended.
func openSlurmLog(dir jobdir.Dir, name string, endsWithScript bool) (*os.File, *io.SectionReader, error) {
	place := batch.ReadLogPlace(dir.Meta(), name)
	if place.Path == "" || name == jobdir.Stderr && dir.ErrorLog() != name {
		return nil, nil, fs.ErrNotExist
	}
	f, err := os.OpenFile(place.Path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, nil, err
	}
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() {
		f.Close()
		return nil, nil, errors.Join(err, jobfile.ErrIrregular)
	}

	end := info.Size()
	if endsWithScript && place.End >= 0 {
		end = min(end, place.End)
	}
	if end < place.Start { // the script has emptied the file
		place.Start = 0
	}
	return f, withEarlierLog(dir, name, place.LostRuns, io.NewSectionReader(f, place.Start, end-place.Start)), nil
}

// copySlurmLogs copies the logs of an ended job. If Slurm has ended it, Slurm's explanation can follow the script's end.
func (l *Launch) copySlurmLogs(end batch.Record) {
	for _, name := range slices.Compact([]string{jobdir.Stdout, l.Dir.ErrorLog()}) {
		if path := batch.ReadLogPlace(l.Dir.Meta(), name).Path; path != "" {
			if err := copySlurmLog(l.Dir, name, end.Cause == batch.Exited); err != nil {
				l.Notes.Add("the log %.300q could not be copied to the server: %v", path, err)
			}
		}
	}
}

func copySlurmLog(dir jobdir.Dir, name string, endsWithScript bool) error {
	from, log, err := openSlurmLog(dir, name, endsWithScript)
	if err != nil {
		return err
	}
	defer from.Close()
	return writeLog(dir, name, log)
}

// writeLog leaves a hole in the middle of a long log, which is not sent anyway.
func writeLog(dir jobdir.Dir, name string, log *io.SectionReader) error {
	to, err := os.OpenFile(dir.MetaFile(name), os.O_WRONLY|os.O_CREATE|os.O_TRUNC|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0o600)
	if err != nil {
		return err
	}
	const half = siteapi.MaxLog / 2
	for _, offset := range []int64{0, max(half, log.Size()-half)} {
		if _, err := io.Copy(io.NewOffsetWriter(to, offset), io.NewSectionReader(log, offset, half)); err != nil {
			return errors.Join(err, to.Close())
		}
	}
	return to.Close()
}

// Slurm may empty the logs when it starts a requeued job. Readers of Consort's logs count bytes, so these logs must only
// grow: they begin with a copy from before that start.

// earlierLog returns the name of the copy of a log after a number of runs.
func earlierLog(name string, runs int) string { return name + "-after-" + strconv.Itoa(runs) }

// keepEarlierLogs copies the logs of a job that waits for its next start.
func (l *Launch) keepEarlierLogs() {
	for _, name := range []string{jobdir.Stdout, jobdir.Stderr} {
		f, log, err := openSlurmLog(l.Dir, name, false)
		if err != nil {
			continue // copySlurmLogs reports what matters
		}

		to := earlierLog(name, batch.ReadLogPlace(l.Dir.Meta(), name).Runs)
		if info, err := os.Stat(l.Dir.MetaFile(to)); err != nil || info.Size() < log.Size() {
			if err := writeLog(l.Dir, to, log); err != nil {
				l.Notes.Add("the log from before the requeue could not be kept: %v", err)
			}
		}
		f.Close()
	}
}

// withEarlierLog puts the last copy of the lost runs before a log.
func withEarlierLog(dir jobdir.Dir, name string, lostRuns int, log *io.SectionReader) *io.SectionReader {
	for runs := lostRuns; runs > 0; runs-- {
		path := dir.MetaFile(earlierLog(name, runs))
		if info, err := os.Stat(path); err == nil {
			return io.NewSectionReader(joinedLog{dir, path, info.Size(), log}, 0, info.Size()+log.Size())
		}
	}
	return log
}

// joinedLog is the file at path, followed by rest.
type joinedLog struct {
	dir  jobdir.Dir
	path string
	size int64
	rest io.ReaderAt
}

func (l joinedLog) ReadAt(p []byte, offset int64) (int, error) {
	if offset >= l.size {
		return l.rest.ReadAt(p, offset-l.size)
	}
	f, _, err := l.dir.Open(l.path)
	if err != nil {
		return 0, err
	}
	defer f.Close()

	n, err := f.ReadAt(p[:min(int64(len(p)), l.size-offset)], offset)
	if err != nil || n == len(p) {
		return n, err
	}
	more, err := l.rest.ReadAt(p[n:], 0)
	return n + more, err
}

func (l *Launch) OpenLog(name string) (*os.File, *io.SectionReader, error) {
	return openSlurmLog(l.Dir, name, false)
}
