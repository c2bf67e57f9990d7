package definition

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"consort/shared/filelist"
)

// MaxOutputFiles is the maximum number of output files of one job.
const MaxOutputFiles = filelist.MaxFiles

// WorkFolder is the working directory of a job that has ended.
type WorkFolder struct {
	FS      fs.FS             // should accept names that are not UTF-8
	Paths   []string          // absolute paths at which the code saw it, for the targets of links
	Inputs  map[string]bool   // has the paths of all inputs and of their content; nil if they are not known
	Endings map[string]string // the path of each input that keeps its ending

	Placed map[string][]string // the paths of the files of each input from which an output has its name
	// Unchanged has the folders of a script, with "/" at their ends, and the files and inputs that it has not written.
	Unchanged []string
	// CopiesLink reports whether a link to a folder is delivered as a copy of that folder. It may be nil.
	CopiesLink func(path string) bool
}

// Match has what was found for one output.
type Match struct {
	Output  string // its name
	Files   []MatchedFile
	LeftOut []LeftOut
	Hidden  []string // folders with such files that "**" has entered, although a shell does not
}

// MatchedFile is a file or a folder of a result. A folder is listed if it matches itself, or if it is empty.
type MatchedFile struct {
	Path   string // in the result, relative to the working directory; that of a folder ends in "/"
	Size   int64  // bytes
	Name   string // the path at the site, if it had to be escaped
	Target string // the regular file to which the path leads, if there is a link on the way

	Modified time.Time // only of a script's file
}

// LeftOut is a path that matches an output and is not delivered.
type LeftOut struct {
	Path string
	Why  string // such as "it is a link"
}

// IsLost reports whether the path would be a result, if the site could read and name it.
func (l LeftOut) IsLost() bool { return l.Why == unreadable || l.Why == tooLong }

var tooLong = fmt.Sprintf("its path has more than %d bytes or %d components", filelist.MaxPath, filelist.MaxDepth)

// MatchOutputs finds the files of all outputs in the working directory. The result has the order of the definition;
// files are sorted by path.
//
// Each path belongs to one output only: the one with exactly that path, or the first one whose pattern matches. But a
// folder always has all its content. Read-only inputs, configuration files and files of the definition are never
// outputs. In format 1, links and folders are left out.
//
// The error joins ErrMissingOutput and ErrTooManyOutputs for all outputs, or ErrUnreadable. The files that can be
// delivered are returned in any case.
func (d *Definition) MatchOutputs(work WorkFolder, values Values) ([]Match, error) {
	m := newMatcher(d, work)
	matches := make([]Match, len(d.Outputs))
	var errs []error
	for _, exact := range []bool{true, false} { // exact paths first
		for i := range d.Outputs {
			o := &d.Outputs[i]
			patterns, isGlob := outputPatterns(o, work, values)
			if isGlob == exact {
				continue
			}
			matches[i].Output = o.Name
			if len(patterns) == 0 || m.isFull() {
				continue
			}
			errs = append(errs, m.match(o, patterns, isGlob, &matches[i]))
		}
	}
	if max(m.files, m.folders) > MaxOutputFiles {
		errs = append(errs, fmt.Errorf("%w: more than %d", ErrTooManyOutputs, MaxOutputFiles))
	}
	return matches, errors.Join(append(errs, m.err)...)
}

// outputPatterns returns the paths of an output, or its pattern. There are none if they come from a parameter or input
// that is unset.
func outputPatterns(o *Output, work WorkFolder, values Values) (patterns []string, isGlob bool) {
	if o.NameFrom == "" {
		return []string{o.File}, isPattern(o.File)
	}
	if placed := work.Placed[o.NameFrom]; len(placed) > 0 {
		return slices.DeleteFunc(slices.Clone(placed), func(p string) bool { return !fs.ValidPath(p) }), false
	}
	list, _ := values.Get(o.NameFrom)
	if len(list) != 1 || pathProblem(list[0]) != "" {
		return nil, false
	}
	return list, o.IsCollection() && isPattern(list[0])
}

// canHaveName reports whether a value can be the path of the output, or the pattern of a collection.
func (o *Output) canHaveName(v string) bool {
	return patternProblem(v) == "" && (o.IsCollection() || !isPattern(v))
}

// matcher finds the files of one output after the other.
type matcher struct {
	*walker
	d        *Definition
	given    map[string]bool // files that were there before the code ran, and, with "/", their folders
	assigned map[string]bool // paths that cannot belong to another output
	files    int             // found
	folders  int
}

func newMatcher(d *Definition, work WorkFolder) *matcher {
	m := &matcher{walker: newWalker(work), d: d, given: map[string]bool{}, assigned: map[string]bool{}}
	paths := slices.Concat(d.PlacedFiles(), work.Unchanged)
	for _, c := range d.Config {
		paths = append(paths, c.File)
	}
	for _, p := range paths {
		m.given[p] = true
	}
	for _, in := range d.Inputs {
		paths = append(paths, strings.TrimSuffix(in.File, "/"))
	}
	for _, p := range paths {
		for dir := path.Dir(p); dir != "."; dir = path.Dir(dir) {
			m.given[dir+"/"] = true
		}
	}
	return m
}

