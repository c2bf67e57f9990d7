package workspace

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/batch"
	"consort/agent/jobfile"
	"consort/shared/definition"
	"consort/shared/filestamp"
	"consort/shared/retry"
	"consort/shared/script"
)

// This file dates the files that a job is given. By these times, files that it has not written are spared from being synced
// and hashed. See shared/filestamp/DESIGN.md.

// givenGap is the time between the files of the definition, the inputs, and the configuration files.
const givenGap = time.Millisecond

// WrittenGap is more than the coarsest time of a file system. The files of a script are dated back by twice as much.
const WrittenGap = 2 * time.Second

// Now returns the time of the file system, whose clock can differ from the agent's clock.
func (r *Described) Now() (time.Time, error) {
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

// SetTimes sets the times of all that is in the working directory. The files of the definition are older than the inputs,
// and configuration files newer, as a program like make expects.
func (r *Described) SetTimes(inputTime time.Time) (*Ready, error) {
	r.InputTime = inputTime
	work, err := r.Dir.OpenFolder(r.Work())
	if err != nil {
		return nil, job.PreparationFailure(err)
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
	for file, dirs := range r.Inputs.Folder.DirectoriesAfter(r.Lease.DirectoryRanks) { // they share the gap after that file
		step := givenGap / time.Duration(len(dirs)+1)
		for n, dir := range dirs {
			after[dir] = -AgeInFolder(r.Inputs.Folder, file) + time.Duration(n+1)*step
		}
	}
	err = dateTree(work, ".", func(p string) time.Time { return inputTime.Add(after[p]) })
	return &Ready{Described: r}, job.PreparationFailure(err)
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

const (
	// maxTickWait is how long the agent waits for the clock of the file system to advance.
	maxTickWait = 40 * time.Millisecond
	// maxWriteback is the time after which the kernel has written a file to disk by itself. The default is 30 s.
	maxWriteback = 15 * time.Minute
	// manySyncs is the number of files from which one sync of the whole file system saves time.
	manySyncs = 100
)

// Fence separates the agent's changes to a job's files from the job's own changes.
type Fence struct {
	Time time.Time `json:"time"`           // of the file system; each change by the job gets a later change time
	Boot string    `json:"boot,omitempty"` // of this machine, if the given files may be only in its memory
}

// SetFence must be the last step of the preparation. Without it, all files are synced and hashed. It does not suit a job
// that continues earlier work, whose given files are results too.
func (r *Ready) SetFence(ctx context.Context) {
	marker, err := jobfile.Create(string(r.Dir), r.Dir.MetaFile(batch.FenceFile), 0o600)
	if err != nil { // the marker of an earlier preparation does no harm, because all files are newer
		return
	}
	defer marker.Close()

	if set, ok := fenceAt(ctx, marker); ok && marker.Chmod(0o600|os.ModeSticky) == nil {
		r.Fence = set
	}
}

// fenceAt returns the time of a new file, as soon as the file system has shown a later time.
func fenceAt(ctx context.Context, marker *os.File) (_ Fence, ok bool) {
	kind := filestamp.KindOf(marker)
	created, err := filestamp.Of(marker)
	if err != nil || kind == filestamp.Unreliable {
		return Fence{}, false
	}
	set := Fence{Time: time.Unix(0, created.Modified).UTC()}
	if kind == filestamp.Local {
		if set.Boot, err = batch.BootID(); err != nil {
			return Fence{}, false
		}
	}

	for pause := time.Millisecond; pause < maxTickWait; pause *= 2 {
		if marker.Chmod(0o600) != nil {
			break
		}
		if later, err := filestamp.Of(marker); err == nil && later.Changed > created.Modified {
			return set, true
		}
		if retry.Sleep(ctx, pause) != nil {
			break
		}
	}
	return Fence{}, false
}

// syncPassedOn writes the given files to disk that have become outputs without a write, as in a renamed directory. The
// wrapper has skipped these files, so after a power cut they can be damaged or gone.
func (e *Ended) syncPassedOn(outputs []job.Output) error {
	set := e.Fence
	if set.Boot == "" {
		return nil
	}

	var passedOn []string
	for _, f := range outputs {
		name := filepath.Join(e.Work(), f.LocalPath())
		info, err := os.Lstat(name) // the upload reports an error
		if err == nil && info.Mode().IsRegular() && !info.ModTime().After(set.Time) {
			passedOn = append(passedOn, name)
		}
	}
	mayBeDamage := passedOn != nil || len(e.Removed) > 0
	if mayBeDamage && e.HasRebooted() && e.hasEndedBefore(set.Time.Add(maxWriteback)) {
		return job.Failf(definition.ClassLost, "the machine of site %s has restarted, and may not have written the job's "+
			"input files to disk", e.Site)
	}

	for i, name := range passedOn {
		file, _, err := e.Dir.Open(name)
		if err != nil {
			continue
		}
		if i == 0 && len(passedOn) >= manySyncs {
			_ = unix.Syncfs(int(file.Fd())) // only for speed, as in batch/refused.sh
		}
		if err := errors.Join(file.Sync(), file.Close()); err != nil {
			return job.Failf(definition.ClassSiteTransient, "site %s cannot write an output to disk: %v", e.Site, err)
		}
	}
	return nil
}

// HasRebooted reports whether a power cut may have destroyed what the wrapper has not synced.
func (e *Ended) HasRebooted() bool {
	boot, _ := batch.BootID() // a doubt counts as a restart
	return e.Fence.Boot != "" && e.Fence.Boot != boot
}

func (e *Ended) hasEndedBefore(t time.Time) bool {
	exit, err := os.Lstat(e.Dir.MetaFile(batch.ExitFile))
	return err == nil && exit.ModTime().Before(t)
}
