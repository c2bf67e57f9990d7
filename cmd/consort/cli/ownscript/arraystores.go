package ownscript

import (
	"maps"
	"path/filepath"
	"slices"

	"consort/shared/delivery"
	"consort/shared/script"
	"consort/shared/userapi"
)

// This file is for the Zarr stores that several tasks of an array fill. Each task returns its whole copy of such a
// store. After the first task, only the changes of a task are delivered, so that the chunks of the other tasks stay.

// ArrayRows are the current rows of an array, whose tasks deliver into one directory.
type ArrayRows struct {
	Rows []userapi.SweepRow
	// Folder returns the files that the tasks with a version of the script have received. The versions can differ after
	// --only-failed.
	Folder func(version string) (script.Folder, error)

	received map[string]hashes // the files in stores, by version
}

// hashes has the SHA-256 of files by their local paths.
type hashes = map[string]string

// taskCopy is the project of one task, before and after the task has run.
type taskCopy struct{ before, after hashes }

func (c taskCopy) hasChanged(local string) bool { return c.before[local] != c.after[local] }

// sharedStores are the stores among the outputs of one task.
type sharedStores struct {
	stores delivery.Datasets
	own    taskCopy
	others map[string][]taskCopy // for each store, the other tasks that have delivered it
}

// storesOf compares the delivery of a task with those of the other tasks.
func (o *Origin) storesOf(out Outputs, d *delivery.Delivery) (s sharedStores, err error) {
	if out.Array == nil || o.OnlyAsked {
		return s, nil
	}
	s.own.after = hashes{}
	var paths []string
	for _, f := range d.Files {
		s.own.after[f.Path] = f.SHA256()
		paths = append(paths, filepath.ToSlash(f.Path))
	}
	if s.stores = delivery.FindStores(paths); len(s.stores) == 0 {
		return s, nil
	}

	s.others = map[string][]taskCopy{}
	for _, row := range out.Array.Rows {
		task := o.Tasks[row.Name]
		if row.Name == out.Task || task.Job != row.Job { // an earlier job of the row belongs to an earlier run
			continue
		}
		for store := range s.storesIn(task.Files) {
			before, err := o.receivedStores(out.Array, row.DefinitionVersion, d.Dir)
			if err != nil {
				return s, err
			}
			s.others[store] = append(s.others[store], taskCopy{before: before, after: task.Files})
		}
	}

	if len(s.others) > 0 {
		s.own.before, err = o.receivedStores(out.Array, out.Job.DefinitionVersion, d.Dir)
	}
	return s, err
}

// receivedStores returns the files in stores that a version of the script has, by the paths that they get in dir.
func (o *Origin) receivedStores(array *ArrayRows, version, dir string) (hashes, error) {
	if known := array.received[version]; known != nil {
		return known, nil
	}
	folder, err := array.Folder(version)
	if err != nil {
		return nil, err
	}

	var paths []string
	for _, f := range folder {
		paths = append(paths, f.Path)
	}
	stores := delivery.FindStores(paths)
	files := hashes{}
	for _, f := range folder {
		if stores.Of(f.Path) != "" {
			local, _ := o.Target(dir, f.Path) // a withheld file is in no delivery
			files[local] = f.SHA256
		}
	}

	if array.received == nil {
		array.received = map[string]hashes{}
	}
	array.received[version] = files
	return files, nil
}

// storeOf returns the store that has a file, or "".
func (s sharedStores) storeOf(local string) string { return s.stores.Of(filepath.ToSlash(local)) }

func (s sharedStores) storesIn(files hashes) map[string]bool {
	found := map[string]bool{}
	for local := range files {
		if store := s.storeOf(local); store != "" {
			found[store] = true
		}
	}
	return found
}

// supersedes reports whether the task has received this content of a file, and has then changed or removed it.
func (s sharedStores) supersedes(local, sum string) bool {
	return s.own.before[local] == sum && s.own.hasChanged(local)
}

// keepOtherTasks changes a delivery so that it undoes nothing that another task has written or removed in a store.
func (s sharedStores) keepOtherTasks(d *delivery.Delivery) {
	kept := map[string]bool{}
	for store, others := range s.others {
		for _, other := range others {
			for local, sum := range other.after {
				if s.own.after[local] == "" && s.storeOf(local) == store && !s.supersedes(local, sum) {
					kept[local] = true
				}
			}
		}
	}

	for _, f := range d.Files {
		changes := func(other taskCopy) bool { return other.hasChanged(f.Path) && other.after[f.Path] != f.SHA256() }
		if !s.own.hasChanged(f.Path) && slices.ContainsFunc(s.others[s.storeOf(f.Path)], changes) {
			kept[f.Path] = true
		}
	}
	d.Files = slices.DeleteFunc(d.Files, func(f *delivery.File) bool { return kept[f.Path] })
	d.Kept = slices.Collect(maps.Keys(kept))
}

// forgetSuperseded removes from the records of the other tasks the files that this task has superseded. Such a file is
// neither contested nor missing.
func (s sharedStores) forgetSuperseded() {
	for store, others := range s.others {
		for _, other := range others {
			maps.DeleteFunc(other.after, func(local, sum string) bool {
				return s.supersedes(local, sum) && s.storeOf(local) == store
			})
		}
	}
}
