package ownscript

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/script"
	"consort/shared/userapi"
)

// This file is for the Zarr stores that several tasks of an array fill. Each task returns its whole copy of such a
// store. After the first task, only the changes of a task are delivered, so that the chunks of the other tasks stay.

// ArrayRows are the current rows of an array, whose tasks deliver into one directory.
type ArrayRows struct {
	Rows []userapi.SweepRow
	// Folder returns the files that the tasks with a version of the script have received. The versions can differ after
	// --only-failed. newestVersion stands for the sweep's current one.
	Folder func(version string) (script.Folder, error)

	received map[string]hashes // the files in stores, by version
}

const newestVersion = ""

// hashes has the SHA-256 of files by their local paths.
type hashes = map[string]string

// sharedStores are the stores among the outputs of one task.
type sharedStores struct {
	stores  delivery.Datasets
	changes hashes      // see TaskFiles.Changes
	layouts hashes      // likewise
	newest  hashes      // the stores as the sweep's newest version has received them
	others  []TaskFiles // of the other tasks of this run
}

// storesOf finds the changes of a task in its stores.
func (o *Origin) storesOf(out Outputs, d *delivery.Delivery) (s sharedStores, _ error) {
	if out.Array == nil {
		return s, nil
	}
	if s.stores = deliveredStores(d); len(s.stores) == 0 {
		return s, nil
	}

	for _, row := range out.Array.Rows {
		task := o.Tasks[row.Name]
		if row.Name != out.Task && task.Job == row.Job { // an earlier job of the row belongs to an earlier run
			s.others = append(s.others, task)
		}
	}

	received, err := o.receivedStores(out.Array, out.Job.DefinitionVersion, d.Dir)
	if err != nil {
		return s, err
	}
	if s.newest, err = o.receivedStores(out.Array, newestVersion, d.Dir); err != nil {
		return s, err
	}

	s.changes = hashes{}
	for local := range received {
		if s.has(local) {
			s.changes[local] = "" // unless the task has returned the file
		}
	}
	for _, local := range d.Others {
		delete(s.changes, local)
	}
	for _, f := range d.Files {
		delete(s.changes, f.Path)
		if s.has(f.Path) && (f.SHA256() != received[f.Path] || wasWritten(f, out.Job)) {
			s.changes[f.Path] = f.SHA256()
		}
	}
	s.layouts = layoutsOf(s.changes, d.Files)
	return s, nil
}

// deliveredStores returns the stores of which a delivery has a file. With --fetch, their metadata may be among Others.
func deliveredStores(d *delivery.Delivery) delivery.Datasets {
	var paths []string
	for _, f := range d.Files {
		paths = append(paths, filepath.ToSlash(f.Path))
	}
	for _, local := range d.Others {
		paths = append(paths, filepath.ToSlash(local))
	}

	all := delivery.FindStores(paths)
	delivered := delivery.Datasets{}
	for _, p := range paths[:len(d.Files)] {
		if store := all.Of(p); store != "" {
			delivered[store] = true
		}
	}
	return delivered
}

// layoutsOf returns the nearest metadata file above each written file.
func layoutsOf(changes hashes, files []*delivery.File) hashes {
	marks := map[string]*delivery.File{} // by directory
	for _, f := range files {
		if delivery.IsStoreMark(filepath.Base(f.Path)) {
			marks[filepath.Dir(f.Path)] = f
		}
	}

	layouts := hashes{}
	for local, sum := range changes {
		dir := filepath.Dir(local)
		for marks[dir] == nil && dir != filepath.Dir(dir) {
			dir = filepath.Dir(dir)
		}
		if mark := marks[dir]; mark != nil && sum != "" {
			layouts[mark.Path] = mark.SHA256()
		}
	}
	return layouts
}

