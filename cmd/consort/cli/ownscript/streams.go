package ownscript

import (
	"context"
	"path/filepath"
	"slices"

	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/selection"
	"consort/shared/filelist"
	"consort/shared/shellword"
)

// This file makes the files of "<input.dat >table.dat" an input and an output of a single job.

// projectPath returns the path of a local file if it belongs to the project, and a job can have it. Otherwise it is "".
func (s *Script) projectPath(local string) string {
	p := s.Origin.Shown(local)
	if !filepath.IsAbs(local) || !s.dir().IsInProject(p) || filelist.CheckPath(p[3*project.LevelsUp(p):]) != nil {
		return ""
	}
	return p
}

// readStreams leaves out the streams that mean something else: a job script has its own, the cells of a notebook get no
// input, each part of a job has its own log, and results that stay at a site never arrive.
func (s *Script) readStreams(context.Context) error {
	if s.IsDetached || s.Sweep != "" || s.IsRepeatable || s.Batch != nil || s.job.isJobScript {
		return nil
	}

	if p := s.projectPath(s.StdoutFile); p != "" && s.Parts.Patterns == nil && s.Origin.AtSite == "" {
		s.Origin.Stdout = p
	}

	p := s.projectPath(s.StdinFile)
	if p == "" || s.runsNotebook || s.isExcluded(p) {
		return nil
	}
	s.stdin = p
	s.given = slices.Insert(s.given, 0, p) // only the first ones enter the definition
	return s.name(p, selection.Named)
}

// Stdin returns the path of the file that the job gets as its standard input, or "".
func (s *Script) Stdin() string {
	if s.stdin == "" || !s.files.Has(s.stdin) { // a key or a token is never sent
		return ""
	}
	return s.stdin
}

// IsStdinInProject reports whether standard input is a file of the project, even if the job does not get it.
func (s *Script) IsStdinInProject() bool { return s.projectPath(s.StdinFile) != "" }

// IsStdinExcluded reports whether --without keeps the file of standard input from the job.
func (s *Script) IsStdinExcluded() bool {
	return s.IsStdinInProject() && s.isExcluded(s.projectPath(s.StdinFile))
}

func (s *Script) redirections() string {
	return shellword.Redirections(s.Stdin(), s.Origin.Stdout, shellword.Quote)
}

func (s *Script) storedOrNone(p string) string {
	if p == "" {
		return ""
	}
	return s.stored(p)
}
