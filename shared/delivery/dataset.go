package delivery

import (
	"path"
	"slices"
	"strings"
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
	if has("table.dat") && has("table.info") {
		return true
	}
	return slices.ContainsFunc([]string{".zarray", ".zgroup", "zarr.json"}, has)
}

// Datasets is a set of relative directories, with "/" between their names.
type Datasets map[string]bool

// FindDatasets returns the datasets in a list of such paths. The working directory and those above it are none.
func FindDatasets(paths []string) Datasets {
	exists := map[string]bool{}
	for _, p := range paths {
		exists[p] = true
	}

	found := Datasets{}
	for _, p := range paths {
		dir := path.Dir(p)
		if dir != "." && path.Base(dir) != ".." && IsDataset(func(name string) bool { return exists[dir+"/"+name] }) {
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

// JournalSuffixes end the names of the files that belong to an SQLite database. SQLite applies an old journal to a new
// database, so these files are replaced together.
var JournalSuffixes = []string{"-wal", "-shm", "-journal"}

// DatabaseOf returns the path of the database whose journal a file would be, or "".
func DatabaseOf(p string) string {
	for _, suffix := range JournalSuffixes {
		if database, found := strings.CutSuffix(p, suffix); found {
			return database
		}
	}
	return ""
}
