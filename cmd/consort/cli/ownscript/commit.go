package ownscript

import (
	"cmp"
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/selection"
	"consort/shared/filelist"
	"consort/shared/userapi"
)

// gitState returns the project's commit, or nil if there is none. uploaded has the paths to compare with the commit.
func (s *Script) gitState(ctx context.Context, uploaded []string) *userapi.Git {
	top := project.Of(s.Origin.Here)
	if project.RepositoryOf(top) != top {
		return nil
	}
	commit, err := project.Git(ctx, top, "rev-parse", "--verify", "--quiet", "HEAD").Output()
	if message := project.GitMessage(err); message != nil { // git prints nothing if there is no commit yet
		s.Notef("Warning: no git commit is recorded for this job, because git reports: %v", message)
	}
	if err != nil {
		return nil
	}

	var inside []string
	for _, p := range uploaded {
		if below, err := filepath.Rel(top, s.local(p)); err == nil && filepath.IsLocal(below) {
			inside = append(inside, filepath.ToSlash(below))
		}
	}
	isModified, err := s.differsFromCommit(ctx, top, inside)
	if err != nil {
		s.Warnf("Warning: no git commit is recorded for this job, because git could not list the changed files: %v",
			cmp.Or(project.GitMessage(err), err))
		return nil
	}
	return &userapi.Git{Commit: strings.TrimSpace(string(commit)), Modified: isModified}
}

// nameHiddenWithGit sends the tracked hidden files with the repository, or git would take them for deleted and call the
// version dirty. The repository has their content anyway. Edited ones can have secrets, and make the version dirty too.
func (s *Script) nameHiddenWithGit(ctx context.Context) {
	top := project.Of(s.Origin.Here)
	if !s.isNamed[s.Origin.Shown(filepath.Join(top, ".git"))] {
		return
	}
	tracked, _ := listStaged(ctx, top) // gitState reports errors
	hidden := slices.DeleteFunc(slices.Sorted(maps.Keys(tracked)), func(p string) bool { return !filelist.IsHidden(p) })
	edited, err := listEdited(ctx, top, hidden)
	if err != nil {
		return
	}

	for _, below := range hidden {
		local := filepath.Join(top, below)
		info, err := os.Lstat(local)
		p := s.Origin.Shown(local)
		if err == nil && info.Mode().IsRegular() && !edited[below] && !s.isExcluded(p) {
			s.names = append(s.names, selection.Name{Path: p, Reason: selection.With})
		}
	}
}

// differsFromCommit compares some paths of a repository, and the deleted files that the job would have received.
func (s *Script) differsFromCommit(ctx context.Context, top string, paths []string) (bool, error) {
	tracked, err := listStaged(ctx, top)
	if err != nil {
		return false, err
	}
	changed, err := s.listChanged(ctx, top, tracked, paths)
	if err != nil {
		return false, err
	}
	for below := range changed {
		p := s.Origin.Shown(filepath.Join(top, below))
		isWanted := !s.OnlyNamed && !filelist.IsHidden(p) && !s.isExcluded(p)
		if isWanted && !s.exists(p) {
			return true, nil
		}
	}

	ignored, err := project.ListIgnored(ctx, top)
	if err != nil {
		return false, err
	}

	submodules := map[string][]string{}
	for _, p := range paths {
		entry := trackedEntry(tracked, p)
		isScript := filepath.Join(top, p) == s.local(s.main)
		if entry == "" && !isScript && isAmongIgnored(ignored, p) {
			continue
		}
		if entry == "" || changed[entry] {
			return true, nil
		}
		if local := filepath.Join(top, entry); entry != p && !project.IsLink(local) {
			submodules[local] = append(submodules[local], p[len(entry)+1:])
		}
	}

	for dir, paths := range submodules {
		if project.RepositoryOf(dir) != dir { // it is not checked out, so the commit does not have these files
			return true, nil
		}
		if differs, err := s.differsFromCommit(ctx, dir, paths); differs || err != nil {
			return differs, err
		}
	}
	return false, nil
}

// isAmongIgnored reports whether the result of project.ListIgnored has a path, or a link or directory above it.
func isAmongIgnored(ignored []string, p string) bool {
	for entry := range project.WithFolders(p) {
		_, isFile := slices.BinarySearch(ignored, entry)
		_, isDir := slices.BinarySearch(ignored, entry+"/")
		if isFile || isDir {
			return true
		}
	}
	return false
}

// trackedEntry returns the file, link or submodule under which git has a path, or "".
func trackedEntry(tracked map[string]string, p string) string {
	for entry := range project.WithFolders(p) {
		if tracked[entry] != "" {
			return entry
		}
	}
	return ""
}
