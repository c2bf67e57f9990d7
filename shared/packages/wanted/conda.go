package wanted

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/lazyregexp"
	"consort/shared/packages"
	"consort/shared/usertext"
	"consort/shared/yamlerror"
)

var (
	// otherSystem matches packages that show that a list was exported on macOS or Windows.
	otherSystem = lazyregexp.New(`^(libcxx|libcxxabi|appnope|appscript|pyobjc.*|python\.app|.*_(osx|win)-(64|arm64)|` +
		`cctools|ld64|tapi|sigtool|ucrt|vc|vc\d+_runtime|vcomp\d+|vs\d+_runtime|pywin32.*|pywinpty|winpty|win_inet_pton|` +
		`wincertstore|libwinpthread|m2w64-.*|msys2-.*)$`)
	// runtimes have other names or versions on Linux, where the packages that need them bring them.
	runtimes = lazyregexp.New(`^(libgfortran\d*|libgcc|libgomp|llvm-openmp|intel-openmp|_openmp_mutex|libintl.*)$`)

	otherPrefix = lazyregexp.New(`^(/Users/|/opt/homebrew/|/Applications/|[A-Za-z]:\\)`)
	exported    = lazyregexp.New(`^((?:\S*::)?[\w.-]+)==?([\w.+!]+)(?:=([\w.+]+))?$`)
	otherSubdir = lazyregexp.New(`/(osx|win)-\w+::`)
)

// addConda adds a package. isForeign means that the list was exported on another operating system.
func (r *reader) addConda(at place, text string, isForeign bool) {
	if !r.accepts(at, text) {
		return
	}
	text = usertext.Trim(text)
	name, exact := packages.NameIn(text), exported.FindStringSubmatch(otherSubdir.ReplaceAllString(text, "::"))
	switch {
	case name == "", strings.HasPrefix(text, "-"), !isOneLine(text), strings.Contains(text, "/") && !strings.Contains(text, "::"):
		r.refuse(at, `%.60q is not a conda package specification such as "numpy>=2"; for a file or URL, add its `+
			"channel to channels", text)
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

// HasVersion reports whether a conda package is named with a version or a build.
func (r Requirement) HasVersion() bool {
	_, rest, _ := strings.Cut(r.Text[strings.LastIndex(r.Text, ":")+1:], packages.NameIn(r.Text))
	return r.Preferred != "" || strings.Trim(rest, " =*") != ""
}

// CutBuild splits a conda package of an export into NAME==VERSION and its build. Other entries have no build.
func (r Requirement) CutBuild() (version, build string) {
	if m := exported.FindStringSubmatch(r.Text); m != nil {
		return m[1] + "==" + m[2], m[3]
	}
	return r.Text, ""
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
			r.refuse(place{file, i + 1}, "a list of URLs cannot be used as a dependency list; write the file "+
				"with: conda env export")
			return
		case line != "" && line[0] != '#':
			r.addConda(place{file, i + 1}, line, isForeign)
		}
	}
}

// readEnvironment walks the nodes itself, because the library compares each pair of keys when it fills a struct.
func (r *reader) readEnvironment(file, text string) {
	var doc yaml.Node
	err := fmt.Errorf("the file is larger than %s", config.Size(maxYAML))
	if len(text) <= maxYAML {
		source := []byte(text)
		err = yamlerror.Explain(source, yaml.Unmarshal(source, &doc))
	}
	if err != nil || len(doc.Content) != 1 || doc.Content[0].Kind != yaml.MappingNode {
		r.refuse(place{file: file}, "this is not a conda environment file: %.200s", cmp.Or(err, errors.New("it has no keys, such as "+
			`"dependencies:"`)))
		return
	}
	keys := map[string]yaml.Node{}
	for pair := range slices.Chunk(doc.Content[0].Content, 2) {
		switch at, key, value := (place{file, pair[0].Line}), pair[0].Value, pair[1]; {
		case keys[key].Kind != 0:
			r.refuse(at, "the key %.40q is repeated", key)
		case key == "variables" && r.bundle.Definition.Script != nil:
			keys[key] = *value
			r.addVariables(at, value)
		case key == "variables":
			r.refuse(at, `variables cannot be used in this file; move them to the key "environment" in [run] of %s`, definition.MainFile)
		case key == "channels" || key == "dependencies":
			if keys[key] = *value; value.Kind != yaml.SequenceNode && value.Tag != "!!null" {
				r.refuse(at, "%s must be a list", key)
			}
		case key == "name" || key == "prefix":
			keys[key] = *value
		case r.accepts(at, key):
			r.Notes = append(r.Notes, fmt.Sprintf("%s: the key %.40q is ignored", at, key))
		}
	}

	for _, n := range keys["channels"].Content {
		if r.accepts(place{file, n.Line}, n.Value) && n.Value != "nodefaults" {
			r.Channels = append(r.Channels, n.Value)
		}
	}
	isForeign := isForeignExport(keys["dependencies"].Content, keys["prefix"].Value)
	if isForeign {
		r.Notes = append(r.Notes, file+" was exported on macOS or Windows; its versions are used if they are "+
			"available for Linux")
	}
	for _, n := range keys["dependencies"].Content {
		r.addDependency(place{file, n.Line}, n, isForeign)
	}
}

var variableName = lazyregexp.New(`^[A-Za-z_]\w*$`)

func (r *reader) addVariables(at place, n *yaml.Node) {
	if n.Kind != yaml.MappingNode && n.Tag != "!!null" {
		r.refuse(at, `variables must have entries such as "BAND: r"`)
		return
	}

	r.Variables = map[string]string{}
	for pair := range slices.Chunk(n.Content, 2) {
		at.line = pair[0].Line
		name := pair[0].Value
		value := cmp.Or(pair[1].Alias, pair[1])
		if !variableName.MatchString(name) || value.Kind != yaml.ScalarNode {
			r.refuse(at, `%.40q is not a variable with a single value, such as "BAND: r"`, name)
		} else if r.accepts(at, value.Value) {
			r.Variables[name] = value.Value
		}
	}
}

var (
	systemLibrary = lazyregexp.New(`^(libcxx|libffi|ca-certificates|ncurses|readline|bzip2|tk|ucrt|vc)$`)
	onlyLinux     = lazyregexp.New(`_linux-|^libgcc-ng$|^libstdcxx`)
)

// isForeignExport is false for a list that a person wrote, in which each version is a requirement. Only an export names
// the libraries of Python.
func isForeignExport(dependencies []*yaml.Node, prefix string) bool {
	count := func(names *lazyregexp.Regexp) (found int) {
		for _, n := range dependencies {
			if exported.MatchString(n.Value) && names.MatchString(packages.NameIn(n.Value)) {
				found++
			}
		}
		return found
	}
	libraries := count(systemLibrary)
	return libraries > 0 && count(onlyLinux) == 0 && (libraries >= 3 || count(otherSystem) > 0 || otherPrefix.MatchString(prefix))
}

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
