package solve

import (
	"archive/zip"
	"bytes"
	"cmp"
	"crypto/sha256"
	_ "embed"
	"encoding/base64"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/packages"
)

//go:embed finder.py
var finder []byte

// obstacle is the reason why a package cannot be imported from its folder.
type obstacle string

func (o obstacle) Error() string { return string(o) }

// layout finds the files of a wheel in the folder from which it was built. That works with every build backend.
type layout struct {
	editable
	dir     string
	wheel   map[string][]byte   // by path
	sources map[string][]string // the paths from dir, by their last parts

	renamed   map[string]string // the folders of packages that have another name than their folder
	generated map[string]string // the text of modules that the build writes
}

// withoutModules makes the wheel of an editable package from its whole wheel.
func (p *Project) withoutModules(whole packages.Package, dir string) (*editable, error) {
	wheel, err := readWheel(p.pathForSolver(whole))
	if err != nil {
		return nil, err
	}
	l, err := findLayout(wheel, dir, dir)
	if err != nil && p.Root != "" { // as with package_dir = ../src
		l, err = findLayout(wheel, dir, p.realPath(p.Root))
	}
	if err != nil {
		return nil, err
	}

	l.Wheel = whole
	l.addFinder()
	dropTexts(l.wheel)
	return &l.editable, p.keepWithoutURLs(&l.Wheel, l.wheel)
}

var (
	noModule    = lazyregexp.New(`\.(dist-info|data|pth)$`)
	versionFile = lazyregexp.New(`(^|[/_])version_*\.py$`)
)

// findLayout looks for the sources below within. Its error is an obstacle.
func findLayout(wheel map[string][]byte, dir, within string) (*layout, error) {
	l := &layout{
		editable: editable{Copied: map[string]string{}},
		dir:      dir, wheel: maps.Clone(wheel), sources: listSources(dir, within),
		renamed: map[string]string{}, generated: map[string]string{},
	}
	modules := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(wheel)) {
		top, _, _ := strings.Cut(name, "/")
		if !noModule.MatchString(top) {
			modules[top] = append(modules[top], name)
		} else if !strings.HasSuffix(top, ".dist-info") {
			for _, source := range l.sources[path.Base(name)] {
				l.Copied[source], _, _ = hashFile(filepath.Join(dir, source))
			}
		}
	}

	for _, top := range slices.Sorted(maps.Keys(modules)) {
		if err := l.takeOut(top, modules[top]); err != nil {
			return nil, err
		}
	}
	if len(modules) == 0 { // the first module may be written later
		l.Imports = []string{"."}
		if exists(filepath.Join(dir, "src")) {
			l.Imports = append(l.Imports, "src")
		}
	}
	slices.Sort(l.Imports)
	l.Imports = slices.Compact(l.Imports)
	return l, nil
}

func listSources(dir, within string) map[string][]string {
	sources := map[string][]string{}
	_ = filepath.WalkDir(within, func(file string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil, file == within: // the build has not read an unreadable folder either
		case !entry.IsDir():
			sources[entry.Name()] = append(sources[entry.Name()], relative(dir, file))
		case entry.Name() == "site-packages", byProduct.MatchString("/" + relative(within, file)),
			file == filepath.Join(dir, "build"):
			return fs.SkipDir
		}
		return nil
	})
	return sources
}

// originals returns the sources with the name and content of a file of the wheel.
func (l *layout) originals(name string) (found []string) {
	for _, source := range l.sources[path.Base(name)] {
		if data, err := os.ReadFile(filepath.Join(l.dir, source)); err == nil && bytes.Equal(data, l.wheel[name]) {
			found = append(found, source)
		}
	}
	return found
}

// placeOf returns the source of a top-level module or package, or "". It is the place that has most of its files.
func (l *layout) placeOf(top string, files []string) string {
	votes := map[string]int{}
	for _, name := range files {
		for _, source := range l.originals(name) {
			if place, fits := strings.CutSuffix("./"+source, strings.TrimPrefix(name, top)); fits {
				votes[path.Clean(place)] += 2
			}
		}
	}
	for place := range votes {
		if path.Base(place) == top {
			votes[place]++
		}
	}
	if len(votes) == 0 {
		return ""
	}
	return slices.MinFunc(slices.Sorted(maps.Keys(votes)), func(a, b string) int {
		return cmp.Or(votes[b]-votes[a], len(a)-len(b))
	})
}

// takeOut removes a top-level module or package from the wheel, and records how a job finds it.
func (l *layout) takeOut(top string, files []string) error {
	place := l.placeOf(top, files)
	switch {
	case path.Base(place) == top:
		l.Imports = append(l.Imports, path.Dir(place))
	case place != "" && slices.Contains(files, top+"/__init__.py"):
		l.Imports = append(l.Imports, ".")
		l.renamed[top] = place
	default:
		return obstacle("no file or directory in the project matches the installed module " + top)
	}
	l.Modules = append(l.Modules, place)

	for _, name := range files {
		module, isModule := strings.CutSuffix(name, ".py")
		isModule = isModule && path.Base(module) != "__init__"
		original, err := os.ReadFile(filepath.Join(l.dir, place+strings.TrimPrefix(name, top)))
		if err != nil && (!isModule || len(l.originals(name)) > 0) {
			return obstacle("the package's build creates or moves " + name)
		}

		isGenerated := err != nil || !bytes.Equal(original, l.wheel[name]) || versionFile.MatchString(name)
		if isModule && isGenerated {
			l.generated[strings.ReplaceAll(module, "/", ".")] = string(l.wheel[name])
		}
		delete(l.wheel, name)
	}
	return nil
}

// addFinder adds finder.py to the wheel, if PYTHONPATH is not enough.
func (l *layout) addFinder() {
	if len(l.renamed)+len(l.generated) == 0 {
		return
	}
	name := "_editable_" + strings.ReplaceAll(l.Wheel.Name, "-", "_")
	renamed, _ := json.Marshal(l.renamed) // such JSON is valid Python
	generated, _ := json.Marshal(l.generated)
	l.wheel[name+".py"] = fmt.Appendf(nil, "%s\n\nsys.meta_path.insert(0, Finder(%s, %s))\n", finder, renamed, generated)
	l.wheel[name+".pth"] = []byte("import " + name + "\n")
}

func readWheel(file string) (map[string][]byte, error) {
	r, err := zip.OpenReader(file)
	if err != nil {
		return nil, err
	}
	defer r.Close()

	files := map[string][]byte{}
	for _, f := range r.File {
		if files[f.Name], err = fs.ReadFile(r, f.Name); err != nil {
			return nil, err
		}
	}
	return files, nil
}

// packWheel writes the file RECORD anew.
func packWheel(files map[string][]byte) *bytes.Buffer {
	var packed, record bytes.Buffer
	var rows [][]string
	var recordName string
	w := zip.NewWriter(&packed)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if strings.HasSuffix(name, ".dist-info/RECORD") {
			recordName = name
			continue
		}
		sum := sha256.Sum256(files[name])
		rows = append(rows, []string{name, "sha256=" + base64.RawURLEncoding.EncodeToString(sum[:]), strconv.Itoa(len(files[name]))})
		store(w, name, files[name], nameIsUTF8, strings.Contains(name, ".data/scripts/"))
	}

	_ = csv.NewWriter(&record).WriteAll(append(rows, []string{recordName, "", ""})) // a buffer has no errors
	store(w, recordName, record.Bytes(), nameIsUTF8, false)
	_ = w.Close()
	return &packed
}