// wasWritten also recognises a file that a job has written with the content that it had received. A site dates the
// received files at least four seconds before the end of the staging.
func wasWritten(f *delivery.File, job *userapi.Job) bool {
	const coarsestTime = 2 * time.Second // of a file system
	staged := job.ResultsAttempt().Staged
	return !staged.IsZero() && f.Modified.After(staged.Add(-coarsestTime))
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
		if stores.Of(f.Path) == "" || filelist.IsFolder(f.Path) {
			continue
		}
		if local, whyWithheld := o.Target(dir, f.Path); whyWithheld == "" {
			files[local] = f.SHA256
		}
	}

	if array.received == nil {
		array.received = map[string]hashes{}
	}
	array.received[version] = files
	return files, nil
}

// has reports whether a file is in one of the stores.
func (s sharedStores) has(local string) bool { return s.stores.Of(filepath.ToSlash(local)) != "" }

// isUntouched reports whether a path is in a store, and the task has neither written nor removed it.
func (s sharedStores) isUntouched(local string) bool {
	_, isChanged := s.changes[local]
	return !isChanged && s.has(local)
}

// outdated returns the untouched paths that were different when the user submitted a newer version, as with
// --only-failed. A failed job or the user has changed them, so the task's copy must not undo that.
func (s sharedStores) outdated(returned hashes) (locals []string) {
	isResubmitted := delivery.Datasets{}
	for local, sum := range s.newest {
		if s.has(local) {
			isResubmitted[s.stores.Of(filepath.ToSlash(local))] = true
		}
		if returned[local] != sum && s.isUntouched(local) {
			locals = append(locals, local)
		}
	}
	for local := range returned {
		if s.newest[local] == "" && s.isUntouched(local) && isResubmitted.Of(filepath.ToSlash(local)) != "" {
			locals = append(locals, local)
		}
	}
	return locals
}

// MissingInStores returns the files that the newest version has received in a delivered store, and that the store lacks
// although no task has removed them. They come from a failed job or from the user, so no task may return them.
func (o *Origin) MissingInStores(array *ArrayRows) (locals []string) {
	stores := delivery.Datasets{}
	changes := hashes{}
	for _, task := range o.Tasks {
		maps.Copy(stores, task.Stores)
		maps.Copy(changes, task.Changes)
	}

	for local := range array.received[newestVersion] {
		if _, isChanged := changes[local]; isChanged || stores.Of(filepath.ToSlash(local)) == "" {
			continue
		}
		if _, err := os.Lstat(local); errors.Is(err, os.ErrNotExist) {
			locals = append(locals, local)
		}
	}
	return locals
}

// keepOtherTasks changes a delivery so that it undoes nothing that another task has written or removed in a store. If
// one task has removed a file and another task has written it, the file stays.
func (s sharedStores) keepOtherTasks(d *delivery.Delivery) {
	if len(s.stores) == 0 {
		return
	}
	returned := hashes{}
	for _, f := range d.Files {
		returned[f.Path] = f.SHA256()
	}

	kept := map[string]bool{}
	for _, other := range s.others {
		for local, sum := range other.Changes {
			if s.changes[local] == "" && sum != returned[local] && s.has(local) {
				kept[local] = true
			}
		}
		for local := range other.Files {
			if returned[local] == "" && s.isUntouched(local) {
				kept[local] = true
			}
		}
	}
	for _, local := range s.outdated(returned) {
		kept[local] = true
	}

	d.Files = slices.DeleteFunc(d.Files, func(f *delivery.File) bool { return kept[f.Path] })
	d.Kept = slices.Collect(maps.Keys(kept))
}

// forgetSuperseded removes from the records of the other tasks the files that they have only passed on, and that this
// task has changed or removed. Such a file does not count as missing.
func (s sharedStores) forgetSuperseded() {
	for _, other := range s.others {
		for local := range s.changes {
			if other.Stores != nil && other.Changes[local] == "" { // an older client has recorded no changes
				delete(other.Files, local)
			}
		}
	}
}
