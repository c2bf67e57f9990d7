package receive

import (
	"context"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/script"
	"consort/shared/siteapi"
	"consort/shared/uws"
)

// This file is for the tasks of an array, which are combined and then delivered into one directory.

// TaskFiles is what the task of an array has delivered.
type TaskFiles struct {
	Job   string            `json:"job"`
	Files map[string]string `json:"files,omitempty"` // SHA-256 by absolute path
}

// HasTask reports whether a task was delivered, and none of its files has been removed since.
func (o *Origin) HasTask(name, job string) bool {
	return o.Tasks[name].Job == job && !slices.ContainsFunc(slices.Collect(maps.Keys(o.Tasks[name].Files)), delivery.IsGone)
}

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
	if err := o.checkPlace(d.Dir); err != nil {
		return Report{}, err
	}
	expired := slices.DeleteFunc(slices.Clone(tasks), func(t Task) bool { return !t.IsExpired })
	tasks = slices.DeleteFunc(slices.Clone(tasks), func(t Task) bool { return t.IsExpired })
	slices.SortStableFunc(tasks, func(a, b Task) int { return a.Job.Created.Compare(b.Job.Created) })
	stores, err := o.receivedStores(d.Dir, tasks, folderOf)
	if err != nil {
		return Report{}, err
	}

	var held []Withheld
	var results []delivery.Task
	for _, task := range tasks {
		files, withheld := o.admit(ctx, d, task.Outputs)
		held = append(held, withheld...)
		results = append(results, delivery.Task{Job: task.Job.ID, Files: files, Received: stores[task.Job.DefinitionVersion]})
	}
	o.markRepeats(d.Dir, tasks, results)
	combined := delivery.Combine(results, stores[""])

	displaced, err := saveDisplaced(ctx, d, combined.Displaced)
	if err != nil {
		return Report{}, err
	}
	lacking := o.takeCombined(ctx, d, combined.Files, expired)
	d.Started = o.Started
	hasCompleted := len(expired) == 0 && !slices.ContainsFunc(tasks, func(t Task) bool { return t.Job.Phase != string(uws.Completed) })
	received := sync.OnceValue(func() map[string]string { return receivedByAll(tasks, folderOf) })
	d.Received = o.given(d, func(p string) bool { return hasCompleted && received()[o.Stored(p)] == o.Sent[p] })
	report, err := o.run(ctx, d, held, hasCompleted)
	if err == nil {
		o.noteTasks(d, tasks, results)
		report.Conflicts, report.Displaced, report.Lacking = combined.Conflicts, displaced, lacking
	}
	return report, err
}

// receivedByAll returns the SHA-256 of the files that all tasks have received, by stored path, or nil if in doubt. Sent
// is only what the latest command has found.
func receivedByAll(tasks []Task, folderOf FolderOf) map[string]string {
	if len(tasks) == 0 || slices.ContainsFunc(tasks, func(t Task) bool { return t.Job.DefinitionVersion != tasks[0].Job.DefinitionVersion }) {
		return nil
	}
	folder, _ := folderOf(tasks[0].Job.DefinitionVersion)
	sums := map[string]string{}
	for _, f := range folder {
		sums[f.Path] = f.SHA256
	}
	return sums
}

// receivedStores returns the stores that the tasks have received, by the version of the script.
func (o *Origin) receivedStores(dir string, tasks []Task, folderOf FolderOf) (map[string]delivery.Stores, error) {
	var marks []string
	isWanted := map[string]bool{}
	for _, task := range tasks {
		for _, f := range task.Files {
			if delivery.IsStoreMark(path.Base(f.Path)) {
				marks = append(marks, f.Path)
				isWanted[task.Job.DefinitionVersion] = true
				isWanted[""] = true
			}
		}
	}

	stores := map[string]delivery.Stores{}
	for version := range isWanted {
		folder, err := folderOf(version)
		if err != nil {
			return nil, err
		}
		stores[version] = o.storesIn(dir, folder, marks)
	}
	return stores, nil
}

