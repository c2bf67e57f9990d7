package solve

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// Build backends write and delete files where they run, so they get a copy of the user's folder.

// The values of workCopy.maxCopied.
const (
	copiedForWheel   = 256 << 10     // projects can hold much data
	copiedForArchive = math.MaxInt64 // it would keep the links
	copiedNothing    = -1
)

// workCopy repeats folders at their own paths below root, so that relative paths stay valid.
type workCopy struct {
	root string
	// isLeftOut gets absolute paths, and may be nil.
	isLeftOut func(file string) bool
	// maxCopied is the size above which the copy has a link to a file.
	maxCopied int64
	done      []string // folders that are copied already
}

// copyFolders fills a copy. The folders have absolute paths without links. Their neighbours become symbolic links.
func (p *Project) copyFolders(ctx context.Context, c workCopy, dirs ...string) error {
	var done []string
	for _, dir := range slices.Sorted(slices.Values(dirs)) {
		const slash = string(filepath.Separator)
		if slices.ContainsFunc(done, func(parent string) bool { return strings.HasPrefix(dir+slash, parent+slash) }) {
			continue
		}
		done = append(done, dir)
		if err := c.add(dir, nil); err != nil {
			return fmt.Errorf("copy %s for its build: %w", dir, err)
		}
		if err := p.addRepository(ctx, c.root, dir); err != nil {
			return fmt.Errorf("copy the git repository of %s for its build: %w", dir, err)
		}
	}
	for _, dir := range done {
		if err := p.linkProject(c, dir); err != nil {
			return fmt.Errorf("copy the project of %s for its build: %w", dir, err)
		}
		if err := mirror(c.root, filepath.Dir(p.outermost(c, dir))); err != nil {
			return err
		}
	}
	return nil
}

// outermost returns the folder around a package in which files are left out.
func (p *Project) outermost(c workCopy, dir string) string {
	if c.isLeftOut == nil || p.Root == "" {
		return dir
	}
	if root := p.realPath(p.Root); strings.HasPrefix(dir, root+string(filepath.Separator)) {
		return root
	}
	return dir
}

// linkProject adds the rest of the project file by file, because a package can take files from its neighbours.
func (p *Project) linkProject(c workCopy, dir string) error {
	c.maxCopied, c.done = copiedNothing, []string{dir}
	return c.add(p.outermost(c, dir), nil)
}

func (c workCopy) add(from string, parents []fs.FileInfo) error {
	to := below(c.root, from)
	info, err := os.Stat(from)
	if err != nil || slices.Contains(c.done, from) { // an error is a broken link
		return nil
	}
	if !info.IsDir() {
		return c.addFile(to, from, info)
	}

	isCircle := slices.ContainsFunc(parents, func(parent fs.FileInfo) bool { return os.SameFile(parent, info) })
	if isCircle || parents != nil && isEnvironment(from) || strings.HasPrefix(c.root, from+string(filepath.Separator)+"tmp-") {
		return nil
	}
	if target, err := filepath.EvalSymlinks(from); err == nil && target != from && c.mayLinkFolders() {
		return os.Symlink(target, to)
	}
	if err := os.MkdirAll(to, 0o700); err != nil {
		return err
	}
	if parents != nil && c.isLeftOut != nil && c.isLeftOut(from) {
		return nil
	}
	entries, _ := os.ReadDir(from) // a build could not read it either
	for _, entry := range entries {
		if entry.Name() == ".git" || entry.Name() == "__pycache__" {
			continue
		}
		if err := c.add(filepath.Join(from, entry.Name()), append(parents, info)); err != nil {
			return err
		}
	}
	return nil
}

func (c workCopy) mayLinkFolders() bool { return c.isLeftOut == nil && c.maxCopied != copiedForArchive }

func (c workCopy) addFile(to, from string, info fs.FileInfo) error {
	switch {
	case !info.Mode().IsRegular(), c.isLeftOut != nil && c.isLeftOut(from):
		return nil
	case info.Size() > c.maxCopied:
		return os.Symlink(from, to)
	}
	err := copyFile(to, from)
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, fs.ErrNotExist) { // the build reports it, if it needs the file
		return nil
	} else if err != nil {
		return err
	}
	return errors.Join(os.Chmod(to, info.Mode().Perm()|0o600), os.Chtimes(to, info.ModTime(), info.ModTime()))
}

func isEnvironment(dir string) bool {
	return exists(filepath.Join(dir, "pyvenv.cfg")) || exists(filepath.Join(dir, "conda-meta"))
}

// addRepository makes the copy a second working tree of the folder's git repository, without registering it there.
// Backends take the version from git, so the copy must count as edited only if the original does.
func (p *Project) addRepository(ctx context.Context, root, dir string) error {
	out, err := p.run(ctx, nil, "git", "-C", dir, "rev-parse", "--show-toplevel", "--absolute-git-dir", "--git-common-dir")
	paths := strings.Split(strings.TrimSpace(string(out)), "\n")
	if err != nil || len(paths) != 3 { // no repository, or no git
		return nil
	}
	top, own, common := filepath.Clean(paths[0]), paths[1], paths[2]
	if !filepath.IsAbs(common) {
		common = filepath.Join(dir, common)
	}
	copied := filepath.Join(below(root, top), ".git")
	if exists(copied) {
		return nil
	}

	if err := writeInCache(filepath.Join(copied, "commondir"), common); err != nil {
		return err
	}
	shared, _ := fs.Glob(os.DirFS(own), "sharedindex.*") // the pattern is valid
	for _, name := range append(shared, "HEAD", "index") {
		if err := copyFile(filepath.Join(copied, name), filepath.Join(own, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}

	for _, step := range [][2]string{{"--cached", "--assume-unchanged"}, {"--modified", "--no-assume-unchanged"}} {
		names, err := p.run(ctx, nil, "git", "-C", top, "ls-files", "-z", step[0])
		if err != nil {
			return err
		}
		mark := exec.CommandContext(ctx, "git", "--git-dir", copied, "--work-tree", below(root, top),
			"update-index", step[1], "-z", "--stdin")
		mark.Dir = below(root, top)
		mark.Stdin = strings.NewReader(string(names))
		_ = mark.Run() // it fails during a merge, when the original counts as edited, too
	}
	return nil
}

// withheldFrom returns the test for the files that the package in a folder must lack, or nil.
func (p *Project) withheldFrom(ctx context.Context, dir string) (func(file string) bool, error) {
	if info, err := os.Stat(dir); p.WithheldFrom == nil || err != nil || !info.IsDir() {
		return nil, nil
	}
	isWithheld, err := p.WithheldFrom(ctx, dir)
	if err != nil {
		return nil, fmt.Errorf("choose the files of the package in %s: %w", dir, err)
	}
	return func(file string) bool {
		return filepath.Base(file) != ".f2py_f2cmap" && isWithheld(file) // f2py would choose other types in silence
	}, nil
}
