package delivery

import (
	"context"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
)

// This file is for a row whose directory has got its job's files before, and now lacks some. A set is a dataset, or a
// database with its journals.

// skipChangedSets leaves out the sets that somebody has changed since. Adding their missing files would mix two versions.
func (r *run) skipChangedSets() error {
	if !r.isSupplement() {
		return nil
	}
	members := map[string][]*File{}
	for _, f := range r.Files {
		if set := r.setOf(f.Path); set != "" {
			members[set] = append(members[set], f)
		}
	}

	for _, set := range slices.Sorted(maps.Keys(members)) {
		isChanged := slices.ContainsFunc(members[set], r.differs) || r.hasOtherFiles(set)
		if err := context.Cause(r.ctx); err != nil { // the comparison was interrupted
			return err
		}
		r.skipped[set] = isChanged
		if isChanged && slices.ContainsFunc(members[set], func(f *File) bool { return isGone(f.Path) }) {
			r.report[KeptChanged] = append(r.report[KeptChanged], r.existingWithJournals(set)...)
		}
	}

	rest := *r.Delivery
	rest.Files = slices.DeleteFunc(slices.Clone(rest.Files), func(f *File) bool {
		return r.skipped[r.setOf(f.Path)] || filepath.Base(f.Path) == TableLock && !isGone(f.Path)
	})
	rest.Folders = slices.DeleteFunc(slices.Clone(rest.Folders), func(dir string) bool { return r.skipped[r.setOf(dir)] })
	r.Delivery = &rest
	return nil
}

// setOf returns the outermost dataset of a path, or its database if that has a journal, or "".
func (r *run) setOf(path string) (set string) {
	for dir := filepath.Dir(path); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if r.datasets[dir] {
			set = dir
		}
	}

	switch {
	case set != "":
		return set
	case r.databases[DatabaseOf(path)]:
		return DatabaseOf(path)
	case r.databases[path], isGone(path) && r.existingWithJournals(path) != nil:
		return path
	}
	return ""
}

func (r *run) differs(f *File) bool {
	old := r.look(f.Path)
	return old != nil && filepath.Base(f.Path) != TableLock && !r.isIdentical(f, old)
}

// hasOtherFiles reports whether a set has a file here that the job has not written.
func (r *run) hasOtherFiles(set string) bool {
	paths := r.existingWithJournals(set)
	if r.datasets[set] {
		paths = nil
		walkDataset(set, func(path string, _ fs.DirEntry) { paths = append(paths, path) })
	}
	return slices.ContainsFunc(paths, func(path string) bool { return !r.isOutput(path) && !r.others[path] })
}

func (r *run) existingWithJournals(path string) (existing []string) {
	for _, suffix := range append([]string{""}, JournalSuffixes...) {
		if r.look(path+suffix) != nil {
			existing = append(existing, path+suffix)
		}
	}
	return existing
}
