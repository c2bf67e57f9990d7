package attempt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"consort/agent/attempt/job"
	"consort/agent/jobfile"
	"consort/agent/staging"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/siteapi"
)

// placeCheckpoint puts the files that an earlier part has saved into the working directory. They replace writable
// inputs. It returns the argument of restoredTimes.
func (a *Attempt) placeCheckpoint(
	ctx context.Context, d *definition.Definition, endings map[string]string,
) (restored time.Time, err error) {
	if len(a.Lease.Checkpoint) == 0 {
		return restored, nil
	}
	if err := a.checkSaved(d, endings); err != nil {
		return restored, err
	}
	work, err := a.Dir.OpenFolder(a.work())
	if err != nil {
		return restored, job.PreparationFailure(err)
	}
	defer work.Close()

	if a.hasSavedStates() { // an older agent may have given the inputs other names
		if restored, err = removeCovered(work, d, endings); err != nil {
			return restored, job.PreparationFailure(err)
		}
	}
	if err := a.placeAllSaved(ctx, work, a.Lease.Checkpoint); err != nil {
		return restored, err
	}
	if err := a.restoreStates(work, restored); err != nil {
		return restored, job.PreparationFailure(err)
	}
	return restored, nil
}

// checkSaved refuses a checkpoint that the definition cannot have made, and notes what it lacks.
func (a *Attempt) checkSaved(d *definition.Definition, endings map[string]string) error {
	var paths, unmatched []string
	for _, f := range a.Lease.Checkpoint {
		if err := filelist.CheckPath(strings.TrimSuffix(f.Path, "/")); err != nil {
			return a.PolicyFailure(fmt.Errorf("the file %.200q of the checkpoint: %w", f.Path, err))
		}
		paths = append(paths, f.Path)
	}
	if err := d.CheckCheckpointPaths(paths, endings); err != nil {
		return a.PolicyFailure(err)
	}

	for _, entry := range d.Checkpoint.Unmatched(paths) {
		unmatched = append(unmatched, strconv.Quote(entry))
	}
	a.Notes.List("these entries in checkpoint.files matched no file, so the code continued without them", unmatched, "")
	if !a.hasSavedStates() {
		a.Notes.Add("the checkpoint files lost their modification times and permissions, because they were saved by " +
			"an older agent or before the coordinators were upgraded; a code that picks its newest file by time " +
			"may have picked the wrong one")
	}
	return nil
}

func (a *Attempt) hasSavedStates() bool {
	return slices.ContainsFunc(a.Lease.Checkpoint, func(f siteapi.SavedFile) bool { return f.Mode != 0 })
}

// removeCovered removes the writable inputs that a checkpoint would have, so that those which the code has deleted do
// not come back. It returns the time by the clock of the file system, which can differ from the agent's clock.
func removeCovered(work *os.Root, d *definition.Definition, endings map[string]string) (time.Time, error) {
	matches, err := d.MatchCheckpoint(definition.WorkFolder{FS: jobfile.FS(work), Endings: endings})
	for _, m := range matches {
		for _, f := range m.Files {
			if !filelist.IsFolder(f.Path) && f.Name == "" && f.Target == "" {
				if removed := work.Remove(f.Path); !errors.Is(removed, fs.ErrNotExist) { // it can be in two matches
					err = errors.Join(err, removed)
				}
			}
		}
	}
	info, statErr := work.Stat(".")
	if err := errors.Join(err, statErr); err != nil {
		return time.Time{}, err
	}
	return info.ModTime(), nil
}

func (a *Attempt) placeAllSaved(ctx context.Context, work *os.Root, saved []siteapi.SavedFile) error {
	var files []siteapi.File
	var total int64
	for _, f := range saved {
		files, total = append(files, f.File), total+f.Size
	}
	ctx, stop := a.rt.Client.ShowTransfer(ctx, a.Ref(), "checkpoint: fetched", total)
	defer stop()
	a.Prefetch(ctx, files)

	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(job.ParallelFetches)
	for _, f := range files {
		g.Go(func() error { return a.placeSaved(ctx, work, f) })
	}
	return g.Wait()
}

func (a *Attempt) placeSaved(ctx context.Context, work *os.Root, f siteapi.File) error {
	if err := work.MkdirAll(path.Dir(f.Path), 0o700); err != nil {
		return job.PreparationFailure(err)
	}
	if filelist.IsFolder(f.Path) {
		return nil
	}
	if err := a.Fetch(ctx, f.SHA256, f.Size); err != nil {
		return fmt.Errorf("fetch %s of the checkpoint: %w", f.Path, err)
	}

	err := a.rt.Cache.Use(f.SHA256, func(src *os.File) error {
		if err := work.RemoveAll(f.Path); err != nil {
			return err
		}
		dst, err := work.OpenFile(f.Path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
		if err != nil {
			return err
		}
		return errors.Join(staging.CopyVerified(ctx, dst, src, f.SHA256), dst.Close())
	})
	return restoreFailure(ctx, err)
}

func restoreFailure(ctx context.Context, err error) error {
	if err == nil || ctx.Err() != nil {
		return err
	}
	return job.PreparationFailure(err)
}

// restoreStates gives the files and folders of the checkpoint their times and modes, each folder after its content.
func (a *Attempt) restoreStates(work *os.Root, restored time.Time) error {
	modes, times := map[string]uint32{}, a.restoredTimes(restored)
	for _, f := range a.Lease.Checkpoint {
		modes[f.Path] = f.Mode
	}
	for _, p := range slices.Backward(slices.Sorted(maps.Keys(times))) {
		name := strings.TrimSuffix(p, "/")
		err := work.Chtimes(name, time.Now(), times[p])
		if err == nil && modes[p] != 0 {
			err = work.Chmod(name, fs.FileMode(modes[p]).Perm())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// restoredTimes returns the times that the paths of the checkpoint get. A folder that it does not list gets the time of
// its newest content.
//
// All are before restored, the time of the file system before the code starts: the clock of the earlier site may have
// been ahead. Their order stays. If restored is zero, the times are not known, and all get the job's time of creation.
func (a *Attempt) restoredTimes(restored time.Time) map[string]time.Time {
	newestFirst := slices.Clone(a.Lease.Checkpoint)
	slices.SortFunc(newestFirst, func(x, y siteapi.SavedFile) int { return cmp.Compare(y.ModifiedNs, x.ModifiedNs) })

	times, later := map[string]time.Time{}, restored
	for i, f := range newestFirst {
		switch saved := time.Unix(0, f.ModifiedNs); {
		case restored.IsZero():
			later = a.Lease.Created
		case i > 0 && f.ModifiedNs == newestFirst[i-1].ModifiedNs:
		case saved.Before(later):
			later = saved
		default:
			later = later.Add(-time.Second)
		}
		times[f.Path] = later
		for dir := path.Dir(strings.TrimSuffix(f.Path, "/")); dir != "." && times[dir+"/"].IsZero(); dir = path.Dir(dir) {
			times[dir+"/"] = later
		}
	}
	return times
}
