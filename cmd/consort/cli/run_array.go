package cli

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"time"

	"consort/cmd/consort/cli/receive"
	"consort/shared/delivery"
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

// conflicts has the warnings about tasks that disagree.
var conflicts = map[delivery.Conflict]fileTopic{
	delivery.Contested: lossTopic("several tasks have written different versions of these files (or you have, " +
		"between two submissions), and all versions are kept (each task has its own copy of the project; tasks share " +
		"files only with --chdir)"),
	delivery.Layout: lossTopic("a Zarr store may have wrong values, because several tasks wrote their chunks for " +
		"different versions of its metadata (create the store before you submit the array, or use --chdir)"),
	delivery.Doubt: warningTopic("one task has changed these files, and you get its version, but the site has not " +
		"recorded whether another task has written the old content again"),
}

var displacedVersions = fileTopic{text: "The versions of the other tasks were saved as", isWarning: true}

var incompleteStore = lossTopic("a Zarr store is incomplete, because the array received these files but no task " +
	"returned them (copy them from your project, or run all tasks with --again)")

// fetchTasks is fetchRows for these sweeps.
func (f *scriptFiles) fetchTasks(ctx context.Context, rows []userapi.SweepRow) (ends []error, err error) {
	tasks := make([]receive.Task, len(rows))
	isPending := f.asked.Fetch != nil || f.origin.HasLosses
	for i, row := range rows {
		isDone := f.origin.InPlace != "" || f.origin.HasTask(row.Name, row.Job)
		tasks[i] = receive.Task{Name: row.Name, IsExpired: row.Expired}
		shown := filepath.Join(f.origin.Here, allowedName(row.Name))
		if tasks[i].Job, err = f.jobOfRow(ctx, row, isDone, shown); err != nil {
			return nil, err
		}
		f.sayNotes(tasks[i].Job, shown)
		isPending = isPending || !isDone && !row.Expired && hasEnded(tasks[i].Job)
	}
	if isPending && f.origin.InPlace == "" {
		ended := slices.DeleteFunc(slices.Clone(tasks), func(t receive.Task) bool { return !hasEnded(t.Job) })
		if err := f.deliverTasks(ctx, ended); err != nil {
			return nil, err
		}
	}

	for i, row := range rows {
		if err := f.origin.NoteRow(ctx, f.c, row, tasks[i].Job, f.origin.Results); err != nil {
			return nil, err
		}
		ends = append(ends, endOfScript(tasks[i].Job))
	}
	return ends, nil
}

// deliverTasks delivers all tasks together, so that the result does not depend on which of them are new.
func (f *scriptFiles) deliverTasks(ctx context.Context, tasks []receive.Task) error {
	s, err := f.c.Sweep(ctx, f.asked.Sweep)
	if err != nil {
		return err
	}
	if err := checkIDAsName(s.ID); err != nil {
		return err
	}
	for i, task := range tasks {
		tasks[i].IsExpired = task.IsExpired || task.Job.Phase == string(uws.Archived)
		if tasks[i].IsExpired {
			continue
		}
		if tasks[i].Outputs, err = f.list(ctx, task.Job, f.origin.Results); err != nil {
			return err
		}
	}

	folderOf := func(version string) (script.Folder, error) {
		stored := *s
		stored.DefinitionVersion = cmp.Or(version, s.DefinitionVersion)
		bundle, err := storedBundle(ctx, f.c, &stored)
		if err != nil {
			return nil, err
		}
		return script.FolderOf(bundle)
	}
	report, err := f.origin.DeliverArray(ctx, f.newDelivery(ctx, s.ID, f.origin.Results), tasks, folderOf)

	f.sayReport(report)
	for _, local := range report.Displaced {
		f.say(displacedVersions, local)
	}
	for _, p := range report.Lacking {
		f.say(incompleteStore, filepath.Join(f.origin.Results, p))
	}
	for conflict, paths := range report.Conflicts {
		for _, p := range paths {
			f.say(conflicts[conflict], filepath.Join(f.origin.Results, p))
		}
	}
	return err
}
