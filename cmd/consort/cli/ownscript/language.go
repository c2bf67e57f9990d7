package ownscript

import (
	"maps"
	"path"
	"slices"

	"consort/cmd/consort/cli/ownscript/lists"
	"consort/shared/lazyregexp"
)

var (
	isOtherLanguage = lazyregexp.New(`^(R|Rscript|julia|octave|gnuplot)$`)
	// reachesPython matches the ways in which these languages load Python or start other programs.
	reachesPython = lazyregexp.New(`(?i)python|reticulate|keras|tensorflow|pycall|pyplot|pyimport|\.py\b|` +
		`\b(system2?|pipe|popen2?|unix|run|processx|callr)\s*[("':]|` + "\\(\\s*`")
)

// hasNoUseFor reports whether a list has only Python packages, and the script is in another language that does not call
// Python. Shells, make and other programs can start anything.
func (s *Script) hasNoUseFor(sources []lists.Source) bool {
	if s.main == "" || sources == nil || !sources[0].IsOnlyPython() || !isOtherLanguage.MatchString(path.Base(s.argv[0])) {
		return false
	}
	isRead := s.source[s.main] != nil
	texts := append(slices.Collect(maps.Values(s.source)), []byte(s.Line()))
	return isRead && !slices.ContainsFunc(texts, reachesPython.Match)
}
