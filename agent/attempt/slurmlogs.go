package attempt

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"
	"syscall"

	"consort/agent/batch"
	"consort/agent/jobfile"
	"consort/shared/siteapi"
)

// Slurm opens the logs of a slurmJob where its user wants them. The agent reads them there while the job runs, and
// copies them to meta/ at its end.

// errorLog returns the name of the log that has the code's standard error.
func (dir folder) errorLog() string {
	errorPath := batch.ReadLogPlace(dir.meta(), stderrFile).Path
	if errorPath != "" && errorPath == batch.ReadLogPlace(dir.meta(), stdoutFile).Path {
		return stdoutFile
	}
	return stderrFile
}

// openLog opens a growing log. The caller closes the file.
func (a *Attempt) openLog(name string) (*os.File, *io.SectionReader, error) {
	if a.slurmJob() != nil {
		return a.dir.openSlurmLog(name, false)
	}
	f, size, err := a.dir.open(a.dir.metaFile(name))
	return f, io.NewSectionReader(f, 0, size), err
}

// openSlurmLog opens the job's part of a log. With endsWithScript, it leaves out what later jobs have appended.
func (dir folder) openSlurmLog(name string, endsWithScript bool) (*os.File, *io.SectionReader, error) {
	place := batch.ReadLogPlace(dir.meta(), name)
	if place.Path == "" || name == stderrFile && dir.errorLog() != name {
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
	return f, dir.withEarlierLog(name, place.LostRuns, io.NewSectionReader(f, place.Start, end-place.Start)), nil
}

// copySlurmLogs copies the logs of an ended job. If Slurm has ended it, Slurm's explanation can follow the script's end.
func (a *Attempt) copySlurmLogs(end batch.Record) {
	for _, name := range slices.Compact([]string{stdoutFile, a.dir.errorLog()}) {
		if path := batch.ReadLogPlace(a.dir.meta(), name).Path; path != "" {
			if err := a.dir.copySlurmLog(name, end.Cause == batch.Exited); err != nil {
				a.notef("the log %.300q could not be copied to the server: %v", path, err)
			}
		}
	}
}

func (dir folder) copySlurmLog(name string, endsWithScript bool) error {
	from, log, err := dir.openSlurmLog(name, endsWithScript)
	if err != nil {
		return err
	}
	defer from.Close()
	return dir.writeLog(name, log)
}

// writeLog leaves a hole in the middle of a long log, which is not sent anyway.
func (dir folder) writeLog(name string, log *io.SectionReader) error {
	to, err := os.OpenFile(dir.metaFile(name), os.O_WRONLY|os.O_CREATE|os.O_TRUNC|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0o600)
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
