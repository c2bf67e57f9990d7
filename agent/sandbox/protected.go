package sandbox

import (
	"os"
	"path/filepath"
	"slices"
)

// Protected lists what jobs must not read or change.
type Protected struct {
	Secrets  []string // files that jobs must not read or change; may be missing
	ReadOnly []string // files that jobs can read, but not change; may be missing
	Folders  []string // existing folders; a job sees only its own attempt in them
	Hidden   []string // further files that jobs must not read; may be missing
}

// chooseFolders sets the hidden folders, and returns the paths that must be read-only for jobs.
func (s *Sandbox) chooseFolders(protected Protected) (fixed []string, err error) {
	for _, dir := range protected.Folders {
		if dir, err = realPath(dir); err != nil {
			return nil, err
		}
		s.hidden = append(s.hidden, dir)
	}
	for _, file := range protected.Secrets {
		dirs, err := replaceablePaths(file)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(dirs, s.mustBeVisible) {
			fixed, s.exposed = append(fixed, dirs...), append(s.exposed, file)
		} else {
			s.hidden = append(s.hidden, dirs...) // the whole folder, because the file may be replaced while a job runs
		}
	}
	for _, file := range protected.ReadOnly {
		dirs, err := replaceablePaths(file)
		if err != nil {
			return nil, err
		}
		fixed = append(fixed, dirs...)
	}
	s.hidden = outermost(s.hidden)
	if s.home != "" {
		fixed = append(fixed, s.home)
	}
	return fixed, nil
}

// mustBeVisible reports whether jobs need access to a folder: the home folder, its parents, and folders such as /etc.
func (s *Sandbox) mustBeVisible(dir string) bool {
	return filepath.Dir(dir) == "/" || s.home != "" && within(dir, s.home)
}

// replaceablePaths returns the paths that must be read-only, so that a file can be neither changed nor replaced.
func replaceablePaths(file string) ([]string, error) {
	dir, err := realPath(filepath.Dir(file))
	if err != nil {
		return nil, err
	}
	places := []string{replaceablePath(filepath.Join(dir, filepath.Base(file)))}
	if target, err := realPath(file); err == nil { // it may be a link
		places = append(places, replaceablePath(target))
	}
	return places, nil
}

// replaceablePath returns the folder of a file, or the file itself if it is in the root folder.
func replaceablePath(file string) string {
	if dir := filepath.Dir(file); dir != "/" {
		return dir
	}
	return file
}

// homeDir returns the account's home folder, or "" if it has none.
func homeDir() string {
	home, err := os.UserHomeDir()
	if err != nil {
		return ""
	}
	if home, err = realPath(home); err != nil || home == "/" {
		return ""
	}
	return home
}

// outermost returns the folders that are not in another one of the list.
func outermost(dirs []string) []string {
	var outer []string
	slices.Sort(dirs)
	for _, dir := range dirs {
		if !covers(outer, dir) {
			outer = append(outer, dir)
		}
	}
	return outer
}

// covers reports whether a path is one of the folders or in one of them.
func covers(dirs []string, path string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return within(dir, path) })
}

// within reports whether a path is the folder dir or below it.
func within(dir, path string) bool {
	rel, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(rel)
}

func realPath(path string) (string, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(path)
}

// parents returns all parent directories except the root.
func parents(dirs []string) []string {
	var all []string
	for _, dir := range dirs {
		for dir = filepath.Dir(dir); dir != "/"; dir = filepath.Dir(dir) {
			all = append(all, dir)
		}
	}
	return all
}

// linkFolders returns the folders of all links that are followed on the way to a path.
func linkFolders(path string) (dirs []string) {
	for todo := []string{path}; len(todo) > 0 && len(dirs) < maxLinks; todo = todo[1:] {
		for part := filepath.Clean(todo[0]); part != filepath.Dir(part); part = filepath.Dir(part) {
			target, err := os.Readlink(part)
			if err != nil {
				continue
			}
			dir, err := realPath(filepath.Dir(part))
			if err != nil {
				continue
			}
			if !filepath.IsAbs(target) {
				target = filepath.Join(dir, target)
			}
			dirs, todo = append(dirs, dir), append(todo, target)
		}
	}
	return dirs
}

// maxLinks ends the search in a loop of links.
const maxLinks = 255

func withoutLinks(paths []string) []string {
	return slices.DeleteFunc(slices.Clone(paths), func(path string) bool { return len(linkFolders(path)) > 0 })
}
