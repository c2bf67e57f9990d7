package jobs

import (
	"errors"
	"path"
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/projectfiles"
	"consort/coordinator/state"
	"consort/shared/ids"
)

// projectSearch lets the search of a list look at the files that scripts have read. It is a state.ScriptSearch.
type projectSearch struct {
	service *Service
	view    *state.View
	caller  auth.Principal
	query   *state.ListQuery
	matches map[[3]string]bool // by word, path and SHA-256; the rows of a sweep ask for the same
}

func (s *Service) newProjectSearch(v *state.View, p auth.Principal, q *state.ListQuery) state.ScriptSearch {
	if q.Search == "" || len(q.SharedWith) > 0 {
		return nil
	}
	return &projectSearch{s, v, p, q, map[[3]string]bool{}}
}

// ScriptsWith looks only at the scripts of one owner. In the list of all owners, that owner is the caller.
func (ps *projectSearch) ScriptsWith(word string) ([]string, error) {
	names, err := ps.view.ScriptNames(func(name string) bool { return ids.IsScriptOf(name, ps.query.Owner) })
	return slices.DeleteFunc(names, func(name string) bool {
		return !ps.service.projects.MayHaveWord(ps.view, name, word)
	}), err
}

func (ps *projectSearch) HasRead(j *state.Job, word string) bool {
	const mostRemembered = 10_000
	return ps.service.hasReadFile(ps.view, ps.caller, j, func(f *projectfiles.File) bool {
		key := [3]string{word, f.Path, f.SHA256}
		matches, isKnown := ps.matches[key]
		if !isKnown {
			matches = state.FileMatches(word, f.Name(), f.SHA256)
		}
		if len(ps.matches) < mostRemembered {
			ps.matches[key] = matches
		}
		return matches
	})
}

// hasReadPath reports whether a script has read a file that matches a pattern, or may have.
func (s *Service) hasReadPath(v *state.View, p auth.Principal, j *state.Job, pattern string) bool {
	pattern = path.Clean("/" + pattern)
	return s.hasReadFile(v, p, j, func(f *projectfiles.File) bool { return endsAlike(pattern, path.Clean("/"+f.Name())) })
}

// endsAlike reports whether one of two rooted paths is the end of the other. The user and the job can have been in
// different directories, so raw/a.txt matches a.txt and data/raw/a.txt.
func endsAlike(pattern, name string) bool {
	return matchesPattern("*"+pattern, name) || strings.HasSuffix(pattern, name)
}

// hasReadFile reports true if the list of a job's files is damaged: the job may have read any file.
func (s *Service) hasReadFile(v *state.View, p auth.Principal, j *state.Job, matches func(*projectfiles.File) bool) bool {
	isFound := false
	_, err := s.projects.Visit(v, j, projectfiles.IsInput, func(f *projectfiles.File) {
		isFound = isFound || matches(f) && s.MayKnowFile(v, p, j, f)
	})
	return isFound || err != nil && !errors.Is(err, state.ErrNotFound) // the list of jobs can be newer than the view
}
