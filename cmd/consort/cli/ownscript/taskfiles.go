package ownscript

import (
	"maps"
	"path/filepath"
	"slices"

	"consort/shared/delivery"
)

// TaskFiles is what the task of an array has delivered.
type TaskFiles struct {
	Job   string            `json:"job"`
	Files map[string]string `json:"files,omitempty"` // SHA-256 by local path

	// Stores are the Zarr stores among Files. An older client has recorded none.
	Stores delivery.Datasets `json:"stores,omitempty"`
	// Changes has the files in these stores that the task has written, and with the value "" those that it has removed.
	Changes map[string]string `json:"changes,omitempty"`
	// Layouts has the metadata files that describe the chunks which the task has written.
	Layouts map[string]string `json:"layouts,omitempty"`
}

// Contested returns the local paths to which several tasks have written different content. layouts are the metadata
// files of which the tasks have written, or have written chunks for, different versions.
func (o *Origin) Contested() (locals, layouts []string) {
	written := hashes{}
	for _, task := range o.Tasks {
		for local, sum := range task.written() {
			if earlier, isKnown := written[local]; isKnown && earlier != sum {
				locals = append(locals, local)
			}
			written[local] = sum
		}
	}

	for _, task := range o.Tasks {
		for local, sum := range task.Layouts {
			if other, isWritten := written[local]; isWritten && other != sum {
				layouts = append(layouts, local)
			}
			written[local] = sum
		}
	}
	slices.Sort(locals)
	slices.Sort(layouts)
	return slices.Compact(locals), slices.Compact(layouts)
}

// written leaves out the files of stores that the task has only passed on. A removed file has the value "", unless the
// task has created its store anew.
func (t TaskFiles) written() hashes {
	written := hashes{}
	for local, sum := range t.Files {
		if t.Stores.Of(filepath.ToSlash(local)) == "" {
			written[local] = sum
		}
	}

	recreated := delivery.Datasets{}
	for local, sum := range t.Changes {
		if sum != "" && delivery.IsStoreMark(filepath.Base(local)) {
			recreated[filepath.ToSlash(filepath.Dir(local))] = true
		}
	}
	for local, sum := range t.Changes {
		if sum != "" || delivery.IsStoreMark(filepath.Base(local)) || recreated.Of(filepath.ToSlash(local)) == "" {
			written[local] = sum
		}
	}
	return written
}

func (o *Origin) noteTask(name string, d *delivery.Delivery, stores sharedStores) {
	task := TaskFiles{
		Job: d.Job, Files: hashes{},
		Stores: stores.stores, Changes: stores.changes, Layouts: stores.layouts,
	}
	if earlier := o.Tasks[name]; o.OnlyAsked {
		task.Files = merged(earlier.Files, task.Files)
		task.Stores = merged(earlier.Stores, task.Stores)
		task.Changes = merged(earlier.Changes, task.Changes)
		task.Layouts = merged(earlier.Layouts, task.Layouts)
	}
	for _, f := range d.Files {
		task.Files[f.Path] = f.SHA256()
	}
	if o.Tasks == nil {
		o.Tasks = map[string]TaskFiles{}
	}
	o.Tasks[name] = task
}

func merged[M ~map[string]V, V any](earlier, later M) M {
	if earlier == nil {
		return later
	}
	all := maps.Clone(earlier)
	maps.Copy(all, later)
	return all
}
