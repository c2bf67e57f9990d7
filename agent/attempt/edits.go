package attempt

import (
	"context"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"consort/agent/attempt/job"
	"consort/agent/inplace"
	"consort/agent/journal"
	"consort/shared/definition"
	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/script"
)

// This file has the files that --with puts into the directory of a job in place.

// editSums returns their SHA-256 by absolute path.
func (a *Attempt) editSums(d *definition.Definition, files script.Folder) map[string]string {
	sums := map[string]string{}
	for _, f := range files {
		if !filelist.IsFolder(f.Path) {
			sums[delivery.WithoutLinks(filepath.Join(a.startDir(d), f.Path))] = f.SHA256
		}
	}
	return sums
}

// waitingInPlace returns inplace.Edits.Waiting.
func (a *Attempt) waitingInPlace() map[string]string {
	jobs := map[string]string{}
	for _, entry := range a.rt.Journal.All() {
		var other entryData
		isWaiting := entry.Stage == journal.Submitting || entry.Stage == journal.Submitted
		if isWaiting && json.Unmarshal(entry.Data, &other) == nil && other.Start != nil {
			jobs[other.Start.Number] = entry.Job
		}
	}
	return jobs
}

func (a *Attempt) putEdits(ctx context.Context, d *definition.Definition, files script.Folder) error {
	modes, err := a.editModes(d.OwnSite().InPlace.Private)
	if err != nil {
		return job.PreparationFailure(err)
	}

	to := &inplace.Folder{Dir: filepath.Clean(a.startDir(d)), Job: a.Lease.Job, Modes: modes}
	backups, err := to.PutEdits(ctx, a.work(), files, d.OwnSite().InPlace.Private)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err != nil {
		return job.Failf(definition.ClassUser, "the job did not start, because a file given with --with cannot be "+
			"written: %v", err)
	}
	if _, err := os.Stat(backups); err == nil {
		a.Notes.Add("the files given with --with replaced existing files; the previous versions are in %s", backups)
	}
	return nil
}

// editModes keeps private what is private on the owner's machine. Other files get the umask of the login.
func (a *Attempt) editModes(private []string) (*inplace.Modes, error) {
	isPrivate := map[string]bool{}
	for _, p := range private {
		original := filepath.Join(a.work(), p)
		info, err := os.Stat(original)
		if err == nil {
			err = os.Chmod(original, info.Mode()&0o700)
		}
		if err != nil {
			return nil, err
		}
		isPrivate[original] = true
	}

	modes := a.outputModes(nil)
	if modes == nil {
		modes = &inplace.Modes{Umask: 0o077}
	}
	modes.IsOfJob = func(original string) bool { return isPrivate[original] }
	return modes, nil
}

// noteChangedEdits is called after the end of the job, whose record names the versions that were sent.
func (a *Attempt) noteChangedEdits(ctx context.Context, d *definition.Definition, files script.Folder) {
	sums := a.editSums(d, files)
	var changed []string
	for _, path := range slices.Sorted(maps.Keys(sums)) {
		if delivery.Hash(ctx, path) != sums[path] && ctx.Err() == nil {
			changed = append(changed, strconv.Quote(path))
		}
	}
	a.Notes.List("these files given with --with were changed at the site, so the job may not have read the versions "+
		"that you uploaded", changed, "")
}
