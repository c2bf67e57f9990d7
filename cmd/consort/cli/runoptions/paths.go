package runoptions

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"consort/cmd/consort/cli/project"
	"consort/shared/filelist"
)

// fromTop returns the path for one that the file has.
func (r *reader) fromTop(written string) (string, error) {
	p := path.Clean(filepath.ToSlash(written))
	isOutside := path.IsAbs(p) || filepath.IsAbs(written) || strings.HasPrefix(p, "~") || project.LevelsUp(p) > 0
	if isOutside {
		return "", fmt.Errorf("%s is outside the project; %s", written, useFlag)
	}
	return r.dir.Shown(r.dir.Local(path.Join(r.top, p))), nil
}

const useFlag = "if you want to upload it, name it on the command line"

// pattern converts a pattern of "without". A name without "/" matches at any depth, as with --without.
func (r *reader) pattern(written string) ([]string, error) {
	if !doublestar.ValidatePattern(filepath.ToSlash(written)) {
		return nil, fmt.Errorf("%q is not a valid pattern; supported: *, ?, [a-z] and **", written)
	}
	patterns := []string{written}
	if strings.Contains(strings.TrimSuffix(filepath.ToSlash(written), "/"), "/") {
		if _, err := r.fromTop(written); err != nil {
			return nil, fmt.Errorf("%s is outside the project", written)
		}
		patterns = r.anchored(path.Clean(filepath.ToSlash(written)))
	}
	r.without = slices.Concat(r.without, patterns)
	return patterns, nil
}

// anchored returns patterns for the working directory that match what a pattern matches from the top. A path is seen
// from the nearest directory that is above both the path and the working directory, so there is one for each level.
func (r *reader) anchored(pattern string) (patterns []string) {
	names := strings.Split(filepath.ToSlash(r.dir.Here), "/")
	rests := []string{pattern}
	for level := r.dir.Levels; ; level-- {
		for _, rest := range rests {
			patterns = append(patterns, project.Up(level)+"/"+rest)
		}
		if level == 0 {
			return patterns
		}
		rests = below(rests, names[len(names)-level])
	}
}

// below returns what remains of some patterns in the directory with a name.
func below(patterns []string, name string) (rests []string) {
	for _, pattern := range patterns {
		first, rest, _ := strings.Cut(pattern, "/")
		if first == "**" {
			rests = append(rests, pattern)
			first, rest, _ = strings.Cut(rest, "/")
		}
		if rest != "" && doublestar.MatchUnvalidated(first, name) {
			rests = append(rests, rest)
		}
	}
	return rests
}

// pathToUpload converts a path or a pattern of "with".
func (r *reader) pathToUpload(written string) ([]string, error) {
	if _, err := r.fromTop(written); err != nil {
		return nil, err
	}
	if filelist.IsHidden(filepath.ToSlash(written)) {
		return nil, fmt.Errorf("%s is hidden; %s", written, useFlag)
	}

	top := project.Dir{Here: r.dir.Local(r.top)}
	var paths []string
	for _, found := range top.Glob(path.Clean(filepath.ToSlash(written))) {
		p := r.dir.Shown(top.Local(found))
		if r.dir.Excludes(r.without, p) {
			continue
		}
		if err := r.checkTree(p); err != nil {
			return nil, err
		}
		paths = append(paths, asFlag(p))
	}
	if top.Glob(path.Clean(filepath.ToSlash(written))) == nil {
		r.file.Absent = append(r.file.Absent, written)
	}
	return paths, nil
}

// asFlag keeps a name that begins with "~" from meaning a home directory.
func asFlag(p string) string {
	if strings.HasPrefix(p, "~") {
		return "./" + p
	}
	return p
}

// dependencyList converts the value of "packages".
func (r *reader) dependencyList(written string) ([]string, error) {
	p, err := r.fromTop(written)
	switch {
	case err != nil:
		return nil, err
	case (written == "current" || written == "none") && !r.dir.IsFile(written):
		return []string{written}, nil
	case !r.dir.IsFile(p):
		return nil, fmt.Errorf("there is no file %s; give a dependency list, or the word current or none", written)
	}
	_, err = r.resolve(p)
	return []string{asFlag(p)}, err
}

// resolve returns the local path without links. It fails unless that is an ordinary path of the project.
func (r *reader) resolve(p string) (string, error) {
	resolved, err := filepath.EvalSymlinks(r.dir.Local(p))
	if err != nil {
		return "", err
	}
	inProject, err := filepath.Rel(r.dir.Local(r.top), resolved)
	switch {
	case err != nil || !filepath.IsLocal(inProject):
		return "", fmt.Errorf("%s leads out of the project; %s", p, useFlag)
	case filelist.IsHidden(filepath.ToSlash(inProject)):
		return "", fmt.Errorf("%s is hidden, or leads to a hidden path; %s", p, useFlag)
	}
	return resolved, nil
}

// checkTree calls resolve for a path, and for each link below it that the upload would follow.
func (r *reader) checkTree(p string) error {
	resolved, err := r.resolve(p)
	if errors.Is(err, fs.ErrNotExist) { // the upload reports a broken link
		return nil
	}
	if err != nil || r.checked[resolved] {
		return err
	}
	r.checked[resolved] = true

	entries, _ := os.ReadDir(resolved) // it may be a file
	for _, e := range entries {
		child := path.Join(p, e.Name())
		if e.Type().IsRegular() || filelist.IsHiddenOutput(e.Name()) || r.dir.Excludes(r.without, child) {
			continue
		}
		if err := r.checkTree(child); err != nil {
			return err
		}
	}
	return nil
}
