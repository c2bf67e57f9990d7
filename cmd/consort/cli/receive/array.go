package receive

import (
	"context"
	"path/filepath"
	"slices"

	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/script"
	"consort/shared/siteapi"
	"consort/shared/uws"
)

// This file is for the tasks of an array, which are combined and then delivered into one directory.

// Task is the current job of a row of an array. An expired one has only the id and the phase of its job.
type Task struct {
	Outputs
	Name      string // of the row
	IsExpired bool
}

// FolderOf returns the files that the tasks with a version of the script have received. The versions can differ after
// --only-failed. The version "" is the one that was submitted last.
type FolderOf func(version string) (script.Folder, error)

// DeliverArray is Deliver for all tasks that have ended, in the order of their rows. d.Job is the id of the sweep.
func (o *Origin) DeliverArray(ctx context.Context, d *delivery.Delivery, tasks []Task, folderOf FolderOf) (Report, error) {
	tasks = slices.Clone(tasks)
	slices.SortStableFunc(tasks, func(a, b Task) int { return a.Job.Created.Compare(b.Job.Created) })

	var held []heldFile
	hasCompleted := true
	results := make([]delivery.Task, len(tasks))
	for i, task := range tasks {
		files, withheld := o.admit(ctx, d, task.Outputs)
		held = append(held, withheld...)
		if task.IsExpired {
			files = o.recordedFiles(d.Dir, task)
		}
		results[i] = delivery.Task{Job: task.Job.ID, Files: files}
		hasCompleted = hasCompleted && task.Job.Phase == string(uws.Completed)
	}
	newest, err := o.addReceived(d, tasks, results, folderOf)
	if err != nil {
		return Report{}, err
	}
	o.markRepeats(d.Dir, tasks, results)

	combined := delivery.Combine(results, newest)
	displaced, err := saveDisplaced(ctx, d, combined.Displaced)
	if err != nil {
		return Report{}, err
	}
	lacking := o.takeCombined(ctx, d, combined.Files, o.replacedStores(tasks))
	d.Started = o.Started
	report, err := o.run(ctx, d, held, hasCompleted)
	if err != nil {
		return report, err
	}

	o.noteTasks(d, tasks, results)
	report.Displaced = displaced
	report.Lacking = lacking
	report.Conflicts = combined.Conflicts
	for _, paths := range report.Conflicts {
		for i, p := range paths {
			paths[i] = filepath.Join(d.Dir, p)
		}
	}
	return report, nil
}

// addReceived sets delivery.Task.Received if the tasks have returned a store. It returns the same for the newest version.
func (o *Origin) addReceived(d *delivery.Delivery, tasks []Task, results []delivery.Task, folderOf FolderOf) (map[string]string, error) {
	byVersion := map[string]map[string]string{}
	for i, task := range tasks {
		if task.IsExpired || len(storesOf(d.Dir, results[i].Files)) == 0 {
			continue
		}
		for _, version := range []string{task.Job.DefinitionVersion, ""} {
			if byVersion[version] != nil {
				continue
			}
			folder, err := folderOf(version)
			if err != nil {
				return nil, err
			}
			byVersion[version] = o.storesIn(d.Dir, folder)
		}
		results[i].Received = byVersion[task.Job.DefinitionVersion]
	}
	return byVersion[""], nil
}

// storesIn returns the SHA-256 of the files in the stores of a folder, by the paths that they get below dir.
func (o *Origin) storesIn(dir string, folder script.Folder) map[string]string {
	var paths []string
	for _, f := range folder {
		paths = append(paths, f.Path)
	}
	units := delivery.FindUnits(paths)

	sums := map[string]string{}
	for _, f := range folder {
		if units.Of(f.Path).Kind != delivery.Store || filelist.IsFolder(f.Path) {
			continue
		}
		if local, whyWithheld := o.Target(dir, f.Path); whyWithheld == "" {
			sums[relative(dir, local)] = f.SHA256
		}
	}
	return sums
}

// saveDisplaced returns where it has saved the versions that have lost a conflict.
func saveDisplaced(ctx context.Context, d *delivery.Delivery, files []*delivery.File) ([]string, error) {
	others := delivery.Delivery{Job: d.Job + "-others", Dir: d.Dir, Files: files, Fetch: d.Fetch, Policy: delivery.Avoid}
	others.Waiting = d.Waiting
	report, err := others.Run(ctx)
	delivery.IgnoreBackups(d.Dir)
	return slices.Concat(report.Paths[delivery.Written], report.Paths[delivery.BesideEdited]), err
}

// takeCombined sets d.Files. A path whose content the server does not have stays as it is. takeCombined returns those
// that lack this content, except the files of expired tasks, which have their own warning.
func (o *Origin) takeCombined(ctx context.Context, d *delivery.Delivery, files []*delivery.File, replaced TaskFiles) (lacking []string) {
	for _, f := range files {
		local := filepath.Join(d.Dir, f.Path)
		if f.Source != nil {
			f.IsRepeat = f.IsRepeat && !replaced.isInStore(local)
			d.Files = append(d.Files, f)
			continue
		}
		d.Others = append(d.Others, f.Path)
		if f.Change == siteapi.PassedOn && o.hashOf(ctx, local) != f.SHA256 {
			lacking = append(lacking, local)
		}
	}
	return lacking
}
