package receive

import (
	"maps"
	"os"
	"path/filepath"
	"slices"

	"consort/cmd/consort/cli/project"
	"consort/shared/delivery"
	"consort/shared/siteapi"
)

// This file is the record of the tasks of an array that were delivered.

// TaskFiles is what the task of an array has delivered. Its paths are absolute.
type TaskFiles struct {
	Job     string            `json:"job"`
	Files   map[string]string `json:"files,omitempty"`   // SHA-256; in Stores, also of files that it has only passed on
	Stores  map[string]bool   `json:"stores,omitempty"`  // the Zarr stores that it has returned
	Changes map[string]string `json:"changes,omitempty"` // the Files in these stores that it has written
}

// isInStore reports whether a file is in one of the Stores.
func (t TaskFiles) isInStore(local string) bool {
	for dir := range project.WithFolders(filepath.ToSlash(local)) {
		if t.Stores[dir] {
			return true
		}
	}
	return false
}

// HasTask reports whether a task was delivered, and none of its files has been removed since.
func (o *Origin) HasTask(name, job string) bool {
	task := o.Tasks[name]
	return task.Job == job && !slices.ContainsFunc(slices.Collect(maps.Keys(task.Files)), isGone)
}

// deliveredByTasks returns the contents that the tasks of an array have delivered, by their absolute paths.
func (o *Origin) deliveredByTasks() map[string][]string {
	sums := map[string][]string{}
	for _, task := range o.Tasks {
		for local, sum := range task.Files {
			sums[local] = append(sums[local], sum)
		}
	}
	return sums
}

// markRepeats marks the files that their tasks have delivered before; --fetch can add further ones.
func (o *Origin) markRepeats(dir string, tasks []Task, results []delivery.Task) {
	for i, task := range tasks {
		record := o.Tasks[task.Name]
		for _, f := range results[i].Files {
			local := filepath.Join(dir, f.Path)
			f.IsRepeat = record.Job == task.Job.ID && (record.Files[local] != "" || !results[i].HasWritten(f))
		}
	}
}

// recordedFiles returns what an expired task has written, if it was delivered.
func (o *Origin) recordedFiles(dir string, task Task) (files []*delivery.File) {
	record := o.Tasks[task.Name]
	if record.Job != task.Job.ID {
		return nil
	}

	for local, sum := range record.Files {
		if !record.isInStore(local) || record.Changes[local] != "" {
			files = append(files, &delivery.File{Path: relative(dir, local), SHA256: sum, Change: siteapi.Written})
		}
	}
	return files
}

// replacedStores returns the stores that still have the changes of a task's earlier job.
func (o *Origin) replacedStores(tasks []Task) TaskFiles {
	replaced := TaskFiles{Stores: map[string]bool{}}
	for _, task := range tasks {
		if record := o.Tasks[task.Name]; record.Job != task.Job.ID {
			maps.Copy(replaced.Stores, record.Stores)
		}
	}
	return replaced
}

// noteTasks records the delivered tasks. Of the files that many have passed on, only one task's record has each.
func (o *Origin) noteTasks(d *delivery.Delivery, tasks []Task, results []delivery.Task) {
	isDelivered := map[Source]bool{}
	for _, f := range d.Files {
		isDelivered[f.Source.(Source)] = true
	}
	if o.Tasks == nil {
		o.Tasks = map[string]TaskFiles{}
	}

	for i, task := range tasks {
		if task.IsExpired {
			continue
		}
		record := TaskFiles{task.Job.ID, map[string]string{}, storesOf(d.Dir, results[i].Files), map[string]string{}}
		for _, f := range results[i].Files {
			local, isWritten := filepath.Join(d.Dir, f.Path), results[i].HasWritten(f)
			if isWritten || isDelivered[f.Source.(Source)] {
				record.Files[local] = f.SHA256
			}
			if isWritten && record.isInStore(local) {
				record.Changes[local] = f.SHA256
			}
		}
		o.Tasks[task.Name] = record
		_ = os.RemoveAll(delivery.Staging(d.Dir, task.Job.ID)) // older clients have staged each task by itself
	}
}

// storesOf returns TaskFiles.Stores for the files of a task.
func storesOf(dir string, files []*delivery.File) map[string]bool {
	var paths []string
	for _, f := range files {
		paths = append(paths, f.Path)
	}
	stores := map[string]bool{}
	for p, kind := range delivery.FindUnits(paths) {
		if kind == delivery.Store {
			stores[filepath.ToSlash(filepath.Join(dir, p))] = true
		}
	}
	return stores
}
