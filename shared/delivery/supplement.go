package delivery

import (
	"path/filepath"
	"slices"
)

// skipChangedSets leaves out the datasets and databases of a row that somebody has changed since the row's delivery.
// Adding their missing files would mix two versions.
func (r *run) skipChangedSets() {
	isChanged := map[string]bool{}
	for _, f := range r.Files {
		set := r.setOf(f.Path)
		if set == "" || isChanged[set] || filepath.Base(f.Path) == TableLock {
			continue
		}
		if old := r.look(f.Path); old != nil && !r.isIdentical(f, old) {
			isChanged[set] = true
			r.tell(KeptChanged, set)
		}
	}

	isSkipped := func(path string) bool { return isChanged[r.setOf(path)] }
	rest := *r.Delivery
	rest.Files = slices.DeleteFunc(slices.Clone(rest.Files), func(f *File) bool { return isSkipped(f.Path) })
	rest.Folders = slices.DeleteFunc(slices.Clone(rest.Folders), isSkipped)
	r.Delivery = &rest
}

// setOf returns the outermost dataset of a path, or its database if that has a journal, or "".
func (r *run) setOf(path string) (set string) {
	if r.databases[path] {
		set = path
	} else if r.databases[DatabaseOf(path)] {
		set = DatabaseOf(path)
	}
	for dir := filepath.Dir(path); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if r.datasets[dir] {
			set = dir
		}
	}
	return set
}
