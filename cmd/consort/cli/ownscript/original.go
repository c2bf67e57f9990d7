package ownscript

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"consort/cmd/consort/cli/project"
	"consort/shared/original"
	"consort/shared/userapi"
)

// NoteOriginal tells "consort dev" which project to hide from the jobs of the script with a digest.
func (s *Script) NoteOriginal(digest string) error {
	isOfDev := func(site userapi.Site) bool { return site.Name == original.Site }
	if s.StateDir == "" || s.Account.InPlace != nil || !slices.ContainsFunc(s.AllSites, isOfDev) {
		return nil
	}

	top := s.local(project.Up(s.Origin.ProjectLevels))
	p := original.Project{Dir: top, Shown: excludedPaths(s.dir(), top, s.Without)}
	if err := original.NotesIn(s.StateDir).Write(digest, p); err != nil {
		return fmt.Errorf("record the place of the project for consort dev: %w", err)
	}
	return nil
}

// mostShown limits the mounts of a sandbox, each of which delays the start of a job.
const mostShown = 200

// excludedPaths returns the absolute paths that the patterns of --without name in the project. If they are too many, the
// deepest ones give way to their directories.
func excludedPaths(dir project.Dir, top string, patterns []string) (paths []string) {
	if len(patterns) == 0 {
		return nil
	}
	_ = filepath.WalkDir(top, func(local string, e fs.DirEntry, err error) error {
		if err != nil || local == top || !dir.Excludes(patterns, dir.Shown(local)) {
			return nil // a job cannot read what the walk cannot
		}
		paths = append(paths, local)
		if e.IsDir() {
			return fs.SkipDir
		}
		return nil
	})
	for _, pattern := range patterns { // the walk follows no link
		for _, p := range dir.Glob(dir.Relative(pattern)) {
			if dir.IsInProject(p) {
				paths = append(paths, dir.Local(p))
			}
		}
	}

	depthOf := func(p string) int { return strings.Count(p, string(filepath.Separator)) }
	for {
		slices.Sort(paths)
		paths = slices.Compact(paths)
		if len(paths) <= mostShown {
			return paths
		}

		deepest := 0
		for _, p := range paths {
			deepest = max(deepest, depthOf(p))
		}
		for i, p := range paths {
			if depthOf(p) == deepest {
				paths[i] = filepath.Dir(p)
			}
		}
	}
}
