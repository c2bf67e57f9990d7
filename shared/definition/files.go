package definition

import (
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"
)

// fileSource has the files from which the entries of "files" choose: a folder, or a list of paths. Both choose the
// same, so a definition that was read from a folder can be read again from the files that it got there.
type fileSource interface {
	// isFile reports whether there is something with this path that is no folder.
	isFile(path string) bool
	// offer offers the files to a selection, sorted by path. It may stop when the selection is full.
	offer(*selection) error
	// paths returns those of all files that can be listed.
	paths() []string
}

// expandFiles replaces the folders and patterns in d.Files by the files that they choose. An entry that is the name of
// a file means this file, whatever characters it has.
func (l *lint) expandFiles(d *Definition, source fileSource) {
	entries := d.Files
	if len(entries) > MaxFiles {
		return // checkFiles reports it
	}
	d.Files, l.fileEntries = nil, []int{}
	for i, entry := range entries {
		chosen, expanded := l.chooseFiles(fmt.Sprintf("files[%d]", i), entry, source)
		if expanded {
			d.FilePatterns = append(d.FilePatterns, entry)
			chosen = slices.DeleteFunc(chosen, func(path string) bool {
				return slices.Contains(entries, path) || slices.Contains(d.Files, path)
			})
		}
		for _, path := range chosen {
			d.Files, l.fileEntries = append(d.Files, path), append(l.fileEntries, i)
		}
		if len(d.Files) > MaxFiles {
			return
		}
	}
}

// chooseFiles returns the files of one entry. expanded is false if the entry names a file, which may be missing.
func (l *lint) chooseFiles(key, entry string, source fileSource) (paths []string, expanded bool) {
	s := new(selection)
	s.entry, s.onlyFolders = strings.CutSuffix(entry, "/")
	if pathProblem(s.entry) != "" || source.isFile(entry) {
		return []string{entry}, false
	}
	err := source.offer(s)
	l.leftOut = append(l.leftOut, s.leftOut...)
	switch {
	case err != nil:
		l.add(key, "%v", err)
	case len(s.files) > 0:
	case len(s.leftOut) > 0:
		l.add(key, "%q matches no file; left out: %s", entry, listLeftOut(s.leftOut))
	case s.foundFolder || isPattern(entry) || s.onlyFolders:
		l.add(key, "%q matches no file", entry)
	default:
		return []string{entry}, false
	}
	return s.files, true
}

// fileKey returns the key of the entry that has chosen d.Files[i].
func (l *lint) fileKey(i int) string {
	if l.fileEntries != nil {
		i = l.fileEntries[i]
	}
	return fmt.Sprintf("files[%d]", i)
}

// selection collects the files of an entry that is a folder or a pattern. A folder that matches is taken as a whole.
type selection struct {
	entry       string
	onlyFolders bool // the entry had a final "/"
	files       []string
	leftOut     []leftOutFile
	foundFolder bool // the entry is the name of a folder
}

// leftOutFile is a file or folder that an entry would choose, but that is not part of the definition.
type leftOutFile struct{ path, why string }

func (s *selection) isFull() bool { return len(s.files) > MaxFiles }

func (s *selection) addFile(path string) {
	matched := path
	if s.onlyFolders {
		matched = path[:max(0, strings.LastIndex(path, "/"))]
	}
	isChosen := strings.HasPrefix(path, s.entry+"/") || matched != "" && matchesOrIsInside(s.entry, matched)
	if isChosen && path != MainFile && !s.leavesOut(path) {
		s.files = append(s.files, path)
	}
}

// mayHaveFilesIn reports whether the entry can choose a file in a folder.
func (s *selection) mayHaveFilesIn(folder string) bool {
	if strings.HasPrefix(s.entry+"/", folder+"/") || strings.HasPrefix(folder, s.entry+"/") {
		return true
	}
	elements := strings.Split(s.entry, "/")
	elements = elements[:min(len(elements), strings.Count(folder, "/")+1)]
	if i := slices.Index(elements, "**"); i >= 0 {
		elements = elements[:i+1]
	}
	return matchesOrIsInside(strings.Join(elements, "/"), folder)
}

// leavesOut reports whether a path is left out, and records why. Hidden files can have passwords, and Python's caches
// change by themselves, so they are taken only if the entry names them.
func (s *selection) leavesOut(path string) bool {
	elements := strings.Split(path, "/")
	for i, name := range elements {
		isNamed := func(e string) bool { return e == name || strings.HasPrefix(e, ".") && matchesOrIsInside(e, name) }
		isCache := name == "__pycache__"
		if !isCache && !strings.HasPrefix(name, ".") || slices.ContainsFunc(strings.Split(s.entry, "/"), isNamed) {
			continue
		}
		why := "hidden"
		if isCache {
			why = "cache"
		}
		s.leftOut = append(s.leftOut, leftOutFile{strings.Join(elements[:i+1], "/"), why})
		return true
	}

	problem := pathProblem(path)
	if problem != "" {
		s.leftOut = append(s.leftOut, leftOutFile{path, "its path " + problem})
	}
	return problem != ""
}

// literalBraces keeps doublestar from reading "{a,b}" as alternatives.
var literalBraces = strings.NewReplacer("{", `\{`, "}", `\}`)

// matchesOrIsInside reports whether a pattern matches a path, or one of the folders above it.
func matchesOrIsInside(pattern, path string) bool {
	pattern = literalBraces.Replace(pattern)
	itself, _ := doublestar.Match(pattern, path) // a malformed pattern matches nothing, which is reported
	inside, _ := doublestar.Match(pattern+"/**", path)
	return itself || inside
}

// listLeftOut returns the first few files that were left out, with the reasons.
func listLeftOut(files []leftOutFile) string {
	const shown = 10
	var texts []string
	for _, f := range files {
		texts = append(texts, fmt.Sprintf("%q (%s)", f.path, f.why))
	}
	slices.Sort(texts)
	if texts = slices.Compact(texts); len(texts) > shown {
		return fmt.Sprintf("%s, and %d more", strings.Join(texts[:shown], ", "), len(texts)-shown)
	}
	return strings.Join(texts, ", ")
}

// pathList is a fileSource of sorted paths.
type pathList []string

func (list pathList) isFile(path string) bool {
	_, found := slices.BinarySearch(list, path)
	return found
}

func (list pathList) paths() []string { return list }

func (list pathList) offer(s *selection) error {
	for _, path := range list {
		if s.addFile(path); s.isFull() {
			break
		}
	}
	return nil
}

// fileFolder is a fileSource that reads a folder. It follows no links.
type fileFolder struct{ fs.FS }

func (f fileFolder) isFile(path string) bool {
	info, err := fs.Lstat(f.FS, path)
	return err == nil && !info.IsDir()
}

func (f fileFolder) paths() []string {
	all, _ := doublestar.Glob(f.FS, "**", doublestar.WithFilesOnly(), doublestar.WithNoFollow()) // the pattern is valid
	return all
}

func (f fileFolder) offer(s *selection) error {
	defer func() { slices.Sort(s.files) }()
	return fs.WalkDir(f.FS, ".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || path == ".":
			return err
		case s.isFull():
			return fs.SkipAll
		case entry.IsDir():
			s.foundFolder = s.foundFolder || path == s.entry
			if !s.mayHaveFilesIn(path) || s.leavesOut(path) {
				return fs.SkipDir
			}
		case entry.Type().IsRegular():
			s.addFile(path)
		case s.mayHaveFilesIn(path):
			s.leftOut = append(s.leftOut, leftOutFile{path, "not a regular file; symbolic links are not followed"})
		}
		return nil
	})
}
