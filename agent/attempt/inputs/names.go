package inputs

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/siteapi"
)

// namedInput is a file or folder that the code gets, in format 2. It is an entry of jobdir.InputsFile.
type namedInput struct {
	Path string `json:"path"` // in the working directory
	Name string `json:"name"` // that its source gave it

	def    *definition.Input
	from   string // where it was put until all names were known
	wanted string // Path, unless that is taken
	copy   int    // the number that it gets at least; see numberCopies
}

// arrivalPath is where an input is until the names of all are known. That of a download comes with its answer.
func arrivalPath(number int) string { return fmt.Sprintf("%s/%d", definition.ReservedDir, number) }

// nameInputs moves the inputs from where they arrived to their paths, and writes jobdir.InputsFile.
func (s *Stager) nameInputs(bundle *definition.Bundle, dir string, all []*input, placed *Placed) error {
	given, err := s.Values(bundle.Definition, s.Lease.Parameters, false)
	if err != nil {
		return err
	}
	named := chooseNames(bundle, all, given.Values)
	work, err := s.Dir.OpenFolder(dir)
	if err != nil {
		return err
	}
	defer work.Close()

	byInput := map[string][]*namedInput{}
	for _, in := range bundle.Definition.Inputs {
		byInput[in.Name] = []*namedInput{}
	}
	var renamed []string
	for _, n := range named {
		if err := errors.Join(work.MkdirAll(path.Dir(n.Path), 0o700), work.Rename(n.from, n.Path)); err != nil {
			return err
		}
		byInput[n.def.Name] = append(byInput[n.def.Name], n)
		placed.Paths[n.def.Name] = append(placed.Paths[n.def.Name], n.Path)
		if n.def.KeepEnding {
			placed.Endings[n.def.Name] = n.Path
		}
		if n.Path != n.wanted || n.def.KeepsNames() && n.Path != strings.TrimPrefix(n.def.File, "./")+n.Name {
			renamed = append(renamed, fmt.Sprintf("%q as %q", n.Name, n.Path))
		}
	}
	s.Notes.ListAs(siteapi.NoteInput, "inputs were renamed, because their names are unsafe or already in use", renamed,
		"; $CONSORT_INPUTS lists them all for the code")
	s.noteChosenPaths(bundle.Definition, named, given.Values)

	text, err := json.MarshalIndent(byInput, "", "  ")
	return errors.Join(err, work.RemoveAll(definition.ReservedDir), s.Dir.WriteBeforeStart(s.Dir.MetaFile(jobdir.InputsFile), text))
}

// noteChosenPaths names the inputs that are also outputs by the request. A code that does not expect that empties them.
func (s *Stager) noteChosenPaths(d *definition.Definition, named []*namedInput, values definition.Values) {
	for i := range d.Outputs {
		o := &d.Outputs[i]
		chosen := d.ChosenName(o, values)
		if slices.ContainsFunc(named, func(n *namedInput) bool { return n.Path == chosen && n.def.Writable }) {
			s.Notes.AddAs(siteapi.NoteInput, "input %q is also the file of output %s, because the parameter %s gives "+
				"that output the same file name; choose another name unless the code is meant to change the input "+
				"in place", chosen, o.Name, o.NameFrom)
		}
	}
}

// maxInputsFile is how many bytes of jobdir.InputsFile are read back.
const maxInputsFile = 128 << 20

// PathsByName returns definition.WorkFolder.Placed. The code can change jobdir.InputsFile, but so it can its outputs.
func PathsByName(j *job.Job, d *definition.Definition) map[string][]string {
	isInput := func(o definition.Output) bool { return d.Input(o.NameFrom) != nil }
	if len(j.Lease.Inputs) == 0 { // the wrapper does not write an empty list to disk
		return nil
	}
	if !d.HasInputInWorkFolder() && !slices.ContainsFunc(d.Outputs, isInput) {
		return nil
	}
	var byInput map[string][]namedInput
	if err := json.Unmarshal(j.Dir.ReadStart(jobdir.InputsFile, maxInputsFile), &byInput); err != nil {
		j.Notes.Add("cannot find the input files that are also outputs, because $CONSORT_INPUTS cannot be read: %v", err)
	}
	paths := map[string][]string{}
	for name, files := range byInput {
		for _, f := range files {
			paths[name] = append(paths[name], f.Path)
		}
	}
	return paths
}

