package published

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

	"consort/agent/attempt/job"
	"consort/agent/attempt/workspace"
	"consort/agent/jobfile"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/siteapi"
)

// This file begins a later part of a code with checkpoints.

// dateBeforeCheckpoint dates the given files. In a later part, the inputs are just older than the oldest file of the
// checkpoint, as they were when the code wrote that file.
func dateBeforeCheckpoint(r *workspace.Described) (*workspace.Ready, error) {
	oldest, err := r.Now()
	if err != nil {
		return nil, err
	}
	var restored time.Time
	if hasSavedStates(r.Job) {
		restored = oldest
	}
	beforeJob := r.Lease.Created.Add(-24 * time.Hour) // the code has copied such a time; no clock is that wrong
	for _, saved := range restoredTimes(r.Job, restored) {
		if saved.Before(oldest) && saved.After(beforeJob) {
			oldest = saved
		}
	}
	return r.SetTimes(workspace.InputTimeBefore(oldest))
}

// placeCheckpoint puts the files that an earlier part has saved into the working directory. They replace writable
// inputs. It returns the argument of restoredTimes.
func placeCheckpoint(
	ctx context.Context, o *workspace.OnDisk, d *definition.Definition,
) (restored time.Time, err error) {
	if len(o.Lease.Checkpoint) == 0 {
		return restored, nil
	}
	if err := checkSaved(o.Job, d, o.Endings); err != nil {
		return restored, err
	}
	work, err := o.Dir.OpenFolder(o.Work())
	if err != nil {
		return restored, job.PreparationFailure(err)
	}
	defer work.Close()

	if hasSavedStates(o.Job) { // an older agent may have given the inputs other names
		if restored, err = removeCovered(work, d, o.Endings); err != nil {
			return restored, job.PreparationFailure(err)
		}
	}
	if err := o.PlaceSaved(ctx, work, o.Lease.Checkpoint); err != nil {
		return restored, err
	}
	if err := restoreStates(o.Job, work, restored); err != nil {
		return restored, job.PreparationFailure(err)
	}
	return restored, nil
}

// checkSaved refuses a checkpoint that the definition cannot have made, and notes what it lacks.
func checkSaved(j *job.Job, d *definition.Definition, endings map[string]string) error {
	var paths, unmatched []string
	for _, f := range j.Lease.Checkpoint {
		if err := filelist.CheckPath(strings.TrimSuffix(f.Path, "/")); err != nil {
			return j.PolicyFailure(fmt.Errorf("the file %.200q of the checkpoint: %w", f.Path, err))
		}
		paths = append(paths, f.Path)
	}
	if err := d.CheckCheckpointPaths(paths, endings); err != nil {
		return j.PolicyFailure(err)
	}

	for _, entry := range d.Checkpoint.Unmatched(paths) {
		unmatched = append(unmatched, strconv.Quote(entry))
	}
	j.Notes.List("these entries in checkpoint.files matched no file, so the code continued without them", unmatched, "")
	if !hasSavedStates(j) {
		j.Notes.Add("the checkpoint files lost their modification times and permissions, because they were saved by " +
			"an older agent or before the coordinators were upgraded; a code that picks its newest file by time " +
			"may have picked the wrong one")
	}
	return nil
}

func hasSavedStates(j *job.Job) bool {
	return slices.ContainsFunc(j.Lease.Checkpoint, func(f siteapi.SavedFile) bool { return f.Mode != 0 })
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

// restoreStates gives the files and folders of the checkpoint their times and modes, each folder after its content.
func restoreStates(j *job.Job, work *os.Root, restored time.Time) error {
	modes, times := map[string]uint32{}, restoredTimes(j, restored)
	for _, f := range j.Lease.Checkpoint {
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
func restoredTimes(j *job.Job, restored time.Time) map[string]time.Time {
	newestFirst := slices.Clone(j.Lease.Checkpoint)
	slices.SortFunc(newestFirst, func(x, y siteapi.SavedFile) int { return cmp.Compare(y.ModifiedNs, x.ModifiedNs) })

	times, later := map[string]time.Time{}, restored
	for i, f := range newestFirst {
		switch saved := time.Unix(0, f.ModifiedNs); {
		case restored.IsZero():
			later = j.Lease.Created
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
