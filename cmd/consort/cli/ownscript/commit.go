package ownscript

import (
	"context"
	"errors"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"consort/shared/userapi"
)

// gitState returns the project's commit, or nil if there is none. uploaded has the paths to compare with the commit.
func (s *Script) gitState(ctx context.Context, uploaded []string) *userapi.Git {
	top := ProjectOf(s.Origin.Here)
	if repositoryOf(top) != top {
		return nil
	}
	commit, err := exec.CommandContext(ctx, "git", "-C", top, "rev-parse", "--verify", "--quiet", "HEAD").Output()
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
		s.warnf("Warning: the job's record will have no commit, because git cannot say which files have changed: %v", err)
		return nil
	}
	return &userapi.Git{Commit: strings.TrimSpace(string(commit)), Modified: isModified}
}

// differsFromCommit compares some paths of a repository, and the deleted files that the job would have received.
func (s *Script) differsFromCommit(ctx context.Context, top string, paths []string) (bool, error) {
	changed, err := listChanged(ctx, top)
	if err != nil {
		return false, err
	}
	for below := range changed {
		p := s.Origin.Shown(filepath.Join(top, below))
		isWanted := !s.OnlyNamed && !isHidden(p) && !s.isExcluded(p)
		if isWanted && !s.exists(p) {
			return true, nil
		}
	}

	tracked, err := listFiles(ctx, top, nil, "--cached")
	if err != nil {
		return false, err
	}
	ignored, err := listIgnored(ctx, top)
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
		if local := filepath.Join(top, entry); entry != p && !isLink(local) {
			submodules[local] = append(submodules[local], p[len(entry)+1:])
		}
	}

	for dir, paths := range submodules {
		if repositoryOf(dir) != dir { // it is not checked out, so the commit does not have these files
			return true, nil
		}
		if differs, err := s.differsFromCommit(ctx, dir, paths); differs || err != nil {
			return differs, err
		}
	}
	return false, nil
}

// isAmongIgnored reports whether the result of listIgnored has a path, or a link or directory above it.
func isAmongIgnored(ignored []string, p string) bool {
	for entry := range withFolders(p) {
		_, isFile := slices.BinarySearch(ignored, entry)
		_, isDir := slices.BinarySearch(ignored, entry+"/")
		if isFile || isDir {
			return true
		}
	}
	return false
}

// trackedEntry returns the file, link or submodule under which git has a path, or "".
func trackedEntry(tracked []string, p string) string {
	for entry := range withFolders(p) {
		if _, isTracked := slices.BinarySearch(tracked, entry); isTracked {
			return entry
		}
	}
	return ""
}

// listChanged returns the tracked paths that are edited, staged or deleted. Git neither writes its index nor starts a
// program that its configuration names, because a directory from an archive brings its own configuration.
func listChanged(ctx context.Context, top string) (map[string]bool, error) {
	words := []string{"-C", top, "--no-optional-locks", "-c", "core.fsmonitor="}
	config := exec.CommandContext(ctx, "git", "-C", top, "config", "-z", "--name-only", "--get-regexp", `^filter\.`)
	filters, _ := config.Output() // it fails if there are none
	for _, key := range splitAtNUL(filters) {
		if strings.Contains(key, "=") {
			return nil, errors.New(`the name of a filter contains "="`)
		}
		words = append(words, "-c", key+"=")
	}

	words = append(words, "status", "--porcelain", "-z", "--no-renames", "--untracked-files=no", "--ignore-submodules=dirty")
	out, err := exec.CommandContext(ctx, "git", words...).Output()
	changed := map[string]bool{}
	for _, line := range splitAtNUL(out) {
		changed[path.Clean(line[len("XY "):])] = true
	}
	return changed, err
}
