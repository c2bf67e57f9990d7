package ownscript

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/pelletier/go-toml/v2"

	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/receive"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/lazyregexp"
	"consort/shared/packages"
	"consort/shared/script"
	"consort/shared/usertext"
)

// common begins each definition. A sweep knows its script by the digest, so any change of the text is an edit for it.
const common = `format = 2
version = "1"
duration = { default = "%s", max = "%s" }
resources.scratch = { default = "1 GiB", min = "0 B", max = "1024 TiB" }
`

// LongestRun is the greatest duration, in seconds.
const LongestRun = 366 * 24 * 3600

// commonText fills in the default and the maximum of the duration.
func (s *Script) commonText() string {
	const longest = "366d"
	switch {
	case s.Parts.Patterns != nil:
		return fmt.Sprintf(common, inSeconds(s.Parts.Limit), inSeconds(s.Parts.Limit))
	case s.Account.Slurm != nil:
		return fmt.Sprintf(common, fmt.Sprint(cmp.Or(s.RunLimit, LongestRun), "s"), longest)
	}
	return fmt.Sprintf(common, "1h", longest)
}

const openLimits = `resources.nodes = { default = 1, max = 100000 }
resources.tasks = { default = 1, max = 10000000 }
resources.gpus = { default = 0, max = 1024 }
resources.memory = { default = "2 GiB", min = "1 MiB" }
`

type table = map[string]any

// bundle returns the definition. Its table of packages and its lock can be nil.
func (s *Script) bundle(listed table, lock []byte) (*definition.Bundle, error) {
	files := map[string][]byte{definition.FolderFile: s.Folder.Text()}
	for p, text := range s.source {
		files[SourcePath(s.stored(p))] = text
	}
	if s.Account.Spooled != "" {
		files[s.Account.Spooled] = s.job.text
	}
	doc := s.document()
	doc["files"] = slices.Sorted(maps.Keys(files))
	if listed != nil {
		doc["packages"] = listed
	}
	if lock != nil {
		files[packages.LockFile] = lock
	}
	text, err := toml.Marshal(doc)
	if err != nil {
		return nil, err
	}

	files[definition.MainFile] = append([]byte(s.commonText()+s.limits()), text...)
	b, err := definition.FromFiles(files)
	if mistakes := config.List(err); len(mistakes) > 0 { // the user has not seen that file
		return nil, fmt.Errorf("the command cannot run: %s: %s", cmp.Or(mistakes[0].Key, "the definition that was "+
			"generated for it"), mistakes[0].Problem)
	}
	return b, err
}

var notInFiles = lazyregexp.New(`[^\pL\pN\pM ./+-]`)

// SourcePath returns where a definition keeps the record of a file with code.
func SourcePath(stored string) string {
	return definition.SourceDir + notInFiles.ReplaceAllString(stored, "_")
}

// MayBeSource judges a file by its name and its size.
func MayBeSource(f filelist.Entry) bool {
	return f.SHA256 != "" && f.Size <= MaxSource && project.IsCode(f.Path, false)
}

// Name returns the name in the definition.
func (s *Script) Name() string { return script.Name(cmp.Or(s.main, s.Words[0])) }

// Title returns the start of Line and its redirections, with at most so many printable characters.
func (s *Script) Title(most int) string {
	return usertext.Shorten(strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, s.Line()+s.redirections()), most)
}

func (s *Script) document() table {
	command := []any{s.argv[0]}
	if len(s.argv) > 1 {
		command = append(command, s.argv[1:]) // a list can have any number of arguments
	}
	var site *definition.ScriptSite
	if s.Account.Name != "" {
		site = &s.Account.ScriptSite
	}
	run := table{"command": command}
	if variables := s.environment(); len(variables) > 0 {
		run["environment"] = variables
	}
	secrets := s.secretParameters()
	doc := table{
		"name": s.Name(), "title": s.Title(100),
		"script": definition.Script{
			Key: s.Key, Directory: s.Origin.Directory, Platform: s.platform, Line: s.Title(4000), Named: s.namedFiles(),
			Place: s.place(), Site: site, Batch: s.Batch, PythonPath: s.jobPythonPath(), Secrets: secrets,
			Stdin: s.storedOrNone(s.Stdin()), Stdout: s.storedOrNone(s.Origin.Stdout),
		},
		"run": run,
		"output": []table{
			{"name": script.FilesResult, "title": "New and changed files", "main": true, "file": "**", "multiplicity": "*"},
			{"name": receive.ValuesResult, "file": s.Origin.StoredValues(), "multiplicity": "0..1", "values": true},
		},
	}
	if s.Parts.Patterns != nil {
		doc["checkpoint"] = s.checkpointTable()
	}
	if s.runsOnce || s.Account.InPlace != nil {
		doc["retry"] = table{"max": 0, "on": []string{}}
	}
	add := func(key string, t table) {
		list, _ := doc[key].([]table)
		doc[key] = append(list, t)
	}
	for _, name := range s.Software {
		add("software", table{"name": name})
	}
	for _, in := range s.chained {
		t := s.earlierInput(in.Name, in.Default)
		if gathered, _ := definition.ParseReference(in.Default).Sweep(); gathered.Result != "" {
			t["multiplicity"] = "1..*"
		}
		t["default"] = in.Default
		add("input", t)
	}
	for _, c := range s.Rows.columns {
		switch c.kind {
		case ofValues:
			t := table{"name": script.Field(c.name), "type": c.values, "unit": c.unit, "verbatim": c.values.Numeric()}
			if add("parameter", t); c.isAtSite {
				t["ucd"] = definition.SitePathUCD
			}
		case ofFiles:
			add("input", table{"name": script.Field(c.name), "file": "./", "writable": true, "from": []string{"upload"}})
		case ofResults:
			add("input", s.earlierInput(script.Field(c.name), c.cells[0]))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(secrets)) {
		add("parameter", table{"name": name, "secret": true, "description": "Only consort run --secret can give this value."})
	}
	return doc
}

func (s *Script) namedFiles() map[string]string {
	named := map[string]string{}
	for _, p := range s.given {
		if f := s.files.File(p); f.SHA256 != "" && len(named) < definition.MaxScriptFiles {
			named[s.stored(p)] = f.SHA256
		}
	}
	return named
}

// earlierInput is in a folder from which Python imports nothing, because its files are not signed.
func (s *Script) earlierInput(name, reference string) table {
	return table{"name": name, "description": reference, "file": s.stored(script.InputsDir+"/"+name) + "/", "from": []string{"job"}}
}

// References returns the results of other jobs that the arguments name, by their inputs.
func (s *Script) References() map[string]string {
	all := map[string]string{}
	for _, in := range s.chained {
		all[in.Name] = in.Default
	}
	return all
}
