package attempt

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"time"

	"golang.org/x/sys/unix"

	"consort/agent/batch"
	"consort/agent/partrecord"
	"consort/shared/definition"
	"consort/shared/script"
)

// givenGap is the time between the files of the definition, the inputs, and the configuration files.
const givenGap = time.Millisecond

// chooseInputTime returns the time of modification of all inputs, so that it does not matter which file arrived first.
//
// It is just before now, by the clock of the file system: a code may compare an input with a file in a lasting cache.
// In a later part it is just before the oldest file of the checkpoint, as it was when the code wrote that file.
func (a *Attempt) chooseInputTime() (time.Time, error) {
	wrapper, err := os.Lstat(a.Dir.MetaFile(batch.WrapperFile))
	if err != nil {
		return time.Time{}, err
	}
	oldest, restored := wrapper.ModTime(), time.Time{}
	if a.hasSavedStates() {
		restored = oldest
	}
	beforeJob := a.Lease.Created.Add(-24 * time.Hour) // the code has copied such a time; no clock is that wrong
	for _, saved := range a.restoredTimes(restored) {
		if saved.Before(oldest) && saved.After(beforeJob) {
			oldest = saved
		}
	}
	if asInputTime(oldest).Equal(oldest) { // the checkpoint has an input that the code has not changed
		return oldest, nil
	}
	return asInputTime(oldest.Add(-2 * givenGap)), nil
}

// asInputTime moves a time to the middle of its millisecond. By that, a later part recognises the time of the inputs.
func asInputTime(t time.Time) time.Time { return t.Truncate(givenGap).Add(givenGap / 2) }

// ageInFolder returns how much older than the inputs a file of a script is. Each file has a time of its own.
func ageInFolder(folder script.Folder, i int) time.Duration {
	return 2*writtenGap + time.Duration(len(folder)-i)*givenGap
}

// dateGivenFiles sets the times of all that is in the working directory before the code runs, and returns the time of
// the inputs. The files of the definition are older, and configuration files newer, as a program like make expects.
func (a *Attempt) dateGivenFiles(
	d *definition.Definition, folder script.Folder, earlier *interrupted, previous *partrecord.Record,
) (time.Time, error) {
	inputTime, err := a.chooseInputTime()
	if err != nil {
		return inputTime, err
	}
	if earlier != nil { // its outputs must stay newer
		inputTime = earlier.inputTime
	}
	if previous != nil {
		inputTime = previous.InputTime
	}
	work, err := a.Dir.OpenFolder(a.work())
	if err != nil {
		return inputTime, err
	}
	defer work.Close()

	after := map[string]time.Duration{}
	for _, name := range d.PlacedFiles() {
		after[name] = -givenGap
	}
	for _, c := range d.Config {
		after[c.File] = givenGap
	}
	for i, f := range folder {
		after[f.Path] = -ageInFolder(folder, i)
	}
	return inputTime, dateTree(work, ".", func(p string) time.Time { return inputTime.Add(after[p]) })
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
