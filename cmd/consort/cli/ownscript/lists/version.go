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

// AddPython finds the version of Python for a list that states none.
func (p *Project) AddPython(source Source, list *List) error {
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

	dirs := slices.Concat(p.Searched, []string{path.Dir(source.File)})
	for _, dir := range dirs {
		file := path.Join(dir, versionFile)
		lines := entries(p.text(file))
		if len(lines) == 0 {
			continue
		}
		if list.Python = versionIn(lines[0]); list.Python != "" {
			list.addFile(file)
			return nil
		}
		if otherPython.MatchString(lines[0]) {
			list.Unmet = append(list.Unmet, Unmet{Problem: fmt.Sprintf("%s asks for %.40q, but jobs can get only released "+
				"versions of the standard CPython; write a version such as 3.12 there", file, lines[0])})
		} else {
			p.Notef("Warning: %s is not used, because %.40q is not a Python version such as 3.12.", file, lines[0])
		}
		break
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
