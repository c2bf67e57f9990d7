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
	"consort/shared/delivery"
)

// askGit adds what git ignores in a folder. If git cannot say that, the user decides.
func (s *Script) askGit(ctx context.Context, dir string) {
	local := delivery.WithoutLinks(s.local(dir))
	hasRepository := project.RepositoryOf(local) != ""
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
