package definition

import (
	"bytes"
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"
)

// ProvenanceFile is the file in the working directory in which a code can record its own provenance.
const ProvenanceFile = "internal_provenance.json"

// Written has the paths and patterns at which the code of a job writes files that are kept. The name that a user's file
// happens to have must not put an input there: the code would overwrite it, or it would pass for the code's work.
type Written []string

// maxSearchedFile is the size in bytes up to which a file of a code counts as a script or a template.
const maxSearchedFile = 1 << 20

// WrittenFor returns the paths and patterns that an input must avoid in a job with these values.
//
// A code that never learns the path of an input in its working folder finds the file by its name, such as a restart
// file. It means that name, and would miss the file under another one.
func (b *Bundle) WrittenFor(in *Input, values Values) Written {
	learnsPath := func(f File) bool {
		if f.Size > maxSearchedFile {
			return false
		}
		data, _ := f.Bytes() // the copy to the working folder has met the same error
		return bytes.Contains(data, []byte("CONSORT_INPUTS")) || bytes.Contains(data, []byte(in.placeholder()))
	}
	if in.InWorkFolder() && b.Definition.Opus == nil && !slices.ContainsFunc(b.Files, learnsPath) {
		return Written{ProvenanceFile}
	}
	return b.Definition.writtenFor(in, values)
}

func (in *Input) placeholder() string { return "{input." + in.Name + "}" }

// writtenFor is WrittenFor for a code that learns the path of the input.
//
// A definition that gives an input a folder or a name of its own has seen what its patterns and its checkpoint match
// there. A request that gives an output the name of a writable input asks for a change in place.
func (d *Definition) writtenFor(in *Input, values Values) Written {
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

// MayTakeOutputPath reports whether a file of an input would be at the path of an output if it kept its name.
func (d *Definition) MayTakeOutputPath(input, fileName string, values Values) bool {
	in, name := d.Input(input), path.Base(cmp.Or(fileName, input))
	return in != nil && in.InWorkFolder() && d.mayPassPath(in) && d.writtenFor(in, values).Blocks(name, "2-"+name)
}

// mayPassPath reports whether a code may learn the path of an input, as far as that shows without its files.
func (d *Definition) mayPassPath(in *Input) bool {
	texts := append(slices.Collect(maps.Values(d.Run.Environment)), d.Run.Stdin)
	for _, e := range d.Run.Command {
		texts = append(texts, e.List...)
	}
	return d.Opus != nil || len(d.Config) > 0 ||
		slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(text, in.placeholder()) })
}
