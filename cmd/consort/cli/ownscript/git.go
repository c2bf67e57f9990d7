package ownscript

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/receive"
	"consort/shared/delivery"
)

// askGit adds what git ignores in a folder. If git cannot say that, the user decides.
func (s *Script) askGit(ctx context.Context, dir string) {
	local := delivery.WithoutLinks(s.local(dir))
	hasRepository := repositoryOf(local) != ""
	if hasRepository && !s.exists(dir+"/.git") &&
		exec.CommandContext(ctx, "git", "-C", filepath.Dir(local), "check-ignore", "--quiet", local).Run() == nil {
		hasRepository = false
		s.note("Warning: git ignores these directories entirely, so only the .gitignore files inside them decide "+
			"what is left out of the upload", dir)
	}

	var listed []string
	var err error
	if hasRepository {
		listed, err = listIgnored(ctx, local)
	} else if s.exists(path.Join(dir, ".gitignore")) {
		listed, err = listWithoutRepository(ctx, local)
	}
	if err != nil {
		s.Doubt = fmt.Sprintf("git could not list the files that it ignores (%v)", err)
	}
	for i, p := range listed {
		if !strings.HasSuffix(p, "/") || i+1 == len(listed) || !strings.HasPrefix(listed[i+1], p) { // else only its files are
			s.ignored[path.Join(dir, p)] = true
		}
	}
}

// repositoryOf returns the top of the git repository that has a directory, or "".
func repositoryOf(dir string) string {
	if _, err := os.Stat(filepath.Join(dir, ".git")); err == nil {
		return dir
	}
	if dir == filepath.Dir(dir) {
		return ""
	}
	return repositoryOf(filepath.Dir(dir))
}

// projectLevels returns Origin.ProjectLevels. A repository that has the home directory is no project.
func projectLevels(o *receive.Origin) int {
	top := repositoryOf(o.Here)
	home, err := os.UserHomeDir()
	if top == "" || err != nil {
		return 0
	}
	if below, err := filepath.Rel(top, delivery.WithoutLinks(home)); err == nil && filepath.IsLocal(below) {
		return 0
	}
	return project.LevelsUp(o.Shown(top))
}

// ProjectOf returns the top of the project around a directory without links.
func ProjectOf(dir string) string {
	o := receive.Origin{Here: dir}
	return o.Local(project.Up(projectLevels(&o)))
}

// SentByDefault returns a test for the names of the user's own files in dir: whether git lets a run from here upload them.
func SentByDefault(ctx context.Context, here, dir string) func(name string) bool {
	isBelow := project.IsWithin(filepath.ToSlash(dir), filepath.ToSlash(here))
	which := []string{"--cached"}
	if isBelow {
		which = append(which, "--others", "--exclude-standard")
	}
	listed, err := listFiles(ctx, dir, nil, which...)

	return func(name string) bool {
		_, isListed := slices.BinarySearch(listed, name)
		return isListed || isBelow && err != nil // there is no repository
	}
}

func listIgnored(ctx context.Context, dir string, options ...string) ([]string, error) {
	return listFiles(ctx, dir, options, "--others", "--ignored", "--exclude-standard", "--directory")
}

// listFiles runs "git OPTIONS ls-files WHICH" in a directory.
func listFiles(ctx context.Context, dir string, options []string, which ...string) ([]string, error) {
	words := slices.Concat(options, []string{"-c", "core.fsmonitor=", "ls-files", "-z"}, which)
	git := exec.CommandContext(ctx, "git", words...)
	git.Dir = dir
	out, err := git.Output()
	return slices.Sorted(slices.Values(splitAtNUL(out))), err
}

func splitAtNUL(out []byte) []string {
	return strings.FieldsFunc(string(out), func(r rune) bool { return r == 0 })
}

func listWithoutRepository(ctx context.Context, dir string) ([]string, error) {
	empty, err := os.MkdirTemp("", "consort-git-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(empty)
	if err := exec.CommandContext(ctx, "git", "--git-dir", empty, "init", "--quiet", "--template=").Run(); err != nil {
		return nil, err
	}
	return listIgnored(ctx, dir, "--git-dir", empty, "--work-tree", ".")
}
