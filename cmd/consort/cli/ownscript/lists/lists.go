// Package lists finds the files in which a project states its dependencies, and turns each kind into a list that package
// wanted reads. It never writes into the project. Paths are relative to the working directory, with "/".
//
//   - names.go: the usual names and places; search.go: which file is preferred
//   - pyproject.go, uv.go, pylock.go, pixi.go, current.go: the kinds that must be exported
//   - version.go: the version of Python
//   - launcher.go: the commands "uv run" and "pixi run"; tasks.go: the tasks of pixi
package lists

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"consort/shared/config"
	"consort/shared/packages/wanted"
	"consort/shared/usertext"
)

// Project is a project as one command sees it.
type Project struct {
	Dir      string   // the working directory, absolute
	Searched []string // the directories that may have lists, the nearest first
	Platform string   // of the job
	Launcher Launcher
	Notef    func(format string, args ...any)
}

type kind int

const (
	plainKind kind = iota // package wanted reads it as it is
	projectKind
	uvKind
	pylockKind
	pixiKind
	currentKind
	launcherKind
	versionKind // .python-version, without packages
)

// Source is one way to obtain the dependencies.
type Source struct {
	File string

	kind     kind
	manifest string // describes the project; it can be File or empty
	conda    string // an environment.yml that only chooses the Python and the variables; it can be empty
}

// Plain returns the source for an environment.yml, a requirements.txt or a script.
func Plain(file string) Source { return Source{File: file} }

// Files returns the list and the files that complete it.
func (s Source) Files() []string {
	return slices.Compact([]string{s.File, cmp.Or(s.manifest, s.File), cmp.Or(s.conda, s.manifest, s.File)})
}

// IsOnlyPython reports whether a source can have only Python packages, unlike the files of conda and pixi.
func (s Source) IsOnlyPython() bool { return s.kind != pixiKind && !isYAML(s.File) }

// HasNoPackages reports whether a source is only a version of Python.
func (s Source) HasNoPackages() bool { return s.kind == versionKind }

// List is the content of a Source.
type List struct {
	*wanted.List
	Exports map[string][]byte // texts to read in place of files
	Python  string            // a version or specifier that the project states outside the list
	Files   []string          // that have contributed, beginning with Source.File

	AllowedPython string // the specifier of requires-python, which the job's Python must fit
	VariablesFile string // states the Variables
	Unmet         []Unmet
}

// Unmet is something that a project states, and that Consort cannot give to a job.
type Unmet struct {
	Name    string // a variable or a file that the command can provide itself; it can be empty
	Problem string // with the remedy
}

// Read reads a source, and starts uv or pixi if the files are theirs.
func (p *Project) Read(ctx context.Context, source Source) (*List, error) {
	list := &List{Exports: map[string][]byte{}, VariablesFile: cmp.Or(source.conda, source.manifest, source.File)}
	exported, err := p.export(ctx, source)
	if err != nil {
		return nil, err
	}
	if exported != nil {
		text, err := yaml.Marshal(exported)
		if err != nil {
			return nil, err
		}
		list.Unmet = exported.unmet
		list.AllowedPython = exported.allowedPython
		list.Exports[source.File] = wanted.Export(exported.origin, text)
	}

	list.List, err = wanted.OfFile(source.File, func(file string) ([]byte, error) {
		text, isExported := list.Exports[file]
		var err error
		if !isExported {
			text, err = p.readFile(file)
		}
		if err == nil {
			list.addFile(file)
		}
		return text, err
	})
	if err != nil {
		return nil, err
	}

	list.addFile(source.manifest)
	list.addFile(source.conda)
	return list, nil
}

func (l *List) addFile(file string) {
	if file != "" && !slices.Contains(l.Files, file) {
		l.Files = append(l.Files, file)
	}
}

// export returns nil for a source that needs no export.
func (p *Project) export(ctx context.Context, source Source) (*environment, error) {
	switch source.kind {
	case projectKind:
		return p.exportProject(source.File)
	case uvKind:
		return p.exportUV(ctx, source)
	case pylockKind:
		return p.exportPylock(source.File)
	case pixiKind:
		return p.exportPixi(ctx, source)
	case currentKind:
		return p.exportCurrent()
	case launcherKind:
		return withPip(p.Launcher.With), nil
	case versionKind:
		return withPip(nil), nil
	default:
		return nil, nil
	}
}

// environment is an environment.yml, the common form of all exports.
type environment struct {
	Channels     []string          `yaml:"channels,omitempty"`
	Dependencies []any             `yaml:"dependencies"`
	Variables    map[string]string `yaml:"variables,omitempty"`

	origin        wanted.Origin
	allowedPython string
	unmet         []Unmet
}

func withPip(lines []string) *environment {
	if len(lines) == 0 {
		return &environment{Dependencies: []any{"python"}}
	}
	return &environment{Dependencies: []any{pipEntry(lines)}}
}

func pipEntry(lines []string) any { return map[string][]string{"pip": lines} }

func (p *Project) local(file string) string {
	file = config.ExpandHome(filepath.FromSlash(file))
	if filepath.IsAbs(file) {
		return file
	}
	return filepath.Join(p.Dir, file)
}

func (p *Project) exists(file string) bool {
	_, err := os.Stat(p.local(file))
	return err == nil
}

func (p *Project) readFile(file string) ([]byte, error) {
	info, err := os.Stat(p.local(file))
	if err == nil && !info.Mode().IsRegular() { // a pipe would block
		return nil, fmt.Errorf("%s is not a regular file", file)
	}

	f, err := os.Open(p.local(file))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, config.MaxFile+1))
}

// text returns "" for a file that cannot be read.
func (p *Project) text(file string) string {
	data, _ := p.readFile(file)
	return wanted.Text(data)
}

func nextTo(file, name string) string { return path.Join(path.Dir(file), name) }

// run returns the output of a tool that starts in the directory of a file. The error has the tool's messages.
func (p *Project) run(ctx context.Context, file, program string, args ...string) ([]byte, error) {
	var messages bytes.Buffer
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = p.local(path.Dir(file))
	cmd.Env = append(cmd.Environ(), "NO_COLOR=1")
	cmd.Stderr = &messages

	out, err := cmd.Output()
	if err != nil {
		tool := strings.TrimSuffix(filepath.Base(program), ".exe")
		return nil, fmt.Errorf("%s: %s", tool, cmp.Or(usertext.Trim(messages.String()), err.Error()))
	}
	return out, nil
}
