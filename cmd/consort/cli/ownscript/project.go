package ownscript

import (
	"context"
	"path"
	"path/filepath"
	"strings"

	"consort/shared/definition"
	"consort/shared/script"
)

// up returns the path of the directory that is some levels above the working directory.
func up(levels int) string { return path.Clean(strings.Repeat("../", levels)) }

// top returns the path of the project's top directory.
func (o *Origin) top() string { return up(o.ProjectLevels) }

// lastNames returns the end of the working directory's absolute path.
func (o *Origin) lastNames(count int) []string {
	names := strings.Split(filepath.ToSlash(o.Here), "/")
	return names[len(names)-count:]
}

// uploadedLevels returns how far the uploaded directory is above the working directory.
func (o *Origin) uploadedLevels() int {
	if o.Directory == "" {
		return 0
	}
	return strings.Count(o.Directory, "/") + 1
}

// stored returns the name of a path in the script's Folder, and among its results.
func (o *Origin) stored(p string) string {
	p = path.Join(o.Directory, p)
	if levels := levelsUp(p); levels > 0 && !isAncestor(p) {
		return script.AbovePath(levels, p[len("../")*levels:])
	}
	return p
}

// chooseDirectory makes the uploaded directory the highest one that the command names. Extras do not count, because
// the names of all results depend on this choice.
func (s *Script) chooseDirectory(context.Context) error {
	levels := 0
	for _, p := range s.Origin.Named {
		levels = max(levels, levelsUp(p))
	}
	s.Origin.Directory = path.Join(s.Origin.lastNames(levels)...)
	return nil
}

// checkProject makes the working directory the project if a site could not create the directories above it.
func (s *Script) checkProject(context.Context) error {
	place := path.Join(s.Origin.lastNames(s.Origin.ProjectLevels + 1)...)
	if s.Origin.ProjectLevels > 0 && !definition.ValidPlace(place) {
		s.Notef("Warning: only the working directory is uploaded, because the path %q is too deep or has unusual "+
			"characters.", place)
		s.Origin.ProjectLevels = 0
	}
	return nil
}
