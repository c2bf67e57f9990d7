package cli

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"consort/cmd/consort/cli/ownscript"
	"consort/shared/lazyregexp"
	"consort/shared/script"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// This file is for the sweeps whose rows have no folders: arrays, and sweeps that run in place.

// arrayName matches the name that an array gets by default, and the names of its tasks.
var arrayName = lazyregexp.New(`^([a-z0-9-]+-\d{10})(_\d+)?$`)

// arrayNames has the names of sweeps, by the ids that their tasks see.
func (a *App) arrayNames() memory {
	return memory{filepath.Join(a.stateDir(), "array-names"), 400 * 24 * time.Hour}
}

var contested = warningTopic("several tasks have written different versions of these files, and all versions are " +
	"kept (each task has its own copy of the project; tasks share files only with --chdir)")

var mixedLayouts = warningTopic("a Zarr store may have wrong values, because several tasks wrote their chunks for " +
	"different versions of its metadata (create the store before you submit the array, or use --chdir)")

var incompleteStore = warningTopic("a Zarr store is incomplete, because the array received these files but no task " +
	"returned them (copy them from your project, or run all tasks with --again)")

// fetchTasks is fetchRows for these sweeps. Their rows deliver into one directory, so one follows the other.
func (f *scriptFiles) fetchTasks(ctx context.Context, rows []userapi.SweepRow) (ends []error, _ error) {
	f.array = &ownscript.ArrayRows{Rows: rows}
	f.array.Folder = func(version string) (script.Folder, error) { return f.storedFolder(ctx, version) }

	for _, row := range rows {
		job, err := f.fetchTask(ctx, row)
		if err == nil {
			err = f.noteRow(ctx, row, job, f.origin.Results)
		}
		if err != nil {
			return nil, err
		}
		ends = append(ends, endOfScript(job))
	}

	locals, layouts := f.origin.Contested()
	for _, local := range locals {
		f.say(contested, local)
	}
	for _, local := range layouts {
		f.say(mixedLayouts, local)
	}
	for _, local := range f.origin.MissingInStores(f.array) {
		f.say(incompleteStore, local)
	}
	return ends, nil
}

// storedFolder returns the files of the project in one version of the sweep's script.
func (f *scriptFiles) storedFolder(ctx context.Context, version string) (script.Folder, error) {
	s, err := f.c.Sweep(ctx, f.asked.Sweep)
	if err != nil {
		return nil, err
	}
	s.DefinitionVersion = cmp.Or(version, s.DefinitionVersion)
	bundle, err := storedBundle(ctx, f.c, s)
	if err != nil {
		return nil, err
	}
	return script.FolderOf(bundle)
}

func (f *scriptFiles) fetchTask(ctx context.Context, row userapi.SweepRow) (*userapi.Job, error) {
	shown := filepath.Join(f.origin.Here, allowedName(row.Name))
	isDone := f.origin.InPlace != "" || f.origin.Tasks[row.Name].Job == row.Job && !f.lacksFiles(row.Name)
	if row.Expired && !isDone {
		f.say(warningTopic("the files of these rows have expired"), shown)
	}
	if row.Job == "" || row.Expired {
		return &userapi.Job{ID: row.Job, Phase: row.Phase, Reason: row.Reason}, nil
	}

	if row.Phase == string(uws.Aborted) && !isDone {
		if err := f.awaitFiles(ctx, row.Job); err != nil {
			return nil, err
		}
	}
	job, err := f.c.Job(ctx, row.Job)
	if err != nil {
		return nil, err
	}
	f.sayNotes(job, shown)
	if isDone && f.asked.Fetch == nil || !uws.Phase(job.Phase).Final() {
		return job, nil
	}

	job.Row = row.Name
	f.origin.OnlyAsked = isDone
	return job, f.fetch(ctx, job, f.origin.Results)
}

func (f *scriptFiles) lacksFiles(task string) bool {
	for local := range f.origin.Tasks[task].Files {
		if _, err := os.Lstat(local); errors.Is(err, os.ErrNotExist) {
			return true
		}
	}
	return false
}
