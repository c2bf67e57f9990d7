package definition

import (
	"cmp"
	"path"
	"slices"
	"strings"
)

// ProvenanceFile is the file in the working directory in which a code can record its own provenance.
const ProvenanceFile = "internal_provenance.json"

// Written has the paths and patterns at which the code of a job writes files that are kept. The name that a user's file
// happens to have must not put an input there: the code would overwrite it, or it would pass for the code's work.
type Written []string

// WrittenFor returns the paths and patterns that an input must avoid in a job with these values.
//
// A definition that gives an input a folder or a name of its own has seen what its patterns and its checkpoint match
// there. A request that gives an output the name of a writable input asks for a change in place.
func (d *Definition) WrittenFor(in *Input, values Values) Written {
	all := Written{ProvenanceFile}
	for i := range d.Outputs {
		o := &d.Outputs[i]
		if !in.Writable || d.ChosenName(o, values) == "" {
			patterns, _ := outputPatterns(o, WorkFolder{}, values)
			all = append(all, patterns...)
		}
		all = append(all, d.LateFiles(o, values)...)
	}
	if d.Checkpoint != nil && (in.InWorkFolder() || !in.Writable) {
		all = append(all, d.Checkpoint.Files...)
	}
	if !in.InWorkFolder() {
		all = slices.DeleteFunc(all, isPattern)
	}
	return all
}

// ChosenName returns the path that a request gives to an output. It is empty for a pattern, and for the default, which
// a form sends too.
func (d *Definition) ChosenName(o *Output, values Values) string {
	list, _ := values.Get(o.NameFrom)
	p := d.Parameter(o.NameFrom)
	if p == nil || len(list) != 1 || isPattern(list[0]) || slices.Equal(list, p.Default) {
		return ""
	}
	return list[0]
}

// Blocks reports whether an input must not have the path p, because the path next avoids something that p meets.
// A pattern such as *.fits meets both, so another name is of no use.
func (w Written) Blocks(p, next string) bool {
	return slices.ContainsFunc(w, func(pattern string) bool { return meets(pattern, p) && !meets(pattern, next) })
}

// meets reports whether a pattern matches a path, a folder above it, or something that could be in it.
func meets(pattern, p string) bool {
	parts, names := strings.Split(pattern, "/"), strings.Split(p, "/")
	return matchesStart(parts[:min(len(parts), len(names))], names) || matchesStart(parts, names)
}

// HasInputInWorkFolder reports whether an input has file = "./".
func (d *Definition) HasInputInWorkFolder() bool {
	return slices.ContainsFunc(d.Inputs, func(in Input) bool { return in.InWorkFolder() })
}

// InputLevel returns the lowest level of an agent that keeps a file with this name away from the outputs.
func (d *Definition) InputLevel(input, fileName string, values Values) int {
	in, name := d.Input(input), path.Base(cmp.Or(fileName, input))
	if in != nil && in.InWorkFolder() && d.WrittenFor(in, values).Blocks(name, "2-"+name) {
		return LevelThirdRelease
	}
	return LevelFirst
}
