package ownscript

import (
	"path"
	"slices"

	"consort/cmd/consort/cli/news"
	"consort/cmd/consort/cli/selection"
	"consort/shared/lazyregexp"
	"consort/shared/packages"
)

// This file is about compiled files that no site can use, such as the results of a build on a Mac.

var (
	// startsMake matches a build tool in the place of a shell command.
	startsMake = lazyregexp.New(`(?m)(^|[;&|(]|\s-c '?)[ \t]*(\w+=\S* +)*((env|exec|time|nice) +)?(g?make|ninja|cmake)([\s;&|)']|$)`)
	// compilerOutput finds the file in "cc -o model model.c".
	compilerOutput = lazyregexp.New(`(?:cc|\+\+|clang|fortran|ifort|ifx|f77|f90|f95)\s[^\n;&|]*?-o +([\w./-]+)`)
)

// shellText returns the command, with its script if a shell runs that.
func (s *Script) shellText() string {
	if s.main == "" || !isShell.MatchString(path.Base(s.argv[0])) {
		return s.Line()
	}
	return s.Line() + "\n" + string(s.source[s.main])
}

var isShell = lazyregexp.New(`^(ba|da|k|z|c|tc)?sh$`)

// foreignProducts returns the compiled files for other systems that the command builds anew. They must not be sent,
// because make would find them up to date.
func (s *Script) foreignProducts() []string {
	foreign := s.files.Paths(func(p string, f selection.File) bool {
		isAskedFor := p == s.main || f.Reason.IsNamed() && f.Reason != selection.Named
		return f.Platform != "" && packages.Machines[f.Platform] == "" && !isAskedFor
	})
	if foreign == nil || s.Account.InPlace != nil {
		return nil
	}

	mustFindEarlierJobs := s.IsRepeatable || s.Sweep != ""
	if mustFindEarlierJobs && !slices.ContainsFunc(foreign, s.needsProgram) { // their digests include these files
		return nil
	}

	text := s.shellText()
	if startsMake.MatchString(text) {
		return foreign
	}
	var outputs []string
	for _, m := range compilerOutput.FindAllStringSubmatch(text, -1) {
		outputs = append(outputs, path.Clean(m[1]))
	}
	return slices.DeleteFunc(foreign, func(p string) bool { return !slices.Contains(outputs, p) })
}

// needsProgram reports whether the command or its source names a compiled file.
func (s *Script) needsProgram(p string) bool {
	return s.isMentioned(p) && !s.files.File(p).Reason.IsExtra()
}

func (s *Script) leaveOutProducts(paths []string) error {
	const text = "Not uploaded, so that the job builds them again for Linux; if it cannot, add them with --with"
	notes := news.Notes{}
	for _, p := range paths {
		notes.Add(news.Topic{Text: text, IsDetail: s.files.File(p).Reason.IsExtra()}, p)
	}
	s.SayAll(notes)
	return s.drop(selection.Unneeded, paths)
}

// isAddedToBuild reports whether the user sends a file for another system to make with --with.
func (s *Script) isAddedToBuild(p string) bool {
	f := s.files.File(p)
	isForeign := packages.Machines[f.Platform] == ""
	return isForeign && p != s.main && f.Reason == selection.With && startsMake.MatchString(s.shellText())
}
