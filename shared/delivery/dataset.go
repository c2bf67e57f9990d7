package delivery

import "slices"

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
