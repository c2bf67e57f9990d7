package ownscript

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"consort/cmd/consort/cli/project"
	"consort/shared/definition"
	"consort/shared/script"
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
	if s.Origin.ProjectLevels == 0 || definition.ValidPlace(place) {
		return nil
	}
	s.Origin.ProjectLevels = 0
	s.unfitPlace = fmt.Errorf("the job cannot get the rest of the project, because the path %q is too deep or has "+
		"control characters; start at the top of the project, or add --only-named", place)
	return nil
}

// place returns definition.Script.Place.
func (s *Script) place() string {
	levels := s.Origin.ProjectLevels - s.Origin.UploadedLevels()
	isAbove := func(f script.File) bool { return script.IsAbove(f.Path) }
	if levels <= 0 {
		return ""
	}
	if s.OnlyNamed && !slices.ContainsFunc(s.Folder, isAbove) {
		return ""
	}

	names := s.Origin.LastNames(s.Origin.ProjectLevels + 1)[:levels+1]
	if s.Earlier != nil && (s.IsEarlierOwn || s.Earlier.Definition.Script.Place == "") { // another name of the project is no edit
		names[0], _, _ = strings.Cut(s.Earlier.Definition.Script.Place, "/")
	}
	if names[0] == "" {
		return ""
	}
	return path.Join(names...)
}