// chooseNames returns the files and folders of all inputs with their paths, in the order of the lease.
func chooseNames(bundle *definition.Bundle, all []*input, values definition.Values) (named []*namedInput) {
	asInOpus := opusNames{prefix: bundle.Definition.InputPrefix(), stored: map[string]bool{}, given: map[string]bool{}}
	for number, in := range all {
		inText := bundle.PutsIntoText(in.def)
		add := func(from, name string) {
			name = asInOpus.of(in, name)
			n := &namedInput{Name: name, def: in.def, from: from, wanted: in.def.File}
			if in.def.InWorkFolder() {
				n.wanted = plainPath(name)
			} else if in.def.KeepsNames() {
				n.wanted += safePath(name, inText)
			} else if in.def.KeepEnding {
				n.wanted += filelist.Ending(name)
			}
			named = append(named, n)
		}
		for _, item := range in.items {
			add(path.Join(arrivalPath(number), item), item)
		}
		for i, name := range in.linkedNames {
			add(path.Join(arrivalPath(number), strconv.Itoa(i)), name)
		}
		if in.items == nil && in.linkedNames == nil {
			add(arrivalPath(number), baseName(cmp.Or(in.sourceName, in.FileName), in.def.Name))
		}
	}

	numberCopies(named)
	taken, written := fixedPaths(bundle.Definition), map[*definition.Input]definition.Written{}
	for _, in := range all {
		if written[in.def] == nil {
			written[in.def] = bundle.WrittenFor(in.def, values)
		}
	}
	for _, n := range named {
		switch n.Path = n.wanted; {
		case n.def.InWorkFolder():
			n.Path = taken.takeFree(n, "", written[n.def])
		case n.def.KeepsNames() || n.def.KeepEnding && n.wanted != n.def.File:
			dir, _ := path.Split(n.def.File)
			n.Path = taken.takeFree(n, dir, written[n.def])
		}
	}
	return named
}

// baseName returns the last part of a name, or fallback if it has none.
func baseName(name, fallback string) string {
	if name = filepath.Base(strings.ReplaceAll(name, `\`, "/")); name == "." || name == ".." || name == "/" {
		return fallback
	}
	return name
}

// safePath changes what a file system or a program would misread. A path that is put into a text without quotes keeps
// only characters that have no meaning there.
func safePath(p string, inText bool) string {
	parts := strings.Split(p, "/")
	for i, name := range parts {
		name = filelist.StoredName(name, func(string) bool { return false })
		if inText {
			name = strings.Map(plainCharacter, name)
		}
		if strings.HasPrefix(name, "-") { // an option, after "cd"
			name = "_" + name
		}
		parts[i] = filelist.Numbered(name, 1)
	}
	return strings.Join(parts, "/")
}

// plainPath returns a path for the working directory itself. A script can use it without quotes, and no program takes
// it for an option or for its hidden settings.
func plainPath(p string) string {
	if strings.HasPrefix(p, ".") || strings.HasPrefix(p, "-") {
		p = "_" + p[1:]
	}
	parts := strings.Split(p, "/")
	for i, name := range parts {
		parts[i] = filelist.Numbered(strings.Map(plainCharacter, name), 1)
	}
	return strings.Join(parts, "/")
}

func plainCharacter(r rune) rune {
	if unicode.In(r, unicode.L, unicode.N, unicode.M) || strings.ContainsRune(".+-", r) {
		return r
	}
	return '_'
}

// numberCopies gives files that want the same path the numbers 1, 2 and so on. An image and its side files, which
// begin alike, get the same number: by their order if there are equally many of each, or else if they follow each
// other.
func numberCopies(named []*namedInput) {
	families := map[string][]*namedInput{}
	for _, n := range named {
		dir, name := path.Split(n.wanted)
		stem, _, _ := strings.Cut(name, ".")
		families[dir+stem] = append(families[dir+stem], n)
	}
	for _, family := range families {
		copies, most := map[string]int{}, 0
		for _, n := range family {
			copies[n.wanted]++
			n.copy, most = copies[n.wanted], max(most, copies[n.wanted])
		}
		if most*len(copies) == len(family) {
			continue
		}
		clear(copies)
		current := 1
		for _, n := range family {
			if copies[n.wanted] == current {
				current++
			}
			n.copy, copies[n.wanted] = current, current
		}
	}
}

// pathSet has paths that are in use, and, with "/" at their end, the folders above them.
type pathSet map[string]bool

// fixedPaths returns the paths that a definition gives to something before the code runs.
func fixedPaths(d *definition.Definition) pathSet {
	taken := pathSet{}
	for _, f := range d.PlacedFiles() {
		taken.add(f)
	}
	for _, c := range d.Config {
		taken.add(c.File)
	}
	for _, in := range d.Inputs {
		taken.add(in.File)
	}
	return taken
}

func (s pathSet) add(p string) {
	s[p] = true
	for dir := path.Dir(p); dir != "."; dir = path.Dir(dir) {
		s[dir+"/"] = true
	}
}

func (s pathSet) isFree(p string) bool {
	for dir := path.Dir(p); dir != "."; dir = path.Dir(dir) {
		if s[dir] {
			return false
		}
	}
	return !s[p] && !s[p+"/"]
}

// takeFree returns the wanted path, or that path with a number in front of the part that the user chose, which
// follows dir. It also avoids the paths at which the code writes.
func (s pathSet) takeFree(n *namedInput, dir string, written definition.Written) string {
	const maxBlocked = 100 // patterns can be such that each number is blocked
	first, rest, _ := strings.Cut(n.wanted[len(dir):], "/")
	with := func(number int) string { return path.Join(dir, filelist.Numbered(first, number), rest) }
	for number, blocked := n.copy, 0; ; number++ {
		switch p := with(number); {
		case !s.isFree(p):
		case blocked < maxBlocked && written.Blocks(p, with(number+1)):
			blocked++
		default:
			s.add(p)
			return p
		}
	}
}
