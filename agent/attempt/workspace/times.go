package workspace

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"time"

	"golang.org/x/sys/unix"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/shared/script"
)

// givenGap is the time between the files of the definition, the inputs, and the configuration files.
const givenGap = time.Millisecond

// WrittenGap is more than the coarsest time of a file system. The files of a script are dated back by twice as much.
const WrittenGap = 2 * time.Second

// Now returns the time of the file system, whose clock can differ from the agent's clock.
func (r *Ready) Now() (time.Time, error) {
	params, err := os.Lstat(r.Dir.MetaFile(jobdir.ParamsFile))
	if err != nil {
		return time.Time{}, job.PreparationFailure(err)
	}
	return params.ModTime(), nil
}

// InputTimeBefore returns the time of modification for all inputs, so that it does not matter which file arrived first.
// It is only just before the argument, because a code may compare an input with a file in a lasting cache.
func InputTimeBefore(t time.Time) time.Time {
	if asInputTime(t).Equal(t) { // a checkpoint has an input that the code has not changed
		return t
	}
	return asInputTime(t.Add(-2 * givenGap))
}

// asInputTime moves a time to the middle of its millisecond. By that, a later part recognises the time of the inputs.
func asInputTime(t time.Time) time.Time { return t.Truncate(givenGap).Add(givenGap / 2) }

// AgeInFolder returns how much older than the inputs a file of a script is. Each file has a time of its own.
func AgeInFolder(folder script.Folder, i int) time.Duration {
	return 2*WrittenGap + time.Duration(len(folder)-i)*givenGap
}

// Date sets the times of all that is in the working directory. The files of the definition are older than the inputs,
// and configuration files newer, as a program like make expects. Restored files must be placed afterwards.
func (r *Ready) Date(inputTime time.Time) error {
	r.InputTime = inputTime
	work, err := r.Dir.OpenFolder(r.Work())
	if err != nil {
		return job.PreparationFailure(err)
	}
	defer work.Close()

	after := map[string]time.Duration{}
	for _, name := range r.Bundle.Definition.PlacedFiles() {
		after[name] = -givenGap
	}
	for _, c := range r.Bundle.Definition.Config {
		after[c.File] = givenGap
	}
	for i, f := range r.Inputs.Folder {
		after[f.Path] = -AgeInFolder(r.Inputs.Folder, i)
	}
	return job.PreparationFailure(dateTree(work, ".", func(p string) time.Time { return inputTime.Add(after[p]) }))
}

// dateTree sets the modification times of everything below a directory, which it opens only once. It sets the access
// times too, because file systems that use libfuse 2 silently ignore a call with only one time.
func dateTree(root *os.Root, dir string, timeOf func(p string) time.Time) error {
	f, err := root.OpenFile(dir, os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	entries, err := f.ReadDir(-1)
	if err != nil {
		return err
	}

	for _, e := range entries {
		if e.Type() == fs.ModeSymlink { // to a data folder of the site
			continue
		}
		p := path.Join(dir, e.Name())
		times := []unix.Timespec{{Nsec: unix.UTIME_NOW}, unix.NsecToTimespec(timeOf(p).UnixNano())}
		err = unix.EINTR
		for errors.Is(err, unix.EINTR) { // Lustre and FUSE do not restart a call after a signal
			err = unix.UtimesNanoAt(int(f.Fd()), e.Name(), times, unix.AT_SYMLINK_NOFOLLOW)
		}
		if err != nil {
			return &fs.PathError{Op: "chtimes", Path: p, Err: err}
		}
		if !e.IsDir() {
			continue
		}
		if err := dateTree(root, p, timeOf); err != nil {
			return err
		}
	}
	return nil
}
