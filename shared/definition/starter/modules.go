package starter

import (
	"cmp"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"consort/shared/lazyregexp"
)

// OwnModules returns the sorted paths of the .py files in a script's folder that its source imports, directly or
// through other modules. It does not see imports whose names are computed, nor changes of sys.path.
func OwnModules(folder fs.FS, source string) []string {
	f := moduleFinder{folder: folder, tried: map[string]bool{}}
	f.follow(".", source)
	maps.DeleteFunc(f.tried, func(_ string, exists bool) bool { return !exists })
	return slices.Sorted(maps.Keys(f.tried))
}

type moduleFinder struct {
	folder fs.FS
	tried  map[string]bool // whether a file exists
}

var importStatement = lazyregexp.New(`(?s)(?:^|:)\s*(?:from\b\s*(\.*)\s*([\pL\pN_.]*)\s*)?\bimport\b[\s(]*(.+)`)

// matchImport returns the groups of importStatement, or nil for another statement.
func matchImport(code string) []string {
	if !strings.Contains(code, "import") {
		return nil
	}
	return importStatement.FindStringSubmatch(withoutTexts(code))
}

// Imports returns the top-level modules of the absolute imports in a Python source.
func Imports(source string) (modules []string) {
	for _, a := range readAssignments(source) {
		m := matchImport(a.code)
		if m == nil || m[1] != "" {
			continue
		}
		for _, name := range split(cmp.Or(m[2], m[3]), ",") {
			module, _, _ := strings.Cut(strings.Fields(name)[0], ".")
			modules = append(modules, module)
		}
	}
	return modules
}

// follow loads what a source in the folder dir imports.
func (f moduleFinder) follow(dir, source string) {
	for _, a := range readAssignments(source) {
		if a.name == "__all__" { // the modules that "from package import *" loads
			names, _ := parseLiteral(a.value)
			for _, name := range names.values {
				f.load(dir, name)
			}
		}
		m := matchImport(a.code)
		if m == nil {
			continue
		}

		base := "."
		if dots := len(m[1]); dots > 0 {
			base = path.Join(dir, strings.Repeat("../", dots-1))
		}
		for _, name := range split(m[3], ",") {
			f.load(base, m[2]+"."+strings.Fields(name)[0])
		}
	}
}

// load reads a module such as a.b, and the packages above it. As in Python, a package hides a file of its name, and
// that file hides a folder without __init__.py.
func (f moduleFinder) load(dir, module string) {
	for part := range strings.SplitSeq(strings.Trim(module, "."), ".") {
		dir = path.Join(dir, part)
		if !f.read(dir+"/__init__.py") && f.read(dir+".py") {
			return
		}
	}
}

func (f moduleFinder) read(file string) (exists bool) {
	if _, ok := f.tried[file]; !ok {
		data, err := fs.ReadFile(f.folder, file)
		f.tried[file] = err == nil
		f.follow(path.Dir(file), string(data))
	}
	return f.tried[file]
}