// isFull ends the search well above the limit, so that one crowded folder does not hide the results that follow it.
func (m *matcher) isFull() bool { return max(m.files, m.folders) > 10*MaxOutputFiles }

func (m *matcher) match(o *Output, patterns []string, isGlob bool, found *Match) error {
	var candidates []candidate
	for _, pattern := range patterns {
		candidates = append(candidates, m.glob(pattern, isGlob)...)
	}
	pattern := strings.Join(patterns, " ")
	var items []string
	whole := "" // the last folder that was taken
	for _, c := range candidates {
		if m.isFull() {
			break
		}
		if m.assigned[c.path] || whole != "" && strings.HasPrefix(c.path, whole) || m.skipMatch(c, o, isGlob, found) {
			continue
		}
		before := len(found.Files)
		m.addItem(c, strings.HasSuffix(pattern, "**"), found)
		if len(found.Files) > before {
			items, m.assigned[c.path] = append(items, c.path), true
			if m.d.Script == nil {
				found.noteHidden(c.path, pattern)
			}
			if filelist.IsFolder(found.Files[before].Path) {
				whole = c.path + "/"
			}
		}
	}
	slices.SortFunc(found.Files, func(a, b MatchedFile) int { return strings.Compare(a.Path, b.Path) })

	err := checkCount(o, pattern, len(items), found.LeftOut)
	if len(items) > 1 && !o.IsCollection() { // none of them is the result
		found.Files = nil
		for _, p := range items {
			found.leaveOut(p, "output "+o.Name+" accepts only one file")
		}
	}
	return err
}

// NoFile is the LeftOut.Why of a special file. Stored notes have this text.
const NoFile = "it is a pipe, a socket or a device"

func (found *Match) leaveOut(p, why string) { found.LeftOut = append(found.LeftOut, LeftOut{p, why}) }

// skipMatch reports whether a path that an output matches is not the code's work. It names those that a user expects.
func (m *matcher) skipMatch(c candidate, o *Output, isGlob bool, found *Match) bool {
	before := len(found.LeftOut)
	switch {
	case !m.skipGiven(c, found):
		return false
	case !isGlob && o.NameFrom != "" && len(found.LeftOut) == before:
		found.leaveOut(c.path, "it is a read-only input or one of the code's files; give "+o.NameFrom+
			" another value")
	}
	return true
}

// skipGiven reports whether a path is not the code's to deliver. It names files that the code added to an input.
func (m *matcher) skipGiven(c candidate, found *Match) bool {
	if m.d.Script != nil && strings.Contains("/"+c.path+"/", "/__pycache__/") {
		return true
	}
	if m.d.Script != nil && m.work.Inputs != nil { // all that it writes is a result, also among its inputs
		return m.given[c.path]
	}
	in := m.inputOf(c.path)
	if in != "" && m.work.Inputs != nil && !m.work.Inputs[c.path] {
		found.leaveOut(c.path, "its path is reserved for input "+in)
	}
	return in != "" || m.given[c.path] || c.path == ReservedDir || strings.HasPrefix(c.path, ReservedDir+"/")
}

// inputOf returns the name of the read-only input to which a path belongs, or "".
func (m *matcher) inputOf(p string) string {
	isAt := func(place string) bool { return p == place || strings.HasPrefix(p, place+"/") }
	for _, in := range m.d.Inputs {
		place, isDir := strings.CutSuffix(in.File, "/")
		switch {
		case in.Writable:
		case in.KeepEnding:
			if actual := m.work.Endings[in.Name]; actual != "" && isAt(actual) {
				return in.Name
			}
		case m.d.Format >= 2 || in.Unpack:
			if isAt(place) {
				return in.Name
			}
		case isDir && p == place: // a code of format 1 may put a file there if the input is not given
			if info, err := fs.Lstat(m.work.FS, p); err == nil && info.IsDir() {
				return in.Name
			}
		case p == place, isDir && isAt(place):
			return in.Name
		}
	}
	return ""
}

// addItem adds a path that matches. With recursive, the content of a folder matches too.
func (m *matcher) addItem(c candidate, recursive bool, found *Match) {
	switch isFolder := c.info != nil && c.info.IsDir(); {
	case isFolder && m.given[c.path+"/"] && m.hasOnlyGiven(c):
	case isFolder && m.d.Format >= 2:
		m.addFolder(c, true, found)
	case isFolder:
		if entries, _ := m.list(c); !recursive || len(entries) == 0 {
			found.leaveOut(c.path, "it is a folder, which needs format = 2 in the definition")
		}
	default:
		m.addFile(c, found)
	}
}

// hasOnlyGiven reports whether the code has added nothing to a folder that was there before it ran.
func (m *matcher) hasOnlyGiven(folder candidate) bool {
	entries, problem := m.list(folder)
	return problem == "" && !slices.ContainsFunc(entries, func(c candidate) bool {
		return !m.skipGiven(c, new(Match)) && !(m.given[c.path+"/"] && m.hasOnlyGiven(c))
	})
}

