package ownscript

import (
	"context"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"consort/shared/definition"
	"consort/shared/delivery"
	"consort/shared/lazyregexp"
)

// This file decides which local checkpoint files a job gets, and which come back.

var wildcards = lazyregexp.New(`\[[^]]*\]|[*?./]`)

// isSpecific reports whether a pattern spells out some part of a name, unlike "**" and ".*".
func isSpecific(pattern string) bool { return wildcards.ReplaceAllString(pattern, "") != "" }

// covers matches like the site does.
func covers(pattern, p string) bool {
	c := definition.Checkpoint{Files: []string{pattern}}
	return !isAncestor(p) && levelsUp(pattern) == levelsUp(p) && c.Covers(p)
}

func (o *Origin) isCheckpoint(p string) bool {
	return slices.ContainsFunc(o.Checkpoints, func(pattern string) bool { return covers(pattern, p) })
}

// namesCheckpoint reports whether a pattern asks for a path clearly enough to transfer a file that would otherwise stay.
func (o *Origin) namesCheckpoint(p string) bool {
	return slices.ContainsFunc(o.Checkpoints, func(pattern string) bool {
		return isSpecific(pattern) && covers(pattern, p) && spellsHiddenNames(pattern, p)
	})
}

func spellsHiddenNames(pattern, p string) bool {
	for name := range strings.SplitSeq(p, "/") {
		lower := strings.ToLower(name)
		if strings.HasPrefix(lower, ".git") || strings.HasPrefix(lower, definition.ReservedDir) {
			return false
		}
		spells := func(part string) bool { return isHidden(part) && isSpecific(part) && covers(part, name) }
		if isHiddenOutput(name) && !slices.ContainsFunc(strings.Split(pattern, "/"), spells) {
			return false
		}
	}
	return true
}

// addCheckpoints lets a single job continue from files that are hidden, ignored by git or outside the project.
func (s *Script) addCheckpoints(ctx context.Context) error {
	if s.isVariation() || s.IsRepeatable {
		return nil
	}
	for _, pattern := range s.Origin.Checkpoints {
		if !isSpecific(pattern) {
			continue
		}
		s.addParents(pattern)
		if levels := levelsUp(pattern); levels > s.Origin.ProjectLevels {
			s.Origin.Named = append(s.Origin.Named, up(levels))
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
		for local := range s.Origin.products.files() {
			found = append(found, s.relative(local))
		}
		found = slices.DeleteFunc(found, func(p string) bool { return !covers(pattern, p) || !s.isFile(p) })
		slices.Sort(found)
	}
	return slices.DeleteFunc(found, func(p string) bool {
		return !s.Origin.namesCheckpoint(p) || s.isExcluded(p) || s.isForeign(p)
	})
}

// isForeign reports whether a path is code, or belongs to an environment or to another job.
func (s *Script) isForeign(p string) bool {
	for dir := range withFolders(p) {
		isCopy := s.exists(dir+"/"+HomeMarker) || s.exists(dir+"/"+SnapshotMarker)
		if isCopy || isEnvironment(s.local(dir)) || ReadRowFolder(s.local(dir)).Sweep != "" {
			return true
		}
	}
	return isCode(p, false)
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
			"out with --without to start from the beginning, or add them with --with if the rows need them", Some(unclear))
	}
	if leftOut != nil {
		s.leaveOutState(leftOut)
		s.warnf("The rows start without these files, which match --checkpoint; if one of them is an input, add it "+
			"with --with: %s", Some(leftOut))
	}
	switch {
	case given == nil:
	case s.isVariation():
		s.warnf("Each job starts with these files, which match --checkpoint; to start from the beginning instead, "+
			"leave them out with --without: %s", Some(given))
	default:
		s.Notef("The job starts with these files, which match --checkpoint: %s", Some(given))
	}
	return nil
}

// leadsToCheckpoint also follows symbolic links, because a job gets a copy of their target.
func (s *Script) leadsToCheckpoint(p string) bool {
	if s.Origin.isCheckpoint(p) {
		return true
	}
	target, err := filepath.EvalSymlinks(s.local(p))
	return err == nil && s.Origin.isCheckpoint(s.relative(target))
}

func (s *Script) isSavedState(p string) bool {
	if s.files[p].info.IsDir() || p == s.main || !s.leadsToCheckpoint(p) {
		return false
	}
	start, _ := readStart(s.local(p), 4) // hashFiles reports an unreadable file
	return !isCode(p, definition.IsProgram(start)) && !s.Origin.isDependencyList(p)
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
		for dir := range withFolders(path.Dir(p)) {
			emptied[dir] = true
		}
	}
	for p := range s.files {
		if emptied[p] {
			continue
		}
		for dir := range withFolders(path.Dir(p)) {
			delete(emptied, dir)
		}
	}

	for dir := range emptied {
		if s.Origin.isCheckpoint(path.Dir(dir)) || s.isInDataset(dir) {
			remove(dir)
		}
	}
}
