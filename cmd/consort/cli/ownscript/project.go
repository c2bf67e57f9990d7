package ownscript

import (
	"context"
	"path"

	"consort/cmd/consort/cli/project"
	"consort/shared/definition"
)

// chooseDirectory makes the uploaded directory the highest one that the command names. Extras do not count, because
// the names of all results depend on this choice.
func (s *Script) chooseDirectory(context.Context) error {
	levels := 0
	for _, p := range s.Origin.Named {
		levels = max(levels, project.LevelsUp(p))
	}
	s.Origin.Directory = path.Join(s.Origin.LastNames(levels)...)
	return nil
}

// checkProject makes the working directory the project if a site could not create the directories above it.
func (s *Script) checkProject(context.Context) error {
	place := path.Join(s.Origin.LastNames(s.Origin.ProjectLevels + 1)...)
	if s.Origin.ProjectLevels > 0 && !definition.ValidPlace(place) {
		s.Notef("Warning: only the working directory is uploaded, because the path %q is too deep or has unusual "+
			"characters.", place)
		s.Origin.ProjectLevels = 0
	}
	return nil
}
