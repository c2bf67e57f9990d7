package ownscript

import (
	"maps"
	"path"
	"slices"
	"sync"

	"consort/cmd/consort/cli/project"
	"consort/shared/definition"
	"consort/shared/script"
)

// This file compares a script with the stored version of its sweep.

// Continue sets Earlier, and sets aside the extras that this version does not have. It returns those that are files.
func (s *Script) Continue(earlier *definition.Bundle, folder script.Folder) (aside []string, _ error) {
	s.Earlier = earlier
	s.keepArrayID()
	s.keepNumber()
	had := map[string]bool{}
	for _, f := range folder {
		had[f.Path] = true
	}

	for p, f := range s.emptyMetadata {
		if had[s.stored(p)+"/"] {
			s.files[p] = f
		}
	}

	for p, f := range s.files {
		isInFolder := had[s.entry(p).Path]
		if isInFolder && f.isOfRow {
			f.isOfRow = false
			f.isOfNewRow = true
		}
		if isInFolder || s.extras[p] == nil {
			continue
		}
		delete(s.files, p)
		if !f.info.IsDir() {
			aside = append(aside, p)
		}
	}
	slices.Sort(aside)
	return aside, s.describe()
}

// HasExtraFiles reports whether any extra is a file that the job gets. After Continue, that is false for the sweeps of
// older clients.
func (s *Script) HasExtraFiles() bool {
	for p, f := range s.extras {
		if s.files[p] != nil && !f.info.IsDir() {
			return true
		}
	}
	return false
}

// Renew ends Continue, because the sweep gets a new version.
func (s *Script) Renew() error {
	s.Earlier = nil
	s.tooNew = nil
	maps.Copy(s.files, s.extras)
	maps.DeleteFunc(s.files, func(p string, f *file) bool { return s.emptyMetadata[p] == f })
	for _, f := range s.files {
		f.isOfRow = f.isOfRow || f.isOfNewRow
	}
	return s.describe()
}

// Compare returns the paths that differ in an earlier folder. If none does, the script takes that folder with its
// order: to save a file without a change is no edit. Unless all counts, neither is a new file that nothing names.
func (s *Script) Compare(earlier script.Folder, allCounts bool) (changed []string) {
	counts, matters := map[script.File]int{}, map[string]bool{s.Origin.Directory + "/": true}
	for i, f := range slices.Concat(earlier, s.Folder) {
		counts[f]++
		matters[f.Path] = matters[f.Path] || i < len(earlier) || allCounts
	}
	var added []string
	isOfTrial := s.trialOutputs()
	for p, f := range s.files {
		stored := s.entry(p).Path
		isGiven := f.isOfRow || f.isNamed || s.source[p] != nil
		if matters[stored] || isGiven || !isOfTrial[p] && s.isMentioned(p) {
			matters[stored] = true
		} else {
			added = append(added, p)
		}
	}
	for f, n := range counts {
		if n == 1 && matters[f.Path] {
			changed = append(changed, script.ResultPath(s.Origin.Directory, f.Path))
		}
	}
	changed = slices.Compact(slices.Sorted(slices.Values(changed)))
	allCode := sync.OnceValue(s.allCode)
	edits := slices.DeleteFunc(slices.Clone(changed), func(p string) bool { return !allCounts && s.mayKeepStored(p, allCode) })
	if len(edits) > 0 {
		return edits
	}
	if changed != nil {
		s.warnf("Warning: these files have changed, but all rows keep the versions that the sweep was created "+
			"with; if the script reads them, add %s to use the new versions: %s", s.RerunFlag(), project.Some(changed))
	}

	for _, p := range slices.Concat(added, changed) {
		delete(s.files, p)
	}
	s.tooNew = added
	if s.Folder = earlier; added != nil {
		s.warnf("Warning: these files are newer than the sweep, so its rows get them only with %s or --only-failed: %s",
			s.RerunFlag(), project.Some(slices.Sorted(slices.Values(added))))
	}
	return nil
}

// RerunFlag returns the flag that messages name for running all rows of an edited sweep again.
func (s *Script) RerunFlag() string {
	if s.Array != nil || s.job.isJobScript {
		return "--again"
	}
	return "--replace"
}

// mayKeepStored reports whether a sweep continues with its stored version of a file that has changed or is gone. That is
// so if the user leaves the file out, and for an extra such as the text of the paper, which nothing refers to.
func (s *Script) mayKeepStored(p string, allCode func() []byte) bool {
	if !s.IsEarlierOwn || s.source[p] != nil {
		return false
	}
	if s.files[p] == nil && (s.isExcluded(p) || s.Origin.IsSkippedNotebook(p)) {
		return true
	}

	isExtra := s.extras[p] != nil || s.files[p] == nil && project.LevelsUp(p) > 0
	for part := range project.WithFolders(p) {
		if s.isMentioned(part) || hasWord([]byte(s.Line()), path.Base(part)) {
			return false
		}
		isExtra = isExtra || s.skipped[part] != ""
	}
	return isExtra && !project.IsCode(p, false) && !hasWord(allCode(), path.Base(p))
}

// allCode joins the uploaded code. A Makefile above the working directory usually builds the paper, and does not count.
func (s *Script) allCode() (text []byte) {
	for p, f := range s.files {
		isOfOthers := project.IsSetup(p) && project.LevelsUp(p) > 0
		if project.IsCode(p, f.IsProgram) && !isOfOthers {
			text = append(text, "\n"+s.codeOf(p)...)
		}
	}
	return text
}
