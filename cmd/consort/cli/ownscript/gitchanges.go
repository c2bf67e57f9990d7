package ownscript

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"consort/cmd/consort/cli/hashindex"
	"consort/cmd/consort/cli/project"
	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/filestamp"
)

// Git reads each file whose metadata differs from its own index, as in a copied repository. It must not update that
// index here, so it would read these files in every run. Its verdicts are therefore stored with the hashes.

// listStaged returns the flags, the mode and the object of each tracked path.
func listStaged(ctx context.Context, top string) (map[string]string, error) {
	lines, err := project.ListFiles(ctx, top, nil, "--stage", "-v")
	staged := make(map[string]string, len(lines))
	for _, line := range lines {
		version, p, _ := strings.Cut(line, "\t")
		staged[p] = version
	}
	return staged, err
}

// listChanged returns the tracked paths that are staged or deleted, and those of the uploaded ones that are edited.
func (s *Script) listChanged(ctx context.Context, top string, staged map[string]string, uploaded []string) (map[string]bool, error) {
	changed, err := listUncommitted(ctx, top)
	if err != nil {
		return nil, err
	}

	basis := verdictBasis(ctx, top, staged)
	realTop := delivery.WithoutLinks(top)
	unknown := deletedPaths(top, staged, uploaded)
	hashed := map[string]fs.FileInfo{}
	for _, p := range uploaded {
		entry := trackedEntry(staged, p)
		if entry == "" {
			continue
		}

		local := filepath.Join(top, p)
		shown := s.Origin.Shown(local)
		isRegular := strings.HasPrefix(staged[p], "H 100") && s.withoutLinks(shown) == filepath.Join(realTop, p)
		if f := s.files.File(shown); s.files.Has(shown) && isRegular {
			if verdict := s.Origin.Hashes.GitVerdict(local, f.Info); verdict.Staged == basis+staged[p] {
				changed[p] = changed[p] || verdict.Differs
				continue
			}
			hashed[p] = f.Info
		}
		unknown[entry] = true
	}

	edited, err := listEdited(ctx, top, slices.Collect(maps.Keys(unknown)))
	if err != nil {
		return nil, err
	}
	for p, info := range hashed {
		verdict := hashindex.GitVerdict{Staged: basis + staged[p], Differs: edited[p]}
		s.Origin.Hashes.SetGitVerdict(filepath.Join(top, p), info, verdict)
	}
	maps.Copy(changed, edited)
	maps.DeleteFunc(changed, func(_ string, differs bool) bool { return !differs })
	return changed, nil
}

// verdictBasis changes with git's settings, attributes and index. After such a change, git can judge a file differently.
func verdictBasis(ctx context.Context, top string, staged map[string]string) string {
	basis, _ := project.Git(ctx, top, "config", "--list").Output() // listEdited reports errors
	dir, _ := project.Git(ctx, top, "rev-parse", "--absolute-git-dir").Output()
	if index, err := os.Stat(filepath.Join(strings.TrimSuffix(string(dir), "\n"), "index")); err == nil {
		basis = fmt.Append(basis, filestamp.OfInfo(index))
	}

	check := project.Git(ctx, top, "check-attr", "--all", "--stdin", "-z")
	check.Stdin = strings.NewReader(strings.Join(slices.Sorted(maps.Keys(staged)), "\x00"))
	attributes, _ := check.Output()
	return filelist.Hash(append(basis, attributes...))[:16]
}

// deletedPaths returns the tracked paths that do not exist.
func deletedPaths(top string, staged map[string]string, uploaded []string) map[string]bool {
	others := maps.Clone(staged)
	for _, p := range uploaded {
		delete(others, p)
	}

	deleted := map[string]bool{}
	for p := range others {
		if _, err := os.Stat(filepath.Join(top, p)); err != nil {
			deleted[p] = true
		}
	}
	return deleted
}

// listUncommitted returns the paths whose staged versions differ from the commit.
func listUncommitted(ctx context.Context, top string) (map[string]bool, error) {
	out, err := project.Git(ctx, top,
		"diff-index", "--cached", "--name-only", "-z", "--no-renames", "--ignore-submodules=dirty", "HEAD", "--").Output()
	paths := map[string]bool{}
	for _, p := range project.SplitAtNUL(out) {
		paths[p] = true
	}
	return paths, err
}

// listEdited compares at least the given paths with their staged versions. Git neither writes its index nor starts a
// program that its configuration names, because a directory from an archive brings its own configuration.
func listEdited(ctx context.Context, top string, paths []string) (map[string]bool, error) {
	const longestList = 16 << 10 // Windows allows 32 KiB for a command line
	edited := map[string]bool{}
	if len(paths) == 0 {
		return edited, nil
	}

	words := []string{"--no-optional-locks", "--literal-pathspecs"}
	config := project.Git(ctx, top, "config", "-z", "--name-only", "--get-regexp", `^filter\.`)
	filters, _ := config.Output() // it fails if there are none
	for _, key := range project.SplitAtNUL(filters) {
		if strings.Contains(key, "=") {
			return nil, errors.New(`the name of a filter in your git configuration contains "=", which Consort ` +
				"does not support")
		}
		words = append(words, "-c", key+"=")
	}

	words = append(words, "status", "--porcelain", "-z", "--no-renames", "--untracked-files=no", "--ignore-submodules=dirty", "--")
	if len(strings.Join(paths, " ")) <= longestList {
		words = append(words, paths...)
	}
	out, err := project.Git(ctx, top, words...).Output()
	for _, line := range project.SplitAtNUL(out) {
		if isOnlyStaged := line[1] == ' '; !isOnlyStaged {
			edited[path.Clean(line[len("XY "):])] = true
		}
	}
	return edited, err
}
