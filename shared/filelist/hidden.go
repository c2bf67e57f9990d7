package filelist

import (
	"path"
	"slices"
	"strings"
)

// IsHidden reports whether a name in a path begins with a dot.
func IsHidden(p string) bool {
	return slices.ContainsFunc(strings.Split(p, "/"), func(name string) bool {
		return strings.HasPrefix(name, ".") && name != "." && name != ".."
	})
}

// IsHiddenOutput is IsHidden, except for the metadata of a dataset.
func IsHiddenOutput(p string) bool {
	if IsMetadata(path.Base(p)) {
		p = path.Dir(p)
	}
	return IsHidden(p)
}

// zarrMetadata are the hidden files without which a Zarr store cannot be read.
var zarrMetadata = []string{".zarray", ".zattrs", ".zgroup", ".zmetadata"}

// IsMetadata reports whether a hidden name belongs to a dataset. Such files travel in both directions like any other.
func IsMetadata(name string) bool { return slices.Contains(zarrMetadata, name) }
