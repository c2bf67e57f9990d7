package history

import (
	"maps"
	"path/filepath"

	"consort/shared/lazyregexp"
)

var (
	inRepository = lazyregexp.New(`/\.git/`)
	document     = lazyregexp.New(`(?i)(\.(tex|bib|md|rst)|/(readme|licen[cs]e|\.git)[^/]*)$`)
	typeset      = lazyregexp.New(`(?i)\.(pdf|dvi|ps|html|docx)$`)
)

// dropReadsOfGit is for a job that has asked git for its version. A new commit changes only that stamp. To look for
// edits, git has read every tracked file, so documents count only if the job has typeset something.
func (s *Step) dropReadsOfGit() {
	hasLooked := false
	maps.DeleteFunc(s.Inputs.Files, func(path string, _ Input) bool {
		isOfGit := inRepository.MatchString(filepath.ToSlash(path))
		hasLooked = hasLooked || isOfGit && filepath.Base(path) == "index"
		return isOfGit
	})
	if !hasLooked || !s.IsMake() {
		return
	}

	for path := range s.Outputs {
		if typeset.MatchString(path) {
			return
		}
	}
	maps.DeleteFunc(s.Inputs.Files, func(path string, _ Input) bool { return document.MatchString(filepath.ToSlash(path)) })
}
