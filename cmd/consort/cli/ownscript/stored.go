package ownscript

import (
	"maps"
	"path"
	"slices"
	"strings"

	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/selection"
	"consort/shared/definition"
	"consort/shared/script"
)

// This file compares a script with the stored version of its sweep.

// Continue sets Earlier, and sets aside the extras that this version does not have. It returns those that are files.
func (s *Script) Continue(earlier *definition.Bundle, folder script.Folder) (aside []string, _ error) {
	s.Earlier = earlier
	s.keepArrayID()
	s.keepNumber()
	s.keepShell()
	s.tooNew = nil
	s.Outdated = nil
	list, aside := s.selected.ForSweep(folder)
	s.aside = aside
	return aside, s.use(list)
}

// HasExtraFiles reports whether any extra is a file that the job gets. After Continue, that is false for a sweep that
// was stored without extras.
func (s *Script) HasExtraFiles() bool {
	return s.files.Paths(func(_ string, f selection.File) bool { return f.Reason.IsExtra() && !f.Info.IsDir() }) != nil
}

// Renew ends Continue, because the sweep gets a new version.
func (s *Script) Renew() error {
	s.Earlier = nil
	s.tooNew = nil
	s.aside = nil
	s.Outdated = nil
	return s.use(s.selected)
}

// Changes are the differences between the files and the folder of a stored sweep. To save a file without a change is none.
type Changes struct {
	Edits  []string // these stop the sweep, unless its rows have not read them
	Minor  []string // the sweep can continue with its stored versions of these
	added  []string // new files that nothing names
	unread []string // see AsUnread
}

// All returns the edits and the minor changes, sorted.
func (c Changes) All() []string { return slices.Sorted(slices.Values(slices.Concat(c.Edits, c.Minor))) }

// HasMoreThanLogs reports whether a stored file has changed that is no log of the command.
func (c Changes) HasMoreThanLogs() bool {
	return slices.ContainsFunc(c.All(), func(p string) bool { return !isLog(p) })
}

// AsUnread returns changes that neither stop the sweep nor cause a warning.
func (c Changes) AsUnread() Changes { return Changes{added: c.added, unread: c.All()} }

// Has reports whether a path is among All.
func (c Changes) Has(p string) bool {
	_, isEdit := slices.BinarySearch(c.Edits, p)
	_, isMinor := slices.BinarySearch(c.Minor, p)
	return isEdit || isMinor
}

// Compare compares the files with an earlier folder. If all counts, each change is an edit.
func (s *Script) Compare(earlier script.Folder, allCounts bool) (c Changes) {
	counts, matters := map[script.File]int{}, map[string]bool{s.Origin.Directory + "/": true}
	for i, f := range slices.Concat(earlier, s.Folder) {
		counts[f]++
		matters[f.Path] = matters[f.Path] || i < len(earlier) || allCounts
	}
	isOfTrial := s.files.TrialOutputs()
	for p, f := range s.files.All() {
		stored := s.entry(p).Path
		isGiven := f.Reason.IsNamed() || s.source[p] != nil
		if matters[stored] || isGiven || !isOfTrial[p] && s.isMentioned(p) {
			matters[stored] = true
		} else {
			c.added = append(c.added, p)
		}
	}

	changed := map[string]bool{}
	for f, n := range counts {
		if n == 1 && matters[f.Path] {
			changed[script.ResultPath(s.Origin.Directory, f.Path)] = true
		}
	}
	for _, p := range slices.Sorted(maps.Keys(changed)) {
		if !allCounts && s.mayKeepStored(p) {
			c.Minor = append(c.Minor, p)
		} else {
			c.Edits = append(c.Edits, p)
		}
	}
	return c
}

// KeepStored makes the script take the folder of its stored sweep, with its order. The changes must have no edits.
func (s *Script) KeepStored(earlier script.Folder, c Changes) {
	s.Outdated = nil
	if c.Minor != nil || c.added != nil || s.aside != nil {
		s.Outdated = &c
	}
	s.files = s.files.Drop(selection.NotInSweep, slices.Concat(c.added, c.Minor, c.unread))
	s.tooNew = c.added
	s.Folder = earlier
}

// WarnOfOutdated is about the stored rows, which may run again after a failure.
func (s *Script) WarnOfOutdated() {
	c := s.Outdated
	if c == nil {
		return
	}
	if changed := s.WithoutOwnOutputs(c.Minor); changed != nil {
		s.Insistf("Warning: these files have changed, but all rows keep the versions that the sweep was created "+
			"with; if the script reads them, add %s to use the new versions: %s", s.RerunFlag(), project.Some(changed))
	}
	if newer := s.WithoutOwnOutputs(slices.Concat(c.added, s.aside)); newer != nil {
		s.Insistf("Warning: the sweep was created without these files, so its rows get them only with --again or "+
			"--only-failed: %s", project.Some(newer))
	}
}

// WithoutOwnOutputs returns some paths, sorted, except for the unchanged outputs of the sweep and their directories. The
// tasks of an array deliver these into the project.
func (s *Script) WithoutOwnOutputs(paths []string) (others []string) {
	isOwn := map[string]bool{}
	for p, f := range s.selected.All() {
		if maker := s.Origin.MakerOf(p, f.SHA256); maker != nil && maker.Sweep == s.Sweep {
			for part := range project.WithFolders(p) {
				isOwn[part] = true
			}
		}
	}
	for _, p := range paths {
		if !isOwn[strings.TrimSuffix(p, "/")] {
			others = append(others, p)
		}
	}
	slices.Sort(others)
	return others
}

// isWithheld reports whether the user leaves out a file that a stored sweep may have.
func (s *Script) isWithheld(p string) bool {
	return !s.files.Has(p) && (s.isExcluded(p) || s.Origin.IsSkippedNotebook(p))
}

// RerunFlag returns the flag that messages name for running all rows of an edited sweep again.
func (s *Script) RerunFlag() string {
	if s.Array != nil || s.job.isJobScript {
		return "--again"
	}
	return "--replace"
}

// mayKeepStored reports whether a sweep continues with its stored version of a file that has changed or is gone.
func (s *Script) mayKeepStored(p string) bool {
	return s.IsEarlierOwn && s.source[p] == nil && (s.isWithheld(p) || isLog(p))
}

// isLog reports whether a file is probably written by the commands that submit the sweep.
func isLog(p string) bool {
	return path.Dir(p) == "." && (project.Ending(p) == ".log" || p == "nohup.out")
}
