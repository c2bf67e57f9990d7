package project

import (
	"cmp"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"consort/shared/filelist"
)

// Dir is the working directory of a command.
type Dir struct {
	Here   string // absolute, without links
	Alias  string // as the shell calls it; may be empty
	Levels int    // how far the top of the project is above it
}

// Local returns the absolute path.
func (d Dir) Local(p string) string {
	if filepath.IsAbs(p) {
		return p
	}
	isBelow := p != "." && fs.ValidPath(p)
	if isBelow && filepath.Separator == '/' && len(d.Here) > 1 { // Join would clean the whole path again
		return d.Here + "/" + p
	}
	return filepath.Join(d.Here, filepath.FromSlash(p))
}

// Shown is the reverse of Local.
func (d Dir) Shown(local string) string {
	if below, ok := strings.CutPrefix(local, d.Here+"/"); ok && d.Here != "" && fs.ValidPath(below) {
		return filepath.ToSlash(below)
	}
	p, _ := filepath.Rel(d.Here, local)
	return filepath.ToSlash(cmp.Or(p, local))
}

// Relative returns the path for one that the user has typed.
func (d Dir) Relative(typed string) string {
	local := typed
	if !filepath.IsAbs(typed) {
		local = d.Here + string(filepath.Separator) + typed
	} else if below, err := filepath.Rel(d.Alias, typed); err == nil && filepath.IsLocal(below) {
		return filepath.ToSlash(below)
	}
	if i := strings.LastIndex(filepath.ToSlash(local), "/../"); i >= 0 { // after a link, ".." leads elsewhere
		if above, err := filepath.EvalSymlinks(local[:i+3]); err == nil {
			local = above + local[i+3:]
		}
	}
	p, err := filepath.Rel(d.Here, local)
	if err != nil { // on another drive
		return typed
	}
	return filepath.ToSlash(p)
}

// Exists follows symbolic links.
func (d Dir) Exists(p string) bool {
	_, err := os.Stat(d.Local(p))
	return err == nil
}

// IsFile reports whether a path, which may be as the user has typed it, leads to a regular file.
func (d Dir) IsFile(typed string) bool {
	info, err := os.Stat(d.Local(d.Relative(typed)))
	return err == nil && info.Mode().IsRegular()
}

// IsInProject does not follow symbolic links.
func (d Dir) IsInProject(p string) bool { return !filepath.IsAbs(p) && LevelsUp(p) <= d.Levels }

// Excludes reports whether a pattern of --without matches a path.
func (d Dir) Excludes(patterns []string, p string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		return Matches(pattern, p) || filepath.IsAbs(pattern) && Matches("./"+d.Relative(pattern), p)
	})
}

// Glob returns a path if it exists, and else what it matches in a shell.
func (d Dir) Glob(p string) (found []string) {
	switch {
	case filepath.IsAbs(p):
		return nil
	case d.Exists(p):
		return []string{p}
	case !strings.ContainsAny(p, "*?["):
		return nil
	}
	base, pattern := doublestar.SplitPattern(p)
	matched, _ := fs.Glob(os.DirFS(d.Local(base)), pattern) // most arguments are no patterns
	for _, below := range matched {
		if !filelist.IsHidden(below) || filelist.IsHidden(pattern) {
			found = append(found, path.Join(base, below))
		}
	}
	return found
}

// PackageOf returns the top-level package of a module, and the directory whose manifest installs it, or "".
func (d Dir) PackageOf(module string) (dir, top string) {
	for dir := range WithFolders(path.Dir(module)) {
		top := path.Dir(dir)
		if path.Base(top) == "src" {
			top = path.Dir(top)
		}
		hasManifest := slices.ContainsFunc(PackageManifests, func(name string) bool { return d.IsFile(top + "/" + name) })
		if hasManifest && d.IsFile(dir+"/__init__.py") {
			return dir, top
		}
	}
	return "", ""
}

// PackageManifests are the files that make a directory an installable Python project.
var PackageManifests = []string{"pyproject.toml", "setup.py", "setup.cfg"}
