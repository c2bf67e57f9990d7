package lists

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/packages/wanted"
)

var (
	condaPython = lazyregexp.New(`^(?:\S*::)?python\s*(?:(?:==?|\s)\s*(\d+(?:\.\d+)*)|([<>~!].*))`)
	// statedPython matches the requests of uv and pyenv for the usual CPython.
	statedPython = lazyregexp.New(`^(?:c?python[-@]?)?(\d(?:\.\d+){0,2})(?:$|[-/\s#])|^([<>=~][<>=~!\d.,* ]+)$`)
	// otherPython matches their other requests, such as 3.13t, but not the name of an environment of pyenv.
	otherPython = lazyregexp.New(`^(?:(?:c?python[-@]?)?\d\.\d+[\d.]*(?:t|a\d|b\d|rc\d|\+)|pypy|graalpy|pyston|jython)`)
)

// pythonIn returns the version or specifier of Python in a list, or "".
func pythonIn(list *wanted.List) string {
	for _, r := range list.Conda {
		if m := condaPython.FindStringSubmatch(r.Text + " " + r.Preferred); m != nil {
			return strings.TrimSpace(m[1] + m[2])
		}
	}
	return ""
}

// OnlyPython returns the sources of the nearest project that states a Python, for a command that has found no packages.
func (p *Project) OnlyPython() []Source {
	for _, dir := range p.Searched {
		file := path.Join(dir, pyprojectFile)
		m, err := p.readManifest(file)
		if err == nil && m.isProject() && m.isEmpty() && (m.Project.Python != "" || p.exists(nextTo(file, uvLock))) {
			return p.Sources(file)
		}
	}

	file, request := p.nearestRequest(p.Searched)
	if versionIn(request) == "" && !otherPython.MatchString(request) {
		return nil
	}
	return []Source{{File: file, kind: versionKind}}
}

// nearestRequest returns the first .python-version that is not empty, and the Python that it asks for.
func (p *Project) nearestRequest(dirs []string) (file, request string) {
	for _, dir := range dirs {
		file := path.Join(dir, versionFile)
		if lines := entries(p.text(file)); len(lines) > 0 {
			return file, lines[0]
		}
	}
	return "", ""
}

// AddPython adds what the project states about Python outside a list.
func (p *Project) AddPython(source Source, list *List) error {
	if err := p.addVersion(source, list); err != nil {
		return err
	}

	isScript := wanted.Header(p.text(source.File)) != nil // it is independent of the project
	if isScript || list.AllowedPython != "" || source.manifest != "" || source.kind == currentKind {
		return nil
	}
	for _, dir := range slices.Concat([]string{path.Dir(source.File)}, p.Searched) {
		if m, err := p.readManifest(path.Join(dir, pyprojectFile)); err == nil && m.Project.Python != "" {
			list.AllowedPython = strings.ReplaceAll(m.Project.Python, " ", "")
			break
		}
	}
	return nil
}

// addVersion finds the version of Python for a list that states none.
func (p *Project) addVersion(source Source, list *List) error {
	if source.conda != "" {
		conda, err := wanted.OfFile(source.conda, p.readFile)
		if err != nil {
			return err
		}
		list.Python = pythonIn(conda)
		list.Variables = conda.Variables
	}

	if source.kind == projectKind || source.kind == uvKind {
		if m, err := p.readManifest(nextTo(source.manifest, pyprojectFile)); err == nil {
			list.AllowedPython = strings.ReplaceAll(m.Project.Python, " ", "")
		}
	}

	list.Python = cmp.Or(p.Launcher.python, list.Python)
	if list.Python != "" || pythonIn(list.List) != "" || source.kind == pixiKind {
		return nil
	}

	switch file, request := p.nearestRequest(slices.Concat(p.Searched, []string{path.Dir(source.File)})); {
	case file == "":
	case versionIn(request) != "":
		list.Python = versionIn(request)
		list.addFile(file)
		return nil
	case otherPython.MatchString(request):
		list.Unmet = append(list.Unmet, Unmet{Problem: fmt.Sprintf("%s asks for %.40q, but jobs can get only released "+
			"versions of the standard CPython; write a version such as 3.12 there", file, request)})
	default:
		p.Notef("Warning: %s is not used, because %.40q is not a Python version such as 3.12.", file, request)
	}

	list.Python = list.AllowedPython
	return nil
}

// versionIn returns the version or specifier in a request for a Python, or "".
func versionIn(request string) string {
	if m := statedPython.FindStringSubmatch(request); m != nil {
		return m[1] + strings.ReplaceAll(m[2], " ", "")
	}
	return ""
}
