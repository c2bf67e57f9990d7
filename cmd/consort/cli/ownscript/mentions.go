package ownscript

import (
	"cmp"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/selection"
	"consort/shared/filelist"
	"consort/shared/lazyregexp"
)

// warnOfMentions turns the notes about paths that the script seems to read into warnings. Without these paths, a script
// with a pattern such as data/*.fits succeeds, and its result is wrong.
func (s *Script) warnOfMentions() {
	mentioned := s.mentionedAmong(s.Addable())
	if len(mentioned) == 0 {
		return
	}
	var code []byte
	for _, p := range slices.Sorted(maps.Keys(s.source)) {
		code = append(code, s.source[p]...)
	}
	version := filelist.Hash(code)

	for topic, paths := range maps.Clone(s.notes) {
		if !topic.IsOfUpload || topic.IsDetail {
			continue
		}
		warning := topic
		warning.Text = "Warning: the script seems to use a path that the job does not get. " + topic.Text
		warning.IsUrgent = true

		delete(s.notes, topic)
		for _, p := range paths {
			if mentioned[p] {
				s.mentioned = append(s.mentioned, p)
				s.NoteMention(p, version)
				s.notes.Add(warning, p)
			} else {
				s.notes.Add(topic, p)
			}
		}
	}
}

// mentionedAmong returns the paths that the script names, by themselves or through a directory.
func (s *Script) mentionedAmong(paths []string) map[string]bool {
	const mostByName = 100
	mentioned := map[string]bool{}
	patterns := map[string][]string{} // by directory
	for i, p := range paths {
		isExample := s.namesSiblingOf(p)
		isMentioned := i < mostByName && !isExample && s.isMentionedAsPath(p) && s.mentionsDirectoryOf(p)
		for part := range project.WithFolders(p) {
			dir := path.Dir(part)
			if _, isKnown := patterns[dir]; !isKnown {
				patterns[dir] = s.patternsIn(dir)
			}
			isMentioned = isMentioned || slices.ContainsFunc(patterns[dir], func(pattern string) bool {
				isMatch, _ := path.Match(pattern, path.Base(part)) // a malformed pattern matches nothing
				return isMatch && (part == p && !isExample || strings.Contains(pattern, "*"))
			})
		}
		if isMentioned && !s.hasOutputsIn(p) && !s.isOverwritten(p) { // otherwise the script probably writes there
			mentioned[p] = true
		}
	}
	return mentioned
}

// namesSiblingOf reports whether the command names a file like p. In the script, p is then an example or a default.
func (s *Script) namesSiblingOf(p string) bool {
	return slices.ContainsFunc(s.Origin.Named, func(named string) bool {
		return named != s.main && path.Ext(p) != "" && history.Family(named) == history.Family(p)
	})
}

// mentionsDirectoryOf keeps paper/fig.pdf apart from the script's own fig.pdf.
func (s *Script) mentionsDirectoryOf(p string) bool {
	dir := path.Dir(p)
	return dir == "." || path.Base(dir) == ".." || s.isMentionedAsPath(dir)
}

// isOverwritten reports whether the script redirects its output into a file.
func (s *Script) isOverwritten(p string) bool {
	redirection := regexp.MustCompile(`[^>]> *["']?` + regexp.QuoteMeta(strings.ToValidUTF8(p, "?")) + `(?:["'\s;]|$)`)
	return slices.ContainsFunc(slices.Collect(maps.Values(s.source)), redirection.Match)
}

var variablePart = lazyregexp.New(`\$?\{[^}]*\}?|\$\w+|%[\d.]*[a-z]`)

// patternsIn returns what the script names in a directory: *.dat for night/*.dat or night/{n}.dat, and * for the
// directory itself.
func (s *Script) patternsIn(dir string) (patterns []string) {
	if dir == "." || path.Base(dir) == ".." {
		return nil
	}
	name := regexp.QuoteMeta(path.Base(dir))
	asPath := regexp.MustCompile(`["'/]` + name + `["']|(?:^|["'/\s=<(])` + name + `/([^"'/\s;)|]*)`)
	for _, text := range s.source {
		for _, match := range asPath.FindAllSubmatch(text, -1) {
			patterns = append(patterns, cmp.Or(variablePart.ReplaceAllString(string(match[1]), "*"), "*"))
		}
	}
	return patterns
}

// isFar reports whether a file is above the working directory, at a place that the script does not name.
func (s *Script) isFar(p string) bool {
	if project.LevelsUp(p) == 0 || !s.isFile(p) {
		return false
	}
	if dir := path.Dir(p); path.Base(dir) != ".." {
		return !s.isMentionedAsPath(dir)
	}
	return !s.isMentioned(p)
}

// hushFarFiles leaves untracked files in other parts of the project to --dry-run, and to the advice after a failure.
func (s *Script) hushFarFiles() {
	for topic, paths := range s.notes {
		if topic.Text != selection.Untracked.Message() || topic.IsDetail {
			continue
		}
		delete(s.notes, topic)
		for _, p := range paths {
			topic.IsDetail = s.isFar(p) && !s.isMentioned(p)
			s.notes.Add(topic, p)
		}
		return
	}
}

// isMentionedAsPath is isMentioned, but does not take a variable "data" for the directory of that name.
func (s *Script) isMentionedAsPath(p string) bool {
	if isMentioned := s.isMentioned(p); !isMentioned || s.isFile(p) {
		return isMentioned
	}
	name := regexp.QuoteMeta(path.Base(p))
	asPath := regexp.MustCompile(`["'/]` + name + `["'/]|[\s=<]` + name + `/`)
	return slices.ContainsFunc(slices.Collect(maps.Values(s.source)), asPath.Match)
}

func (s *Script) hasOutputsIn(p string) bool {
	for local := range s.Origin.Products.Files {
		if history.IsWithin(local, s.local(p)) {
			return true
		}
	}
	return false
}
