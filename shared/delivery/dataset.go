package delivery

import (
	"path"
	"slices"
)

// zarrMetadata are the hidden files without which a Zarr store cannot be read.
var zarrMetadata = []string{".zarray", ".zattrs", ".zgroup", ".zmetadata"}

// IsMetadata reports whether a hidden name belongs to a dataset. Such files travel in both directions like any other.
func IsMetadata(name string) bool { return slices.Contains(zarrMetadata, name) }

// TableLock is the file that casacore also writes when it only reads a table.
const TableLock = "table.lock"

// IsDataset reports whether the files of a directory make sense only together: it is a Zarr store, or a casacore table
// such as a measurement set or a CASA image. has reports whether the directory has an entry with a name.
func IsDataset(has func(name string) bool) bool {
	return has("table.dat") && has("table.info") || isStore(has)
}

// storeMarks are the files that make a directory an array or a group of Zarr.
var storeMarks = []string{".zarray", ".zgroup", "zarr.json"}

// IsStoreMark reports whether a file with this name describes an array or a group of Zarr.
func IsStoreMark(name string) bool { return slices.Contains(storeMarks, name) }

func isStore(has func(name string) bool) bool { return slices.ContainsFunc(storeMarks, has) }

// Datasets is a set of relative directories, with "/" between their names.
type Datasets map[string]bool

// FindDatasets returns the datasets in a list of such paths. The working directory and those above it are none.
func FindDatasets(paths []string) Datasets { return findDirs(paths, IsDataset) }

// FindStores is FindDatasets for Zarr stores alone. In these, several programs can each write their own files.
func FindStores(paths []string) Datasets { return findDirs(paths, isStore) }

func findDirs(paths []string, matches func(has func(name string) bool) bool) Datasets {
	exists := map[string]bool{}
	for _, p := range paths {
		exists[p] = true
	}

	found := Datasets{}
	for _, p := range paths {
		dir := path.Dir(p)
		if dir != "." && path.Base(dir) != ".." && matches(func(name string) bool { return exists[dir+"/"+name] }) {
			found[dir] = true
		}
	}
	return found
}

// Of returns the outermost dataset that has a path, or "".
func (d Datasets) Of(p string) string {
	for i, c := range p {
		if c == '/' && d[p[:i]] {
			return p[:i]
		}
	}
	return ""
}
