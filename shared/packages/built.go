package packages

import "strings"

// StubMark begins the Source of a wheel that has the metadata of a project, and none of its modules.
const StubMark = "editable-"

// FromPyPI is the Build of a wheel that was built from an archive of an index, while no index but PyPI was configured.
const FromPyPI = "from_pypi"

// IsStub reports whether a package stands for a project whose modules come from the job's copy.
func (p Package) IsStub() bool { return strings.HasPrefix(p.Source, StubMark) }

// IsBuiltFromPyPI reports whether a wheel was built on its author's machine, but has only public code.
func (p Package) IsBuiltFromPyPI() bool {
	return p.Kind == Wheel && p.Build == FromPyPI && p.Source == ""
}
