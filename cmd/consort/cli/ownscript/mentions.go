package ownscript

import (
	"maps"
	"path"
	"regexp"
	"slices"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/selection"
)

// noteMentions finds the paths that are left out although the script seems to read them. Without them, a script with a
// pattern such as data/*.fits succeeds, and its result is wrong.
func (s *Script) noteMentions() {
	const most = 100
	paths := s.Addable()
	for _, p := range paths[:min(len(paths), most)] {
		if s.isMentionedAsPath(p) && !s.hasOutputsIn(p) { // otherwise the script probably writes there
			s.NoteMention(p)
		}
	}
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
