package attempt

import (
	"context"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"consort/agent/inplace"
	"consort/agent/journal"
	"consort/shared/definition"
	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/script"
)

// This file has the files that --with puts into the directory of a job in place.

// edits are the small files among them, such as parameters. Other jobs in that directory can replace them.
type edits struct {
	Number string            `json:"number"` // see definition.InPlace
	SHA256 map[string]string `json:"sha256"` // by absolute path
}

// describeEdits returns nil for a job without such files.
func (a *Attempt) describeEdits(d *definition.Definition, files script.Folder) *edits {
	const most = 50
	place := d.OwnSite().InPlace
	if place == nil || len(files) == 0 {
		return nil
	}

	e := &edits{Number: place.Number, SHA256: map[string]string{}}
	for _, f := range slices.Backward(files) { // the newest first
		if !filelist.IsFolder(f.Path) && f.Size <= maxSearchedInput && len(e.SHA256) < most {
			e.SHA256[delivery.WithoutLinks(filepath.Join(a.startDir(d), f.Path))] = f.SHA256
		}
	}
	return e
}

// checkWaitingJobs refuses to replace a file that a job in the batch queue has brought along.
func (a *Attempt) checkWaitingJobs(ctx context.Context) error {
	own := a.data.Edits
	for _, entry := range a.rt.Journal.All() {
		var other entryData
		isWaiting := entry.Stage == journal.Submitting || entry.Stage == journal.Submitted
		if !isWaiting || json.Unmarshal(entry.Data, &other) != nil {
			continue
		}
		if other.Edits == nil || other.Edits.Number == own.Number {
			continue
		}

		for path, sum := range other.Edits.SHA256 {
			isReplaced := own.SHA256[path] != "" && own.SHA256[path] != sum
			if isReplaced && delivery.Hash(ctx, path) == sum {
				return failf(definition.ClassUser, "job %s has not started yet, and needs its own version of %s. Give your "+
					"file another name, wait for that job with --after, or abort it", entry.Job, path)
			}
		}
	}
	return nil
}

func (a *Attempt) putEdits(ctx context.Context, d *definition.Definition, files script.Folder) error {
	if err := a.checkWaitingJobs(ctx); err != nil {
		return err
	}
	modes, err := a.editModes(d.OwnSite().InPlace.Private)
	if err != nil {
		return preparationFailure(err)
	}

	to := &inplace.Folder{Dir: filepath.Clean(a.startDir(d)), Job: a.lease.Job, Modes: modes}
	backups, err := to.PutEdits(ctx, a.work(), files)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err != nil {
		return failf(definition.ClassUser, "the job has not started, because a file of --with cannot be put in place: %v", err)
	}
	if _, err := os.Stat(backups); err == nil {
		a.notef("--with has replaced files; their previous versions are in %s", backups)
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
func (a *Attempt) noteChangedEdits(ctx context.Context) {
	if a.data.Edits == nil {
		return
	}
	var changed []string
	for _, path := range slices.Sorted(maps.Keys(a.data.Edits.SHA256)) {
		if delivery.Hash(ctx, path) != a.data.Edits.SHA256[path] && ctx.Err() == nil {
			changed = append(changed, strconv.Quote(path))
		}
	}
	a.noteList("these files of --with have changed at the site, so the job may have read other versions", changed, "")
}