func (m *matcher) addFolder(folder candidate, isItem bool, found *Match) {
	entries, problem := m.list(folder)
	if problem != "" {
		found.leaveOut(folder.path, problem)
		return
	}
	if (isItem || len(entries) == 0) && !m.add(folder, found) {
		return
	}
	for _, c := range entries {
		switch {
		case m.isFull():
			return
		case m.skipGiven(c, found):
		case c.info != nil && c.info.IsDir():
			m.addFolder(c, false, found)
		default:
			m.addFile(c, found)
		}
	}
}

func (m *matcher) addFile(c candidate, found *Match) {
	isLink := c.info != nil && c.info.Mode()&fs.ModeSymlink != 0
	if m.d.Format < 2 && c.problem == "" && (isLink || c.real != c.path) {
		found.leaveOut(c.path, "it is a symbolic link or is reached through one, which needs format = 2 in the "+
			"definition")
		return
	}
	mayCopy := m.work.CopiesLink != nil && c.real == c.path // not behind another link, which could form a circle
	if isLink && c.problem == "" {
		c = m.follow(c)
	}
	switch {
	case c.problem != "":
		found.leaveOut(c.path, c.problem)
	case c.info.IsDir() && mayCopy && m.work.CopiesLink(c.path):
		m.addFolder(c, false, found)
	case c.info.IsDir():
		found.leaveOut(c.path, "it is a symbolic link to a directory")
	case !c.info.Mode().IsRegular():
		found.leaveOut(c.path, NoFile)
	case !m.canRead(c):
		found.leaveOut(c.path, unreadable)
	default:
		m.add(c, found)
	}
}

// add adds a regular file or the entry of a folder, unless its path cannot be stored.
func (m *matcher) add(c candidate, found *Match) bool {
	f := MatchedFile{Path: m.storedPath(c.path)}
	if filelist.CheckPath(f.Path) != nil {
		found.leaveOut(c.path, tooLong)
		return false
	}
	if f.Path != c.path {
		f.Name = c.path
	}
	if c.info.IsDir() {
		f.Path += "/"
		m.folders++
	} else {
		f.Size = c.info.Size()
		m.files++
		if m.d.Script != nil {
			f.Modified = c.info.ModTime()
		}
	}
	if c.real != c.path {
		f.Target = c.real
	}
	found.Files = append(found.Files, f)
	return true
}

// checkCount compares the number of files and folders with the multiplicity.
func checkCount(o *Output, pattern string, n int, leftOut []LeftOut) error {
	switch {
	case n < o.Multiplicity.Min && len(leftOut) > 0:
		last := leftOut[len(leftOut)-1]
		return fmt.Errorf("%w: output %s: %q is not a regular file that can be delivered: %s",
			ErrMissingOutput, o.Name, last.Path, last.Why)
	case n < o.Multiplicity.Min && n == 0:
		return fmt.Errorf("%w: output %s: no file matches %q", ErrMissingOutput, o.Name, pattern)
	case n < o.Multiplicity.Min:
		return fmt.Errorf("%w: output %s: %d files match %q; expected: %s",
			ErrMissingOutput, o.Name, n, pattern, o.Multiplicity)
	case !o.Multiplicity.Allows(n):
		return fmt.Errorf("%w: output %s: %d files match %q; expected: %s",
			ErrTooManyOutputs, o.Name, n, pattern, o.Multiplicity)
	}
	return nil
}

// NotKept returns what the code left in the working directory and no output matches. A folder of which nothing matches
// is one path, with "/" at its end.
func (d *Definition) NotKept(work WorkFolder, matches []Match) []string {
	m := newMatcher(d, work)
	known := map[string]bool{} // paths that match, and, with "/", their folders
	mark := func(p string) {
		known[strings.TrimSuffix(p, "/")] = true
		for dir := path.Dir(p); dir != "."; dir = path.Dir(dir) {
			known[dir+"/"] = true
		}
	}
	for _, match := range matches {
		for _, f := range match.Files {
			mark(f.Path)
			mark(f.Name)
		}
		for _, l := range match.LeftOut {
			mark(l.Path)
		}
	}

	var paths []string
	var walk func(candidate)
	walk = func(folder candidate) {
		entries, _ := m.list(folder)
		for _, c := range entries {
			isFolder := c.info != nil && c.info.IsDir()
			switch {
			case m.skipGiven(c, new(Match)):
			case isFolder && (known[c.path+"/"] || m.given[c.path+"/"]):
				walk(c)
			case known[c.path]:
			case isFolder:
				paths = append(paths, c.path+"/")
			default:
				paths = append(paths, c.path)
			}
		}
	}
	walk(top)
	return paths
}

// noteHidden notes the first hidden folder on the way to a match, unless the pattern names it.
func (found *Match) noteHidden(matched, pattern string) {
	if !strings.Contains(pattern, "**") {
		return
	}
	folders := strings.Split(matched, "/")
	for i, name := range folders[:len(folders)-1] {
		if strings.HasPrefix(name, ".") && !strings.Contains(pattern, name+"/") {
			found.Hidden = append(found.Hidden, strings.Join(folders[:i+1], "/"))
			return
		}
	}
}
