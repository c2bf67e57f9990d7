package ownscript

import (
	"path"
	"path/filepath"
	"slices"

	"consort/cmd/consort/cli/project"
	"consort/shared/delivery"
)

const pythonPathName = "PYTHONPATH"

func (s *Script) setPythonPath(list string, isForSite bool) {
	s.wholePythonPath = s.splitPythonPath(list, isForSite)
	s.pythonPath = slices.DeleteFunc(slices.Clone(s.wholePythonPath), path.IsAbs)
}

// splitPythonPath returns the entries inside the project as relative paths. A list that was written for the site also
// keeps its other absolute entries.
func (s *Script) splitPythonPath(list string, isForSite bool) (entries []string) {
	var outside []string
	for _, typed := range filepath.SplitList(list) {
		p := s.relative(typed)
		if !s.dir().IsInProject(p) { // the shell may have reached the project through a symbolic link
			p = s.relative(delivery.WithoutLinks(s.local(p)))
		}

		switch {
		case s.dir().IsInProject(p):
			entries = append(entries, p)
		case isForSite && path.IsAbs(typed):
			s.Notef("The PYTHONPATH entry %s is outside the project, so the job will look for it at the site.", typed)
			entries = append(entries, typed)
		default:
			outside = append(outside, typed)
		}
	}

	if outside != nil {
		s.Notef("These PYTHONPATH entries are outside the project, so the job does not get them: %s", project.Some(outside))
	}
	return entries
}

// jobPythonPath returns script.python_path, and protects its directories when files are delivered.
func (s *Script) jobPythonPath() (entries []string) {
	var listed []string
	if !s.namesPythonPath {
		listed = s.splitPythonPath(s.listedVariables[pythonPathName], true)
	}

	for _, p := range slices.Concat(s.pythonPath, listed, s.editablePaths) {
		if s.isFile(p) { // a zip file
			s.Origin.AddCode(p)
		} else {
			s.Origin.AddCode(path.Join(p, "sitecustomize.py")) // Python would run this module at each start
		}
	}

	for _, p := range slices.Concat(s.usersPythonPath(), listed, s.editablePaths) {
		if !slices.Contains(entries, p) {
			entries = append(entries, p)
		}
	}
	return entries
}

// usersPythonPath returns the user's entries, unless a stored sweep was created without them.
func (s *Script) usersPythonPath() []string {
	switch {
	case s.namesPythonPath || len(s.wholePythonPath) == 0:
	case s.Earlier != nil && len(s.Earlier.Definition.Script.PythonPath) == 0:
		s.Notef("The sweep was created without your PYTHONPATH, and continues without it. To pass your PYTHONPATH " +
			"to its jobs, add --env PYTHONPATH")
		return nil
	}
	return s.wholePythonPath
}
