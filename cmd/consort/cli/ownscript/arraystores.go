package ownscript

import (
	"maps"
	"path/filepath"
	"slices"

	"consort/shared/delivery"
)

// This file is for the Zarr stores that several tasks of an array fill. Each task returns its whole copy of such a
// store. After the first task, only the changes of a task are delivered, so that the chunks of the other tasks stay.

// sharedStores are the stores among the outputs of one task.
type sharedStores struct {
	origin *Origin
	task   string
	dir    string // into which the tasks deliver
	stores delivery.Datasets
}

func (o *Origin) storesOf(task string, d *delivery.Delivery) sharedStores {
	s := sharedStores{origin: o, task: task, dir: d.Dir}
	if !o.IsArray || o.OnlyAsked {
		return s
	}

	var paths []string
	for _, f := range d.Files {
		paths = append(paths, filepath.ToSlash(f.Path))
	}
	s.stores = delivery.FindStores(paths)
	return s
}

// storeOf returns the store that has a file, or "".
func (s sharedStores) storeOf(local string) string { return s.stores.Of(filepath.ToSlash(local)) }

// isAsSent reports whether a file has the content with which the tasks have started.
func (s sharedStores) isAsSent(local, sum string) bool {
	below, _ := filepath.Rel(s.dir, local) // both are absolute
	return s.origin.Sent[filepath.ToSlash(below)] == sum
}

// otherTasks returns the delivered files of the other tasks. It returns nil if this task has no store.
func (s sharedStores) otherTasks() (all []map[string]string) {
	for name, task := range s.origin.Tasks {
		if name != s.task && len(s.stores) > 0 {
			all = append(all, task.Files)
		}
	}
	return all
}

// keepOtherTasks changes a delivery so that it undoes nothing that another task has written or removed in a store.
func (s sharedStores) keepOtherTasks(d *delivery.Delivery) {
	versions := map[string][]map[string]string{} // for each store, the files of the tasks that have delivered it
	for _, files := range s.otherTasks() {
		isListed := map[string]bool{}
		for local, sum := range files {
			store := s.storeOf(local)
			if store == "" {
				continue
			}
			if !isListed[store] {
				isListed[store] = true
				versions[store] = append(versions[store], files)
			}
			if !s.isAsSent(local, sum) {
				d.Others = append(d.Others, local)
			}
		}
	}

	var needed []*delivery.File
	for _, f := range d.Files {
		differs := func(files map[string]string) bool { return files[f.Path] != f.SHA256() }
		if slices.ContainsFunc(versions[s.storeOf(f.Path)], differs) && s.isAsSent(f.Path, f.SHA256()) {
			d.Others = append(d.Others, f.Path)
		} else {
			needed = append(needed, f)
		}
	}
	d.Files = needed
}

// forgetReplaced removes from the records of the other tasks the unchanged files that this task has changed or removed.
// Such a file is neither contested nor missing.
func (s sharedStores) forgetReplaced(d *delivery.Delivery) {
	isKept := map[string]bool{}
	for _, local := range d.Others {
		isKept[local] = true
	}
	for _, f := range d.Files {
		isKept[f.Path] = s.isAsSent(f.Path, f.SHA256())
	}

	for _, files := range s.otherTasks() {
		maps.DeleteFunc(files, func(local, sum string) bool {
			return !isKept[local] && s.storeOf(local) != "" && s.isAsSent(local, sum)
		})
	}
}
