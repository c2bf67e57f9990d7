package definition

import (
	"os"
	"path"
	"slices"
	"strings"
)

// Opus has the names that an imported code had in OPUS. Package opus writes and uses it.
type Opus struct {
	Name string `toml:"name" json:"name"`
	// Fields has the old names of the parameters and inputs that were renamed, by their new names.
	Fields map[string]string `toml:"fields" json:"fields,omitempty"`
	// Results is the same for outputs.
	Results map[string]string `toml:"results" json:"results,omitempty"`
	// InputPrefix says what OPUS 0.6 and later put in front of the name of an input file: PrefixInput or PrefixID.
	InputPrefix string `toml:"input_prefix" json:"input_prefix,omitempty"`
	// Defaults has the defaults of inputs that only clients of OPUS get, because they are ids of files, or lists.
	Defaults map[string]string `toml:"defaults" json:"defaults,omitempty"`
	// Checksum is that of the files as they were imported. It shows whether they were edited.
	Checksum string `toml:"checksum" json:"-"`
}

// The values of Opus.InputPrefix.
const (
	PrefixInput = "input" // input_a.txt, in OPUS 0.6 and 1.0.0
	PrefixID    = "id"    // 2e24df_a.txt, in OPUS 1.0.1
)

// InputPrefix returns Opus.InputPrefix, or "" for a code that was not imported.
func (d *Definition) InputPrefix() string {
	if d.Opus == nil {
		return ""
	}
	return d.Opus.InputPrefix
}

// LateArgument begins an argument of an imported code. The name of an output follows, "=", and the names of its files,
// with variables of the shell. The code expands them when the script ends, and links the files into the output.
const LateArgument = "_opus_late_"

// LateFiles returns the paths and patterns at which the script of an imported code writes an output whose name has
// variables. It leaves out those that depend on more than the parameters.
func (d *Definition) LateFiles(o *Output, values Values) (files []string) {
	if d.Opus == nil {
		return nil
	}
	const unknown = "\x00"
	valueOf := func(variable string) string {
		for v := range values.All() {
			if old, isRenamed := d.Opus.Fields[v.Name]; old == variable || !isRenamed && v.Name == variable {
				return strings.Join(v.Values, " ")
			}
		}
		if variable == "wd" || variable == "PWD" {
			return "."
		}
		return unknown
	}
	for _, e := range d.Run.Command {
		names, isLate := strings.CutPrefix(strings.Join(e.List, " "), LateArgument+o.Name+"=")
		if !isLate {
			continue
		}
		for name := range strings.FieldsSeq(os.Expand(strings.ReplaceAll(names, "{{", "{"), valueOf)) {
			if !strings.Contains(name, unknown) {
				files = append(files, path.Clean(name))
			}
		}
	}
	return files
}

func (l *lint) checkOpus(d *Definition) {
	if d.Opus == nil {
		return
	}
	if d.Opus.Name == "" {
		l.add("opus.name", "must be set: the name of the code in OPUS")
	}
	l.checkLine("opus.name", d.Opus.Name)
	if !slices.Contains([]string{"", PrefixInput, PrefixID}, d.Opus.InputPrefix) {
		l.add("opus.input_prefix", "must be %q or %q, or be left out", PrefixInput, PrefixID)
	}
	for _, name := range sortedKeys(d.Opus.Defaults) {
		if !slices.Contains(inputNames(d), name) {
			l.add("opus.defaults."+name, "is not an input of this definition; available: %s", joinNames(inputNames(d)))
		}
	}

	var outputs []string
	for _, o := range d.Outputs {
		outputs = append(outputs, o.Name)
	}
	l.checkOldNames("opus.fields", d.Opus.Fields, append(parameterNames(d), inputNames(d)...))
	l.checkOldNames("opus.results", d.Opus.Results, outputs)
}

// checkOldNames checks that old renames only declared names, and that an old name maps to only one of them.
func (l *lint) checkOldNames(key string, old map[string]string, declared []string) {
	isDeclared, isTaken := map[string]bool{}, map[string]bool{}
	for _, name := range declared {
		_, isRenamed := old[name]
		isDeclared[name], isTaken[name] = true, !isRenamed
	}
	for _, name := range sortedKeys(old) {
		switch {
		case !isDeclared[name]:
			l.add(key+"."+name, "is not declared in this definition; available: %s", joinNames(declared))
		case old[name] == "" || isTaken[old[name]]:
			l.add(key+"."+name, "must be a name that is not empty and not already in use")
		}
		l.checkLine(key+"."+name, old[name])
		isTaken[old[name]] = true
	}
}
