package project

import (
	"cmp"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// Git returns a git command for a directory. It starts no file monitor, because a directory from an archive brings its own
// configuration.
func Git(ctx context.Context, dir string, words ...string) *exec.Cmd {
	return exec.CommandContext(ctx, "git", append([]string{"-C", dir, "-c", "core.fsmonitor="}, words...)...)
}

// ListIgnored returns what git ignores in a directory. The path of a directory ends with "/".
func ListIgnored(ctx context.Context, dir string) ([]string, error) {
	return ListFiles(ctx, dir, nil, ignoredFiles...)
}

var ignoredFiles = []string{"--others", "--ignored", "--exclude-standard", "--directory"}

// ListFiles runs "git OPTIONS ls-files WHICH" in a directory.
func ListFiles(ctx context.Context, dir string, options []string, which ...string) ([]string, error) {
	out, err := Git(ctx, dir, slices.Concat(options, []string{"ls-files", "-z"}, which)...).Output()
	return slices.Sorted(slices.Values(SplitAtNUL(out))), cmp.Or(GitMessage(err), err)
}

// GitMessage returns what git has printed before it failed, in one line, or nil. err comes from Output.
func GitMessage(err error) error {
	exit, hasRun := errors.AsType[*exec.ExitError](err)
	if !hasRun {
		return nil
	}
	words := strings.Fields(strings.TrimPrefix(string(exit.Stderr), "fatal: "))
	if len(words) == 0 {
		return nil
	}
	return errors.New(strings.Join(words, " "))
}

// SplitAtNUL splits the output of git's option -z.
func SplitAtNUL(out []byte) []string {
	return strings.FieldsFunc(string(out), func(r rune) bool { return r == 0 })
}

// ListWithoutRepository is ListIgnored by only the .gitignore files in a directory.
func ListWithoutRepository(ctx context.Context, dir string) ([]string, error) {
	return listWithoutRepository(ctx, dir, ignoredFiles...)
}

func listWithoutRepository(ctx context.Context, dir string, which ...string) ([]string, error) {
	options, remove, err := emptyRepository(ctx)
	if err != nil {
		return nil, err
	}
	defer remove()
	return ListFiles(ctx, dir, options, which...)
}

// emptyRepository returns the options that make git treat its directory as a new repository.
func emptyRepository(ctx context.Context) (options []string, remove func(), _ error) {
	empty, err := os.MkdirTemp("", "consort-git-")
	if err != nil {
		return nil, nil, err
	}
	remove = func() { os.RemoveAll(empty) }
	if err := exec.CommandContext(ctx, "git", "--git-dir", empty, "init", "--quiet", "--template=").Run(); err != nil {
		remove()
		return nil, nil, err
	}
	return []string{"--git-dir", empty, "--work-tree", "."}, remove, nil
}

// IgnoreRule is a pattern of git, with the absolute directory to which it applies.
type IgnoreRule struct{ Dir, Pattern string }

// IgnoreRules returns the rule for each of some paths from ListIgnored, or else from ListWithoutRepository.
func IgnoreRules(ctx context.Context, dir string, hasRepository bool, paths []string) ([]IgnoreRule, error) {
	top := RepositoryOf(dir)
	var options []string
	if !hasRepository {
		empty, remove, err := emptyRepository(ctx)
		if err != nil {
			return nil, err
		}
		defer remove()
		top, options = dir, empty
	}

	cmd := Git(ctx, dir, append(options, "check-ignore", "--no-index", "--verbose", "--non-matching", "-z", "--stdin")...)
	cmd.Stdin = strings.NewReader("./" + strings.Join(paths, "\x00./") + "\x00") // a leading ":" would have a meaning
	out, err := cmd.Output()
	const perPath = 4 // the file of patterns, the line, the pattern and the path
	fields := strings.Split(string(out), "\x00")
	if len(fields) != perPath*len(paths)+1 {
		return nil, cmp.Or(GitMessage(err), err, errors.New("its answer is incomplete"))
	}

	rules := make([]IgnoreRule, len(paths))
	for i, p := range paths {
		file, pattern := fields[perPath*i], fields[perPath*i+2]
		switch {
		case pattern == "": // git lists a directory whose files are all ignored
			rules[i] = IgnoreRule{dir, p}
		case filepath.IsLocal(file) && filepath.Base(file) == ".gitignore":
			rules[i] = IgnoreRule{filepath.Join(top, filepath.Dir(file)), pattern}
		default:
			rules[i] = IgnoreRule{top, pattern}
		}
	}
	return rules, nil
}

var escapePattern = strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`).Replace

// ListIgnoredInside returns what git would ignore in a directory below top, if it did not ignore that directory or one
// above it. top is the top of a repository, or has a .gitignore. The paths begin with dir.
func ListIgnoredInside(ctx context.Context, top, dir string) ([]string, error) {
	which := slices.Clone(ignoredFiles)
	for above := range WithFolders(dir) {
		which = append(which, "--exclude=!/"+escapePattern(above)+"/") // it overrides all files of patterns
	}
	which = append(which, "--", ":(literal)"+dir)

	if RepositoryOf(top) == "" {
		return listWithoutRepository(ctx, top, which...)
	}
	return ListFiles(ctx, top, nil, which...)
}

// IsIgnored asks git about one path, so it does not depend on which directories are uploaded.
func (d Dir) IsIgnored(ctx context.Context, p string) bool {
	dir := filepath.Dir(d.Local(p))
	if RepositoryOf(dir) != "" {
		return Git(ctx, dir, "check-ignore", "--quiet", d.Local(p)).Run() == nil
	}
	if !d.Exists(".gitignore") {
		return false
	}
	ignored, _ := ListWithoutRepository(ctx, d.Here) // the selection reports a failure
	return slices.ContainsFunc(ignored, func(entry string) bool { return IsWithin(p, strings.TrimSuffix(entry, "/")) })
}
