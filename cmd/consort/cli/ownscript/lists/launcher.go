package lists

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
)

const (
	uvTool   = "uv"
	pixiTool = "pixi"
)

// Launcher is the "uv run" or "pixi run" at the start of a command. The job gets the tool's environment from Consort, so
// it runs the rest of the command without the tool.
type Launcher struct {
	Tool   string   // empty: the command has no launcher
	Length int      // the number of its words, with the options
	With   []string // further packages

	python  string
	options []string // as --name or --name=value
}

type launcherOption struct{ hasValue, isForExport bool }

var launcherOptions = map[string]map[string]launcherOption{
	uvTool: {
		"--extra": {true, true}, "--group": {true, true}, "--with": {hasValue: true}, "--python": {hasValue: true},
		"--all-extras": {isForExport: true}, "--all-groups": {isForExport: true}, "--no-dev": {isForExport: true},
		"--frozen": {}, "--locked": {}, "--no-sync": {}, "--offline": {}, "--quiet": {}, "--script": {}, "--module": {}, "--": {},
	},
	pixiTool: {"--environment": {true, true}, "--frozen": {}, "--locked": {}, "--quiet": {}, "--": {}},
}

var longOptions = map[string]string{
	"-e": "--environment", "-m": "--module", "-p": "--python", "-q": "--quiet", "-s": "--script", "-w": "--with",
}

// ParseLauncher fails if only the tool itself could do what the options ask for.
func ParseLauncher(words []string) (Launcher, error) {
	if len(words) < 3 || launcherOptions[words[0]] == nil || words[1] != "run" {
		return Launcher{}, nil
	}

	l := Launcher{Tool: words[0]}
	rest := words[2:]
	for len(rest) > 0 && strings.HasPrefix(rest[0], "-") {
		typed, value, hasValue := strings.Cut(rest[0], "=")
		rest = rest[1:]
		name := cmp.Or(longOptions[typed], typed)
		option, isKnown := launcherOptions[l.Tool][name]
		if !isKnown {
			return Launcher{}, fmt.Errorf("the option %s of %s run is not supported", typed, l.Tool)
		}
		if option.hasValue && !hasValue && len(rest) > 0 {
			value = rest[0]
			rest = rest[1:]
		}
		l.options = append(l.options, strings.TrimSuffix(name+"="+value, "="))
	}
	if len(rest) == 0 {
		return Launcher{}, fmt.Errorf("%s run has no command; write the command to run after it", l.Tool)
	}

	for _, request := range l.values("--python") {
		if l.python = versionIn(request); l.python == "" {
			return Launcher{}, fmt.Errorf("--python %s is not a version such as 3.12", request)
		}
	}
	for _, value := range l.values("--with") {
		if strings.ContainsAny(value, "<>=[") {
			l.With = append(l.With, value)
		} else {
			l.With = append(l.With, strings.Split(value, ",")...)
		}
	}
	l.Length = len(words) - len(rest)
	return l, nil
}

func (l Launcher) has(name string) bool { return slices.Contains(l.options, name) }

func (l Launcher) values(name string) (values []string) {
	for _, option := range l.options {
		if value, isIt := strings.CutPrefix(option, name+"="); isIt {
			values = append(values, value)
		}
	}
	return values
}

// optionsFor returns the options that choose what a tool exports.
func (l Launcher) optionsFor(tool string) []string {
	return slices.DeleteFunc(slices.Clone(l.options), func(option string) bool {
		name, _, _ := strings.Cut(option, "=")
		return !launcherOptions[tool][name].isForExport
	})
}

// OfLauncher returns the sources of the project that the launcher would use, or nil.
func (p *Project) OfLauncher() []Source {
	for _, file := range p.All() {
		isForUV := p.Launcher.Tool == uvTool && path.Base(file) == pyprojectFile
		if !isForUV && (p.Launcher.Tool != pixiTool || !p.isOfPixi(file)) {
			continue
		}
		return p.Sources(file)
	}
	return nil
}

// OfOptions returns the source for a command without a list. It is empty unless the options ask for packages.
func (l Launcher) OfOptions() []Source {
	if l.With == nil && l.python == "" {
		return []Source{{}}
	}
	return []Source{{File: "uv run", kind: launcherKind}}
}

// Start returns the words that replace the launcher and the word after it.
func (p *Project) Start(ctx context.Context, source Source, word string) ([]string, error) {
	switch {
	case p.Launcher.has("--module"):
		return []string{"python3", "-m", word}, nil
	case p.Launcher.has("--script"), path.Ext(word) == ".py":
		return []string{"python3", word}, nil
	case word == "python":
		return []string{"python3"}, nil
	case p.Launcher.Tool == pixiTool && source.kind == pixiKind:
		return p.startTask(ctx, source.manifest, word)
	}
	return []string{word}, nil
}
