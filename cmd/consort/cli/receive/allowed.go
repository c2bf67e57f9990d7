package receive

import (
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"consort/cmd/consort/cli/ownscript/lists"
	"consort/cmd/consort/cli/project"
	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/lazyregexp"
	"consort/shared/script"
)

// This file decides which files may come back unasked.

// Why a file does not come back.
const (
	WhyHidden  = "it is hidden"
	WhyCode    = "it is code, or could be imported as code"
	WhyOutside = "it is outside the project"
	WhyOptions = "no job may write the options of a project; to look at the file, use \"consort job results get\""
)

// Target returns where a stored path of a job is written below dir, or why it is not. The path has no "..".
func (o *Origin) Target(dir, stored string) (local, why string) {
	p := o.WrittenPath(dir, stored)
	local = filepath.Join(dir, p)
	if dir != o.Here {
		local = filepath.Join(dir, script.ResultPathWithin(o.Directory, stored))
	}

	switch {
	case isOptionsFile(local):
		return local, WhyOptions
	case o.isAsked(p):
	case filelist.IsHiddenOutput(p) && !o.Checkpoints.Name(p):
		return local, WhyHidden
	case dir == o.Here && project.LevelsUp(p) > o.ProjectLevels && !o.IsNamed(p), o.hasOtherLink(dir, local):
		return local, WhyOutside
	case o.touchesCode(local), o.touchesCode(delivery.WithoutLinks(local)):
		return local, WhyCode
	}
	return local, ""
}

func isOptionsFile(local string) bool {
	return strings.EqualFold(filepath.Base(delivery.WithoutLinks(local)), project.OptionsFile) ||
		strings.EqualFold(filepath.Base(local), project.OptionsFile)
}

// WrittenPath returns the path under which a script has written a result that goes into dir.
func (o *Origin) WrittenPath(dir, stored string) string {
	p := script.ResultPath(o.Directory, stored)
	if dir == o.Here { // it may lead back into this directory
		return o.Shown(o.Local(p))
	}
	return p
}

// IsNamed reports whether the command names a path, its folder, or the stem of its name as in "--out ../chain".
func (o *Origin) IsNamed(p string) bool {
	return o.Sent[p] != "" || o.Checkpoints.Name(p) || slices.ContainsFunc(o.Named, func(named string) bool {
		_, existed := o.Sent[named]
		rest, begins := strings.CutPrefix(p, named)
		return begins && !project.IsAncestor(named) && (project.IsWithin(p, named) || !existed && afterStem.MatchString(rest))
	})
}

var afterStem = lazyregexp.New(`^[._\d-][^/]*$`)

// isAsked reports whether a pattern of Fetch is for a path. It must spell out a hidden name, and "..".
func (o *Origin) isAsked(p string) bool {
	return slices.ContainsFunc(o.Fetch, func(pattern string) bool {
		pattern = filepath.ToSlash(pattern)
		return project.Matches(pattern, p) && (filelist.IsHidden(pattern) || !filelist.IsHiddenOutput(p)) && project.LevelsUp(pattern) == project.LevelsUp(p)
	})
}

// hasOtherLink reports whether a path leads through a link that the script has not got.
func (o *Origin) hasOtherLink(dir, local string) bool {
	below, _ := filepath.Rel(dir, local)
	for p := range project.WithFolders(filepath.ToSlash(below)) {
		_, isSent := o.Sent[p]
		if project.IsLink(filepath.Join(dir, p)) && (!isSent || dir != o.Here) {
			return true
		}
	}
	return false
}

func (o *Origin) touchesCode(local string) bool {
	p := strings.ToLower(o.Shown(local))
	isSearched := func(dir string) bool { return project.IsAncestor(dir) || o.Code[dir+"/"] }
	isActiveSetup := project.IsSetup(p) && isSearched(path.Dir(p))
	if o.Code[p] || isActiveSetup || o.IsDependencyList(p) {
		return true
	}
	if o.mayBeOpenNotebook(local) {
		return true
	}
	for dir := range project.WithFolders(path.Dir(o.Shown(local))) {
		if project.IsEnvironment(o.Local(dir)) {
			return true
		}
	}
	if o.Results != o.Here && !project.IsAncestor(o.Shown(o.Results)) { // from there, nothing is imported but a package
		return project.IsModule(p) && (isSearched(path.Dir(p)) || strings.HasPrefix(path.Base(p), "__init__."))
	}
	return project.IsModule(p) || project.IsLocalCode(local)
}

func (o *Origin) AddCode(p string) {
	o.Code[strings.ToLower(p)], o.Code[strings.ToLower(path.Dir(p))+"/"] = true, true
}

// IsDependencyList reports whether the search for dependencies reads a path, or would read it if it existed. Such a file
// decides which code this machine builds, so a server must not write it.
func (o *Origin) IsDependencyList(p string) bool {
	p = strings.ToLower(p)
	return o.Lists[p] || lists.FoundFrom(p) != nil
}

func (o *Origin) IsSkippedNotebook(p string) bool {
	return o.SkipsNotebooks && project.Ending(p) == ".ipynb"
}

// mayBeOpenNotebook reports whether a file could be the notebook that has started the job.
func (o *Origin) mayBeOpenNotebook(local string) bool {
	if !o.IsSkippedNotebook(local) {
		return false
	}
	_, err := os.Lstat(local)
	return err == nil
}
