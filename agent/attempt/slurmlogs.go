package attempt

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"
	"syscall"

	"consort/agent/attempt/jobdir"
	"consort/agent/batch"
	"consort/agent/jobfile"
	"consort/shared/siteapi"
)

// Slurm opens the logs of a slurmJob where its user wants them. The agent reads them there while the job runs, and
// copies them to meta/ at its end.

// openLog opens a growing log. The caller closes the file.
func (a *Attempt) openLog(name string) (*os.File, *io.SectionReader, error) {
	if a.slurmJob() != nil {
		return openSlurmLog(a.Dir, name, false)
	}
	f, size, err := a.Dir.Open(a.Dir.MetaFile(name))
	return f, io.NewSectionReader(f, 0, size), err
}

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
func (a *Attempt) copySlurmLogs(end batch.Record) {
	for _, name := range slices.Compact([]string{jobdir.Stdout, a.Dir.ErrorLog()}) {
		if path := batch.ReadLogPlace(a.Dir.Meta(), name).Path; path != "" {
			if err := copySlurmLog(a.Dir, name, end.Cause == batch.Exited); err != nil {
				a.Notes.Add("the log %.300q could not be copied to the server: %v", path, err)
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
