// Package wanted reads which packages an author asks for: from the table [packages], an environment.yml, a
// requirements.txt, or the metadata of a script (PEP 723). It identifies a list, finds its local paths and
// passwords, and leaves the meaning of the entries to the solvers.
package wanted

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/packages"
)

// List is all that a definition asks for. Paths are relative to its folder, or absolute.
type List struct {
	Conda, Pip  []Requirement
	Constraints []Requirement // for pip
	Channels    []string
	Options     []string // of uv, as --name or --name=value
	Notes       []string // what is left out or changed
	From        string   // for packages.Lock
	Missing     error    // the file of "from" does not exist, so the list is not complete

	Variables  map[string]string // of an environment.yml; only a script may have them
	OnlyWheels []string          // packages whose source archives are not wanted, or AllPackages

	Origin
	File     string   // a requirements.txt or script that uv can read as it is; empty: uv gets the entries as lines
	InFile   int      // how many entries at the start of Pip stand for File or UV
	Verbatim []string // lines with options that only uv knows

	settings string // a fingerprint of [tool.uv] in a script
}

// Requirement is one entry of a list.
type Requirement struct {
	Text      string   // for the solver; with a Source, only extras and markers
	Source    string   // for pip: a path or URL; empty: the package comes from an index
	Preferred string   // for conda: a version that another operating system had
	Hashes    []string // for pip: the allowed SHA-256; empty: all
	Where     string   // FILE:LINE

	IsEditable bool // for pip: the list has it with -e
	IsFromPip  bool // for conda: the list asks pip for it
}

// IsLocal reports whether the requirement is a file or folder.
func (r Requirement) IsLocal() bool { return r.Source != "" && !strings.Contains(r.Source, "://") }

// ReadFile reads a file by a path of a List.
type ReadFile func(path string) ([]byte, error)

// place is a line of a file.
type place struct {
	file string
	line int
}

func (p place) String() string { return fmt.Sprintf("%s:%d", p.file, p.line) }

