package wanted

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"consort/shared/definition"
	"consort/shared/packages"
	"consort/shared/usertext"
)

var (
	// otherSystem matches packages that show that a list was exported on macOS or Windows.
	otherSystem = regexp.MustCompile(`^(libcxx|libcxxabi|appnope|appscript|pyobjc.*|python\.app|.*_(osx|win)-(64|arm64)|` +
		`cctools|ld64|tapi|sigtool|ucrt|vc|vc\d+_runtime|vcomp\d+|vs\d+_runtime|pywin32.*|pywinpty|winpty|win_inet_pton|` +
		`wincertstore|libwinpthread|m2w64-.*|msys2-.*)$`)
	// runtimes have other names or versions on Linux, where the packages that need them bring them.
	runtimes = regexp.MustCompile(`^(libgfortran\d*|libgcc|libgomp|llvm-openmp|intel-openmp|_openmp_mutex|libintl.*)$`)

	otherPrefix = regexp.MustCompile(`^(/Users/|/opt/homebrew/|/Applications/|[A-Za-z]:\\)`)
	exported    = regexp.MustCompile(`^((?:\S*::)?[\w.-]+)==?([\w.+!]+)(?:=([\w.+]+))?$`)
	otherSubdir = regexp.MustCompile(`/(osx|win)-\w+::`)
)

// addConda adds a package. isForeign means that the list was exported on another operating system.
func (r *reader) addConda(at place, text string, isForeign bool) {
	text = usertext.Trim(text)
	name, exact := packages.NameIn(text), exported.FindStringSubmatch(otherSubdir.ReplaceAllString(text, "::"))
	switch {
	case name == "" || strings.ContainsAny(text, "\n\x00") || strings.Contains(text, "/") && !strings.Contains(text, "::"):
		r.refuse(at, `%.60q is no conda package such as "numpy>=2"; for a file or URL, add its channel to channels`, text)
	case isForeign && (otherSystem.MatchString(name) || runtimes.MatchString(name)):
		r.leaveOut(at, name)
	case exact != nil && exact[3] == "pypi_0":
		r.addPip(at, name+"=="+exact[2], &r.Pip)
	case exact != nil && isForeign:
		r.Conda = append(r.Conda, Requirement{Text: exact[1], Preferred: exact[2], Where: at.String()})
	default:
		r.Conda = append(r.Conda, Requirement{Text: text, Where: at.String()})
	}
}

func (r *reader) leaveOut(at place, name string) {
	r.Notes = append(r.Notes, fmt.Sprintf("%s: %s is left out, because it is for macOS or Windows", at, name))
}

// readCondaExport reads the output of "conda list --export".
func (r *reader) readCondaExport(file, text string) {
	isForeign := !strings.Contains(text, "# platform: linux")
	for i, line := range strings.Split(text, "\n") {
		switch line = strings.TrimSpace(line); {
		case line == "@EXPLICIT":
			r.refuse(place{file, i + 1}, "a list of URLs cannot be used; write the file with: conda env export")
			return
		case line != "" && line[0] != '#':
			r.addConda(place{file, i + 1}, line, isForeign)
		}
	}
}

func (r *reader) readEnvironment(file, text string) {
	var doc struct {
		Name, Prefix string
		Channels     []string
		Dependencies []yaml.Node
		Others       map[string]yaml.Node `yaml:",inline"`
	}
	if err := yaml.Unmarshal([]byte(text), &doc); err != nil {
		r.refuse(place{file: file}, "this is no environment of conda: %.200s", err)
		return
	}
	for _, key := range slices.Sorted(maps.Keys(doc.Others)) {
		switch at := (place{file, doc.Others[key].Line}); key {
		case "variables":
			r.refuse(at, "variables cannot be used; move them to environment in [run] of %s", definition.MainFile)
		default:
			r.Notes = append(r.Notes, fmt.Sprintf("%s: the key %.40q is not used", at, key))
		}
	}
	r.Channels = slices.DeleteFunc(doc.Channels, func(name string) bool { return name == "nodefaults" })

	// In a list that a person wrote, each version is a requirement. Only an export names the libraries of Python.
	has := func(names *regexp.Regexp) bool {
		return slices.ContainsFunc(doc.Dependencies, func(n yaml.Node) bool {
			return exported.MatchString(n.Value) && names.MatchString(packages.NameIn(n.Value))
		})
	}
	isForeign := has(systemLibrary) && !has(onlyLinux) && (has(otherSystem) || otherPrefix.MatchString(doc.Prefix))
	if isForeign {
		r.Notes = append(r.Notes, file+" is from macOS or Windows; its versions are kept where Linux has them")
	}
	for _, n := range doc.Dependencies {
		r.addDependency(place{file, n.Line}, &n, isForeign)
	}
}

var (
	systemLibrary = regexp.MustCompile(`^(libcxx|libffi|ca-certificates|ncurses|ucrt|vc)$`)
	onlyLinux     = regexp.MustCompile(`_linux-`)
)

func (r *reader) addDependency(at place, n *yaml.Node, isForeign bool) {
	if n.Kind == yaml.ScalarNode {
		r.addConda(at, n.Value, isForeign)
		return
	}
	key, value := "", n
	if n.Kind == yaml.MappingNode && len(n.Content) == 2 {
		key, value = n.Content[0].Value, n.Content[1]
	}
	switch {
	case key == "pip" && (value.Kind == yaml.SequenceNode || value.Tag == "!!null"):
		for _, entry := range value.Content {
			r.addPip(place{at.file, entry.Line}, entry.Value, &r.Pip)
		}
	case key == "sel(linux)" || key == "sel(unix)":
		r.addConda(at, value.Value, false)
	case key != "sel(osx)" && key != "sel(win)":
		r.refuse(at, `this must be a package such as "numpy>=2", or "pip:" with a list`)
	}
}
