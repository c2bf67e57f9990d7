package selection

import (
	"cmp"
	"fmt"
	"path"
	"path/filepath"
	"strings"

	"golang.org/x/text/unicode/norm"

	"consort/cmd/consort/cli/project"
	"consort/shared/delivery"
)

// This file asks git what it ignores, and by which pattern.

// gitDir is a directory about which git was asked.
type gitDir struct {
	local         string // without links
	hasRepository bool
}

// ignoredPath is a path that git has listed as ignored. The zero value is for a path that is not ignored.
type ignoredPath struct {
	dir  gitDir
	path string // relative to dir
}

// gitName makes an absolute path comparable, because git on macOS composes accents and the file system need not.
func gitName(local string) string { return norm.NFC.String(local) }

// askGit adds what git ignores in a folder. If git cannot say that, checkGit decides.
func (w *walk) askGit(dir string) {
	local := delivery.WithoutLinks(w.Local(dir))
	hasRepository := project.RepositoryOf(local) != ""
	if hasRepository && !w.Exists(dir+"/.git") &&
		project.Git(w.ctx, filepath.Dir(local), "check-ignore", "--quiet", local).Run() == nil {
		hasRepository = false
		w.remark("Warning: git ignores these directories entirely, so only the .gitignore files inside them decide "+
			"what is left out of the upload", dir)
	}

	var listed []string
	var err error
	if hasRepository {
		listed, err = project.ListIgnored(w.ctx, local)
	} else if w.Exists(path.Join(dir, ".gitignore")) {
		listed, err = project.ListWithoutRepository(w.ctx, local)
	}
	w.noteIgnored(dir, gitDir{local, hasRepository}, listed, err)
}

// noteIgnored takes an answer of git about a folder.
func (w *walk) noteIgnored(dir string, asked gitDir, listed []string, err error) {
	if err != nil {
		w.doubt = fmt.Errorf("git could not list the files that it ignores (%w)", err)
	}
	for i, p := range listed {
		if !strings.HasSuffix(p, "/") || i+1 == len(listed) || !strings.HasPrefix(listed[i+1], p) { // else only its files are
			w.ignored[gitName(w.Local(path.Join(dir, p)))] = ignoredPath{asked, path.Clean(p)}
		}
	}
}

// checkGit fails if the job may get ignored files without the user's consent.
func (w *walk) checkGit() error {
	switch {
	case w.doubt == nil:
		return nil
	case w.Decisions.LeavesOthers || w.declinedPatterns() != nil:
		return fmt.Errorf("%w, so they cannot be left out; repair that, or add --only-named", w.doubt)
	case !w.IsConfirmed:
		return fmt.Errorf("%w; repair that, or add --yes to upload them all", w.doubt)
	}
	return nil
}

// ignoredAs returns how git ignores an entry of a directory that the walk has entered. A link is also ignored if its
// target is, and the working directory can be inside an ignored one.
func (w *walk) ignoredAs(p string, isLink bool) ignoredPath {
	local := w.Local(p)
	own := w.ignored[gitName(local)]
	switch {
	case isLink:
		return cmp.Or(own, w.ignoredAround(delivery.WithoutLinks(local)))
	case project.IsAncestor(path.Dir(p)):
		return w.ignoredAround(local)
	}
	return own
}

// ignoredAround looks at an absolute path and at the directories above it.
func (w *walk) ignoredAround(local string) ignoredPath {
	for local = gitName(local); local != filepath.Dir(local); local = filepath.Dir(local) {
		if as, isIgnored := w.ignored[local]; isIgnored {
			return as
		}
	}
	return ignoredPath{}
}

// PatternName returns the name by which the user decides on a pattern. The name begins with the directory of the
// pattern's .gitignore, because "*" in one such file is not "*" in another.
func PatternName(dir, pattern string) string { return path.Join(dir, pattern) }

// namePatterns sets the pattern of some skipped paths.
func (w *walk) namePatterns(all []*skippedPath) error {
	byDir := map[gitDir][]*skippedPath{}
	for _, s := range all {
		byDir[s.as.dir] = append(byDir[s.as.dir], s)
	}

	top := project.Dir{Here: w.Local(project.Up(w.Levels))}
	for dir, skipped := range byDir {
		var paths []string
		for _, s := range skipped {
			paths = append(paths, s.as.path)
		}
		rules, err := project.IgnoreRules(w.ctx, dir.local, dir.hasRepository, paths)
		if err != nil {
			return fmt.Errorf("git could not say why it ignores files: %w", err)
		}
		for i, s := range skipped {
			s.pattern = PatternName(top.Shown(rules[i].Dir), rules[i].Pattern)
		}
	}
	return nil
}