// resolve returns the path of a List for one that is relative to the file.
func (p place) resolve(name string) string {
	if name = strings.ReplaceAll(name, `\`, "/"); path.IsAbs(name) || strings.Contains(name, ":/") {
		return name
	}
	return path.Join(path.Dir(p.file), name)
}

type reader struct {
	List
	read           ReadFile
	files          []string // that were read
	errs           config.Errors
	bundle         *definition.Bundle
	bytes, entries int  // so far
	isAdapted      bool // uv would not read the files as the List has them
}

// Limits of a list. A coordinator reads it, too.
const (
	maxProblems = 50
	maxBytes    = config.MaxFile // of all files
	maxYAML     = 128 << 10
	maxEntries  = 2 * packages.MaxPackages
)

// accepts counts an entry, and reports whether it may be read.
func (r *reader) accepts(at place, text string) bool {
	switch r.entries++; {
	case r.entries == maxEntries+1:
		r.refuse(at, "the dependency list has more than %d entries", maxEntries)
	case r.entries > maxEntries:
	case r.bundle.File(at.file) != nil && packages.HasLogin(text):
		r.refuse(at, "%s", packages.LoginProblem)
	default:
		return true
	}
	return false
}

// advice returns the words for the author of a definition, or for the user of a script, who never sees the definition.
func (r *reader) advice(forAuthor, forScript string) string {
	if r.bundle.Definition.Script != nil {
		return forScript
	}
	return forAuthor
}

// isOneLine reports whether a solver reads a text as one entry. A further line could be an option.
func isOneLine(text string) bool { return !strings.ContainsAny(text, "\r\n\x00") }

func (r *reader) refuse(at place, format string, args ...any) {
	if len(r.errs) < maxProblems {
		r.errs = append(r.errs, &config.Error{File: at.file, Line: at.line, Problem: fmt.Sprintf(format, args...)})
	}
}

func readList(b *definition.Bundle, read ReadFile) (*List, error) {
	table, r := b.Definition.Packages, &reader{read: read, bundle: b}
	positions, err := config.Locate(b.File(definition.MainFile).Data)
	if err != nil {
		return nil, err
	}
	at := func(key string, args ...any) place {
		if b.Definition.Script != nil { // its user never sees the definition
			return place{file: path.Base(table.From)}
		}
		line, _ := positions.Find("packages." + fmt.Sprintf(key, args...))
		return place{definition.MainFile, line}
	}

	if table.From != "" {
		r.readFrom(at("from"), table.From)
	}
	r.InFile = len(r.Pip)
	if r.isAdapted {
		r.File = ""
	}
	for i, text := range table.Conda {
		r.addConda(at("conda[%d]", i), text, false)
	}
	for i, text := range table.Pip {
		r.addPip(at("pip[%d]", i), text, &r.Pip)
	}
	if len(r.files) > 0 {
		r.From = r.fingerprint()
	}
	r.Channels = slices.Concat(table.Channels, r.Channels)
	if len(r.Conda)+len(r.Pip)+len(r.errs) == 0 && table.Image == "" && r.Missing == nil {
		r.refuse(at("from"), "the dependency list is empty")
	}
	return &r.List, r.errs.Err()
}

// fingerprint leaves out comments, the order of packages, and the addresses of indexes, which may have a password.
func (l *List) fingerprint() string {
	var lines []string
	for i, list := range [][]Requirement{l.Conda, l.Pip, l.Constraints} {
		for _, r := range list {
			lines = append(lines, fmt.Sprintln(i, r.Text, r.Source, r.Preferred, r.Hashes))
		}
	}
	slices.Sort(lines)
	lines = append(lines, l.Verbatim...)
	if l.settings != "" {
		lines = append(lines, l.settings)
	}
	return packages.Fingerprint(append(lines, l.Channels...))
}

func (r *reader) readFrom(at place, name string) {
	file, text, ok := r.open(at, name)
	switch ending := strings.ToLower(path.Ext(name)); {
	case !ok:
	case strings.HasPrefix(text, exportMark) && r.bundle.Definition.Script != nil:
		r.readExport(file, text)
	case ending == ".yml" || ending == ".yaml":
		r.readEnvironment(file, text)
	case ending == ".py" || strings.HasPrefix(text, "#!") || scriptBlock.MatchString(text):
		r.readScript(file, text)
	case slices.Contains([]string{".toml", ".lock", ".cfg", ".ipynb"}, ending):
		r.refuse(at, "%s", r.advice(`"from" must name an environment.yml, a requirements.txt or a script; for a `+
			`project, write pip = ["."]`,
			"this kind of file is not supported; export it as a requirements.txt, or use --packages current"))
	case strings.Contains(text, "# $ conda create --name"):
		r.readCondaExport(file, text)
	default:
		r.File = file
		r.readRequirements(file, text, &r.Pip)
	}
}

var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n", "\u00a0", " ")

// open returns the text of a file that another file names. It reads each file once.
func (r *reader) open(at place, name string) (file, text string, ok bool) {
	if file = at.resolve(name); slices.Contains(r.files, file) || r.bytes > maxBytes {
		return file, "", false
	}
	r.files = append(r.files, file)
	data, err := r.read(file)
	switch r.bytes += len(data); {
	case errors.Is(err, fs.ErrNotExist) && (len(r.files) > 1 || r.bundle.Definition.Packages.From == ""):
		r.refuse(at, "%s does not exist%s", file, r.advice(`, or is not listed in "files"`, ""))
	case errors.Is(err, fs.ErrNotExist):
		r.Missing = config.Errors{{File: at.file, Line: at.line, Problem: file + " does not exist"}}
	case err != nil:
		r.refuse(at, "%v", err)
	case r.bytes > maxBytes:
		r.refuse(at, "together with %s, the dependency list is larger than %s", file, config.Size(maxBytes))
	default:
		text = Text(data)
		r.isAdapted = r.isAdapted || text != strings.ReplaceAll(string(data), "\r\n", "\n")
		return file, text, true
	}
	return file, "", false
}

// ErrOutdated means that a definition has no lock for its present list.
var ErrOutdated = errors.New(packages.LockFile + " is missing, or was created for different dependencies")

// Read returns the list of a definition that has packages, with ErrOutdated if the lock does not fit it. Mistakes are
// config.Errors. The file of "from" is not published unless "files" has it, so it may be missing if there is a lock.
func Read(b *definition.Bundle, read ReadFile) (*List, error) {
	d := b.Definition
	list, err := readList(b, read)
	switch {
	case err != nil:
		return nil, err
	case d.Lock == nil || d.Lock.Table != d.Packages.Fingerprint():
		return list, cmp.Or(list.Missing, ErrOutdated)
	case list.Missing == nil && (d.Lock.From != list.From || !list.isIn(d.Lock)):
		return list, ErrOutdated
	}
	return list, nil
}

// isIn reports whether a lock has all named conda packages. A merge in git can drop a line.
func (l *List) isIn(lock *packages.Lock) bool {
	locked := map[string]bool{}
	for _, p := range lock.All() {
		locked[p.Name] = true
	}
	return !slices.ContainsFunc(l.Conda, func(r Requirement) bool {
		name := packages.NameIn(r.Text)
		return !locked[name] && !strings.HasPrefix(name, "__") && !strings.Contains(r.Text, name+"*")
	})
}
