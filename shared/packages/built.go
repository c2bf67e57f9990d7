package packages

import "strings"

// StubMark begins the Source of a wheel that has the metadata of a project, and none of its modules.
const StubMark = "editable-"

// FromPyPI is the Build of a wheel that was built from an archive of an index, while no index but PyPI was configured.
const FromPyPI = "from_pypi"

// IsHarmlessBuild reports whether a package was built on its author's machine, and has no private code.
func (p Package) IsHarmlessBuild() bool {
	return p.Kind == Wheel && p.Channel == LocalChannel && (strings.HasPrefix(p.Source, StubMark) || p.Build == FromPyPI)
}
