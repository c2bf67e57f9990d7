package ownerdir

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"consort/agent/attempt/job"
	"consort/agent/attempt/workspace"
	"consort/agent/attempt/workspace/project"
	"consort/agent/inplace"
	"consort/shared/definition"
	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/script"
)

// This file has the files that --with puts into the directory of a job in place.

// editSums returns their SHA-256 by absolute path.
func (w *Workspace) editSums(d *definition.Definition, files script.Folder) map[string]string {
	sums := map[string]string{}
	for _, f := range files {
		if !filelist.IsFolder(f.Path) {
			sums[delivery.WithoutLinks(filepath.Join(w.startDir(d), f.Path))] = f.SHA256
		}
	}
	return sums
}

func (w *Workspace) putEdits(ctx context.Context, on *workspace.OnDisk, d *definition.Definition, files script.Folder) error {
	modes, err := editModes(on, d.OwnSite().InPlace.Private)
	if err != nil {
		return job.PreparationFailure(err)
	}

	to := &inplace.Folder{Dir: filepath.Clean(w.startDir(d)), Job: w.Lease.Job, Modes: modes}
	backups, err := to.PutEdits(ctx, on.Work(), files, d.OwnSite().InPlace.Private)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err != nil {
		return job.Failf(definition.ClassUser, "the job did not start, because a file given with --with cannot be "+
			"written: %v", err)
	}
	if _, err := os.Stat(backups); err == nil {
		w.Notes.Add("the files given with --with replaced existing files; the previous versions are in %s", backups)
	}
	return nil
}

// editModes keeps private what is private on the owner's machine. Other files get the umask of the login.
func editModes(on *workspace.OnDisk, private []string) (*inplace.Modes, error) {
	isPrivate := map[string]bool{}
	for _, p := range private {
		original := filepath.Join(on.Work(), p)
		info, err := os.Stat(original)
		if err == nil {
			err = os.Chmod(original, info.Mode()&0o700)
		}
		if err != nil {
			return nil, err
		}
		isPrivate[original] = true
	}

	modes := project.OutputModes(on, nil)
	if modes == nil {
		modes = &inplace.Modes{Umask: 0o077}
	}
	modes.IsOfJob = func(original string) bool { return isPrivate[original] }
	return modes, nil
}

// noteChangedEdits is called after the end of the job, whose record names the versions that were sent.
func (w *Workspace) noteChangedEdits(ctx context.Context, d *definition.Definition, files script.Folder) {
	sums := w.editSums(d, files)
	var changed []string
	for _, path := range slices.Sorted(maps.Keys(sums)) {
		if delivery.Hash(ctx, path) != sums[path] && ctx.Err() == nil {
			changed = append(changed, strconv.Quote(path))
		}
	}
	w.Notes.List("these files given with --with were changed at the site, so the job may not have read the versions "+
		"that you uploaded", changed, "")
}

// waitingNumbers returns inplace.Edits.Waiting.
func waitingNumbers(others workspace.Neighbours) map[string]string {
	jobs := map[string]string{}
	for id, p := range others.Waiting() {
		if p.Start != nil {
			jobs[p.Start.Number] = id
		}
	}
	return jobs
}
