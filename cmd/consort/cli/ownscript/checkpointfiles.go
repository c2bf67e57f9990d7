package ownscript

import (
	"context"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"

	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/receive"
	"consort/shared/definition"
	"consort/shared/delivery"
)

// This file decides which local checkpoint files a job gets, and which come back.

// addCheckpoints lets a single job continue from files that are hidden, ignored by git or outside the project.
func (s *Script) addCheckpoints(ctx context.Context) error {
	if s.isVariation() || s.IsRepeatable {
		return nil
	}
	for _, pattern := range s.Origin.Checkpoints {
		if !receive.IsSpecific(pattern) {
			continue
		}
		s.addParents(pattern)
		if levels := project.LevelsUp(pattern); levels > s.Origin.ProjectLevels {
			s.Origin.Named = append(s.Origin.Named, project.Up(levels))
		}

		for _, p := range s.findCheckpoints(pattern) {
			if err := s.addWhole(ctx, p); err != nil {
				return err
			}
		}
	}
	return nil
}

// findCheckpoints lets a wildcard match only what jobs have delivered, because *.json also matches secrets.json.
func (s *Script) findCheckpoints(pattern string) []string {
	found := []string{pattern}
	if !s.exists(pattern) {
		for local := range s.Origin.Products.Files {
			found = append(found, s.relative(local))
		}
		found = slices.DeleteFunc(found, func(p string) bool { return !receive.Covers(pattern, p) || !s.isFile(p) })
		slices.Sort(found)
	}
	return slices.DeleteFunc(found, func(p string) bool {
		return !s.Origin.NamesCheckpoint(p) || s.isExcluded(p) || s.isForeign(p)
	})
}

// isForeign reports whether a path is code, or belongs to an environment or to another job.
func (s *Script) isForeign(p string) bool {
	for dir := range project.WithFolders(p) {
		isCopy := s.exists(dir+"/"+HomeMarker) || s.exists(dir+"/"+SnapshotMarker)
		if isCopy || project.IsEnvironment(s.local(dir)) || delivery.ReadRowFolder(s.local(dir)).Sweep != "" {
			return true
		}
	}
	return project.IsCode(p, false)
}

// settleCheckpoints keeps the rows of a sweep from resuming a trial run, and names the checkpoint files that remain.
func (s *Script) settleCheckpoints(context.Context) error {
	if s.Origin.Checkpoints == nil {
		return nil
	}

	var given, leftOut, unclear []string
	for _, p := range slices.Sorted(maps.Keys(s.files)) {
		switch {
		case !s.isSavedState(p):
		case s.Sweep == "" || s.isNamedByWith(p):
			given = append(given, p)
		case s.files[p].isNamed:
			unclear = append(unclear, p)
		default:
			leftOut = append(leftOut, p)
		}
	}

	if unclear != nil {
		return fmt.Errorf("the rows would resume from these files, which match --checkpoint: %s. Leave the files "+
			"out with --without to start from the beginning, or add them with --with if the rows need them", project.Some(unclear))
	}
	if leftOut != nil {
		s.leaveOutState(leftOut)
		s.warnf("The rows start without these files, which match --checkpoint; if one of them is an input, add it "+
			"with --with: %s", project.Some(leftOut))
	}
	switch {
	case given == nil:
	case s.isVariation():
		s.warnf("Each job starts with these files, which match --checkpoint; to start from the beginning instead, "+
			"leave them out with --without: %s", project.Some(given))
	default:
		s.Notef("The job starts with these files, which match --checkpoint: %s", project.Some(given))
	}
	return nil
}

// leadsToCheckpoint also follows symbolic links, because a job gets a copy of their target.
func (s *Script) leadsToCheckpoint(p string) bool {
	if s.Origin.IsCheckpoint(p) {
		return true
	}
	target, err := filepath.EvalSymlinks(s.local(p))
	return err == nil && s.Origin.IsCheckpoint(s.relative(target))
}

func (s *Script) isSavedState(p string) bool {
	if s.files[p].info.IsDir() || p == s.main || !s.leadsToCheckpoint(p) {
		return false
	}
	start, _ := project.ReadStart(s.local(p), 4) // hashFiles reports an unreadable file
	return !project.IsCode(p, definition.IsProgram(start)) && !s.Origin.IsDependencyList(p)
}

// leaveOutState also removes the emptied directories that would look like a checkpoint, such as state/step_100. The
// outermost directory stays unless it is a dataset, because the script may write into it.
func (s *Script) leaveOutState(paths []string) {
	remove := func(p string) {
		delete(s.files, p)
		delete(s.extras, p)
	}

	emptied := map[string]bool{}
	for _, p := range paths {
		remove(p)
		for _, suffix := range delivery.JournalSuffixes {
			remove(p + suffix)
		}
		for dir := range project.WithFolders(path.Dir(p)) {
			emptied[dir] = true
		}
	}
	for p := range s.files {
		if emptied[p] {
			continue
		}
		for dir := range project.WithFolders(path.Dir(p)) {
			delete(emptied, dir)
		}
	}

	for dir := range emptied {
		if s.Origin.IsCheckpoint(path.Dir(dir)) || s.isInDataset(dir) {
			remove(dir)
		}
	}
}
