// Package runoptions reads the table [run] of a project's consort.toml, which has defaults for the options of
// "consort run". The file may come from a stranger's repository, so it can name only the project's ordinary files.
package runoptions

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"strconv"
	"strings"

	"consort/cmd/consort/cli/project"
	"consort/shared/config"
	"consort/shared/lazyregexp"
)

// Option is one key of the file, as the flag with that name would have it.
type Option struct {
	Name   string
	Values []string // paths are relative to the working directory
}

// File is what a project asks for.
type File struct {
	Path    string // relative to the working directory
	Options []Option
	Absent  []string // the paths of "with" that match nothing
}

// table is [run].
type table struct {
	With      any              `toml:"with"`
	Without   any              `toml:"without"`
	NoIgnored bool             `toml:"no_ignored"`
	Packages  string           `toml:"packages"`
	Cores     *int             `toml:"cores"`
	Memory    *config.Size     `toml:"memory"`
	Duration  *config.Duration `toml:"duration"`
	GPUs      *int             `toml:"gpus"`
	Nodes     *int             `toml:"nodes"`
	Tasks     *int             `toml:"tasks"`
	Scratch   *config.Size     `toml:"scratch"`
	Site      any              `toml:"site"`
}

var beginsTable = lazyregexp.New(`(?im)^[^\w#]*\[\s*run\s*(\]|$)`)

// Read returns the options of the project around dir. without has the patterns of --without.
func Read(dir project.Dir, without []string) (File, error) {
	file := File{Path: path.Join(project.Up(dir.Levels), project.OptionsFile)}
	run, err := readTable(dir, file.Path)
	if run == nil || err != nil {
		return file, err
	}

	r := reader{dir: dir, top: project.Up(dir.Levels), file: &file, without: without, checked: map[string]bool{}}
	r.addList("without", run.Without, r.pattern)
	r.addList("with", run.With, r.pathToUpload)
	if run.NoIgnored {
		r.add("no-ignored", "true")
	}
	if run.Packages != "" {
		r.addList("packages", run.Packages, r.dependencyList)
	}
	r.addNumber("cores", run.Cores)
	r.addNumber("gpus", run.GPUs)
	r.addNumber("nodes", run.Nodes)
	r.addNumber("tasks", run.Tasks)
	if run.Memory != nil {
		r.add("memory", run.Memory.String())
	}
	if run.Scratch != nil {
		r.add("scratch", run.Scratch.String())
	}
	if run.Duration != nil {
		r.add("duration", run.Duration.String())
	}
	r.addList("site", run.Site, func(name string) ([]string, error) { return []string{name}, nil })
	return file, errors.Join(r.problems...)
}

// readTable returns nil if the file is not meant for "consort run".
func readTable(dir project.Dir, name string) (*table, error) {
	info, err := os.Stat(dir.Local(name))
	if errors.Is(err, fs.ErrNotExist) || err == nil && !info.Mode().IsRegular() {
		return nil, nil
	}
	text, err := project.ReadStart(dir.Local(name), config.MaxFile+1)
	if err != nil {
		return nil, err
	}

	parsed, err := config.Parse(name, text)
	switch {
	case err != nil && beginsTable.MatchString(withoutZeros(text)):
		return nil, err
	case err == nil && !parsed.Positions.Has("run") && beginsTable.Match(text):
		return nil, fmt.Errorf("%s: write the name of the table in lower case: [run]", name)
	case err != nil, !hasRunTable(parsed):
		return nil, nil
	case project.IsLink(dir.Local(name)):
		return nil, fmt.Errorf("%s is a symbolic link, whose target a job could replace; make it an ordinary file", name)
	}

	var whole struct {
		Run table `toml:"run"`
	}
	if err := parsed.Decode(&whole); err != nil {
		return nil, err
	}
	return &whole.Run, nil
}

// withoutZeros makes UTF-16 readable enough to search it.
func withoutZeros(text []byte) string { return strings.ReplaceAll(string(text), "\x00", "") }

// hasRunTable is false for the definition of a code, which has a table of that name too.
func hasRunTable(parsed *config.Parsed) bool {
	var keys map[string]any
	if parsed.Decode(&keys) != nil {
		return parsed.Positions.Has("run")
	}
	_, isTable := keys["run"].(map[string]any)
	return isTable && keys["format"] == nil
}

// reader collects the options of a table.
type reader struct {
	dir      project.Dir
	top      string
	file     *File
	problems []error

	without []string        // of the command and of the file
	checked map[string]bool // directories, by their paths without links
}

func (r *reader) add(name string, values ...string) {
	if len(values) > 0 {
		r.file.Options = append(r.file.Options, Option{name, values})
	}
}

func (r *reader) refuse(name string, problem any) {
	r.problems = append(r.problems, fmt.Errorf("%s: run.%s: %v", r.file.Path, name, problem))
}

func (r *reader) addNumber(name string, n *int) {
	switch {
	case n == nil:
	case *n < 0 || *n == 0 && name != "gpus":
		r.refuse(name, "must be a positive number")
	default:
		r.add(name, strconv.Itoa(*n))
	}
}

// addList takes a string or a list of strings.
func (r *reader) addList(name string, value any, convert func(string) ([]string, error)) {
	items, isList := value.([]any)
	if !isList && value != nil {
		items = []any{value}
	}

	var values []string
	for _, item := range items {
		text, _ := item.(string)
		if text == "" {
			r.refuse(name, "must be a list of strings that are not empty")
			continue
		}
		converted, err := convert(text)
		if err != nil {
			r.refuse(name, err)
		}
		values = append(values, converted...)
	}
	r.add(name, values...)
}
