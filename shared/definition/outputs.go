package definition

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
)

// MaxOutputFiles is the maximum number of output files of one job.
const MaxOutputFiles = 100_000

// Match has the files that were found for one output.
type Match struct {
	Output string // its name
	Files  []MatchedFile
}

// MatchedFile is a regular file in the working directory.
type MatchedFile struct {
	Path string // relative to the working directory, with "/"
	Size int64  // bytes
}

// MatchOutputs finds the files of all outputs in the working directory fsys. The result has the order of the
// definition; files are sorted by path.
//
// Each file belongs to one output only: the one with exactly that path, or the first one whose pattern matches. Inputs,
// configuration files and files of the definition are never outputs, and neither are symbolic links.
//
// The error joins ErrMissingOutput and ErrTooManyOutputs for all outputs. The files found are returned in any case.
func (d *Definition) MatchOutputs(fsys fs.FS, values Values) ([]Match, error) {
	m := matcher{fsys: fsys, assigned: map[string]bool{}, isDir: map[string]bool{}, d: d}
	for _, f := range d.Files {
		m.assigned[f] = true
	}
	for _, c := range d.Config {
		m.assigned[c.File] = true
	}

	matches := make([]Match, len(d.Outputs))
	var errs []error
	for _, exact := range []bool{true, false} { // exact paths first
		for i := range d.Outputs {
			o := &d.Outputs[i]
			pattern, set := outputPattern(o, values)
			if isPattern(o.File) == exact {
				continue
			}
			matches[i].Output = o.Name
			if !set {
				continue
			}
			files, err := m.match(o, pattern, exact)
			matches[i].Files = files
			errs = append(errs, err)
			if m.count > MaxOutputFiles {
				errs = append(errs, fmt.Errorf("%w: more than %d", ErrTooManyOutputs, MaxOutputFiles))
				return matches, errors.Join(errs...)
			}
		}
	}
	return matches, errors.Join(errs...)
}

// outputPattern returns the path or pattern of an output. set is false if the path is the value of a parameter that is
// unset.
func outputPattern(o *Output, values Values) (pattern string, set bool) {
	if o.NameFrom == "" {
		return o.File, true
	}
	list, _ := values.Get(o.NameFrom)
	if len(list) != 1 || pathProblem(list[0]) != "" {
		return "", false
	}
	return list[0], true
}

// matcher finds the files of one output after the other.
type matcher struct {
	fsys     fs.FS
	d        *Definition
	assigned map[string]bool // paths that cannot belong to another output
	isDir    map[string]bool // for each path checked so far: it is a directory, not a link
	count    int             // files found
}

func (m *matcher) match(o *Output, pattern string, exact bool) ([]MatchedFile, error) {
	paths := []string{pattern}
	if !exact {
		var err error
		if paths, err = fs.Glob(m.fsys, pattern); err != nil {
			return nil, fmt.Errorf("output %s: match %q: %w", o.Name, pattern, err)
		}
	}
	slices.Sort(paths)

	var files []MatchedFile
	irregular := "" // a matching path that is not a regular file
	for _, p := range paths {
		if m.assigned[p] || m.isInput(p) {
			continue
		}
		size, ok := m.regularSize(p)
		if !ok {
			if _, err := fs.Lstat(m.fsys, p); err == nil {
				irregular = p
			}
			continue
		}
		m.assigned[p] = true
		files = append(files, MatchedFile{p, size})
		if m.count++; m.count > MaxOutputFiles {
			break
		}
	}
	return files, m.checkCount(o, pattern, len(files), irregular)
}

// checkCount compares the number of files with the multiplicity.
func (m *matcher) checkCount(o *Output, pattern string, n int, irregular string) error {
	switch {
	case n < o.Multiplicity.Min && irregular != "":
		return fmt.Errorf("%w: output %s: %q is not a regular file", ErrMissingOutput, o.Name, irregular)
	case n < o.Multiplicity.Min && n == 0:
		return fmt.Errorf("%w: output %s: no file matches %q", ErrMissingOutput, o.Name, pattern)
	case n < o.Multiplicity.Min:
		return fmt.Errorf("%w: output %s: %d files match %q; expected: %s",
			ErrMissingOutput, o.Name, n, pattern, o.Multiplicity)
	case !o.Multiplicity.Allows(n):
		return fmt.Errorf("%w: output %s: %d files match %q; expected: %s",
			ErrTooManyOutputs, o.Name, n, pattern, o.Multiplicity)
	}
	return nil
}

// isInput reports whether a path belongs to an input or to the agent.
func (m *matcher) isInput(p string) bool {
	if strings.HasPrefix(p, ReservedDir+"/") {
		return true
	}
	return slices.ContainsFunc(m.d.Inputs, func(in Input) bool {
		return p == in.File || strings.HasSuffix(in.File, "/") && strings.HasPrefix(p, in.File) ||
			in.Unpack && strings.HasPrefix(p, in.File+"/")
	})
}

// regularSize returns the size of a file. ok is false if it is not a regular file, or if its path contains a link.
func (m *matcher) regularSize(p string) (size int64, ok bool) {
	for dir := path.Dir(p); dir != "."; dir = path.Dir(dir) {
		isDir, checked := m.isDir[dir]
		if !checked {
			info, err := fs.Lstat(m.fsys, dir)
			isDir = err == nil && info.IsDir()
			m.isDir[dir] = isDir
		}
		if !isDir {
			return 0, false
		}
	}
	info, err := fs.Lstat(m.fsys, p)
	if err != nil || !info.Mode().IsRegular() {
		return 0, false
	}
	return info.Size(), true
}