// storesIn returns the stores of a folder, with the paths that they get below dir. A directory is also a store if it has
// only chunks, and a task has added one of the marks.
func (o *Origin) storesIn(dir string, folder script.Folder, marks []string) delivery.Stores {
	paths := slices.Clone(marks)
	for _, f := range folder {
		paths = append(paths, f.Path)
	}
	units := delivery.FindUnits(paths)

	stores := delivery.Stores{}
	for _, f := range folder {
		unit := units.Of(f.Path)
		if unit.Kind != delivery.Store || filelist.IsFolder(f.Path) {
			continue
		}
		if local, whyWithheld := o.Target(dir, f.Path); whyWithheld == "" {
			p := relative(dir, local)
			store := strings.TrimSuffix(p, f.Path[len(unit.Path):])
			if stores[store] == nil {
				stores[store] = map[string]string{}
			}
			stores[store][p] = f.SHA256
		}
	}
	return stores
}

// saveDisplaced returns where it has saved the versions that have lost a conflict.
func saveDisplaced(ctx context.Context, d *delivery.Delivery, files []*delivery.File) ([]string, error) {
	others := delivery.Delivery{Job: d.Job + "-others", Dir: d.Dir, Files: files, Policy: delivery.Avoid, Waiting: d.Waiting}
	others.Fetch = func(staging string, files []*delivery.File) error {
		err := d.Fetch(staging, files)
		for _, f := range files {
			_ = os.Chmod(filepath.Join(staging, f.Staged), 0o600) // the file with the real name may be private
		}
		return err
	}
	report, err := others.Run(ctx)
	delivery.IgnoreBackups(d.Dir)
	return slices.Concat(report.Paths[delivery.Written], report.Paths[delivery.Identical], report.Paths[delivery.BesideEdited]), err
}

// markRepeats marks the files that their tasks have delivered before; --fetch can add further ones. With any new job,
// the stores are merged again, because they can have the changes of a replaced job, or were submitted anew.
func (o *Origin) markRepeats(dir string, tasks []Task, results []delivery.Task) {
	hasNewJob := slices.ContainsFunc(tasks, func(t Task) bool { return o.Tasks[t.Name].Job != t.Job.ID })
	for i, task := range tasks {
		record := o.Tasks[task.Name]
		results[i].IsMergedAgain = hasNewJob
		for _, f := range results[i].Files {
			f.IsRepeat = record.Job == task.Job.ID && (record.Files[filepath.Join(dir, f.Path)] != "" || !results[i].HasWritten(f))
		}
	}
}

// takeCombined sets d.Files. The files of expired tasks stay unless another task has written them. So do the files of a
// store that no task has returned; takeCombined returns those that are not here.
func (o *Origin) takeCombined(ctx context.Context, d *delivery.Delivery, files []*delivery.File, expired []Task) (lacking []string) {
	isOfExpired := map[string]bool{}
	for _, task := range expired {
		for local := range o.Tasks[task.Name].Files {
			isOfExpired[local] = true
			d.Others = append(d.Others, relative(d.Dir, local))
		}
	}

	for _, f := range files {
		local := filepath.Join(d.Dir, f.Path)
		switch {
		case isOfExpired[local] && f.Change == siteapi.PassedOn && !delivery.IsStoreMark(path.Base(f.Path)):
		case f.Source != nil:
			d.Files = append(d.Files, f)
		default:
			d.Others = append(d.Others, f.Path)
			if delivery.IsStoreMark(path.Base(f.Path)) {
				d.Marks = append(d.Marks, f.Path)
			}
			if o.hashOf(ctx, local) != f.SHA256 {
				lacking = append(lacking, f.Path)
			}
		}
	}
	return lacking
}

// noteTasks records the delivered tasks. Of the files that many have passed on, only one task's record has each.
func (o *Origin) noteTasks(d *delivery.Delivery, tasks []Task, results []delivery.Task) {
	isDelivered := map[any]bool{}
	for _, f := range d.Files {
		isDelivered[f.Source] = true
	}
	if o.Tasks == nil {
		o.Tasks = map[string]TaskFiles{}
	}

	for i, task := range tasks {
		o.Tasks[task.Name] = TaskFiles{task.Job.ID, map[string]string{}}
		for _, f := range results[i].Files {
			if results[i].HasWritten(f) || isDelivered[f.Source] {
				o.Tasks[task.Name].Files[filepath.Join(d.Dir, f.Path)] = f.SHA256
			}
		}
	}
}
