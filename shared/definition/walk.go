package definition

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"syscall"

	"consort/shared/filelist"
)

// Reasons of LeftOut that a walker finds.
const (
	unreadable   = "it cannot be read"
	leadsOutside = "it is a symbolic link that points outside the working directory"
	leadsNowhere = "it is a broken symbolic link"
	leadsBack    = "it is a symbolic link to a directory that contains it"
	behindLinks  = "the limit for searching through symbolic links was reached"
)

// maxLinks is how many links one path may have, as in Linux.
const maxLinks = 40

// candidate is something in the working directory.
type candidate struct {
	path    string      // by which it was found
	real    string      // the same place, without links in its folders
	info    fs.FileInfo // of real; nil with a problem
	problem string
}

// top is the working directory itself.
var top = candidate{path: ".", real: "."}

// walker reads a working directory. It never follows a link out of it.
type walker struct {
	listed map[string][]candidate // by the path of the folder
	work   WorkFolder
	stored map[string]string // paths that had to be escaped
	taken  map[string]bool   // the values of stored
	err    error             // the first error that the code did not cause
}

func newWalker(work WorkFolder) *walker {
	return &walker{work: work, stored: map[string]string{}, taken: map[string]bool{}, listed: map[string][]candidate{}}
}

// problemOf returns the reason for an error. One of the disk is also kept in err.
func (w *walker) problemOf(err error) string {
	caused := []error{fs.ErrPermission, fs.ErrNotExist, fs.ErrInvalid, syscall.ENAMETOOLONG, syscall.ENOTDIR}
	if w.err == nil && !slices.ContainsFunc(caused, func(e error) bool { return errors.Is(err, e) }) {
		w.err = fmt.Errorf("%w: %w", ErrUnreadable, err)
	}
	return unreadable
}

// list returns the content of a folder, or why it cannot be read.
func (w *walker) list(folder candidate) (content []candidate, problem string) {
	if content, found := w.listed[folder.path]; found {
		return content, ""
	}
	entries, err := fs.ReadDir(w.work.FS, folder.real)
	if err != nil {
		return nil, w.problemOf(err)
	}
	for _, e := range entries {
		c := candidate{path: path.Join(folder.path, e.Name()), real: path.Join(folder.real, e.Name())}
		if c.info, err = e.Info(); err != nil {
			c.info, c.problem = nil, w.problemOf(err)
		}
		content = append(content, c)
	}
	w.listed[folder.path] = content
	return content, ""
}

// child returns what a folder has under a name.
func (w *walker) child(folder candidate, name string) (c candidate, exists bool) {
	c = candidate{path: path.Join(folder.path, name), real: path.Join(folder.real, name)}
	info, err := fs.Lstat(w.work.FS, c.real)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR):
		return c, false
	case err != nil:
		c.problem = w.problemOf(err)
	default:
		c.info = info
	}
	return c, true
}

// follow returns what a link leads to, under the link's path.
func (w *walker) follow(link candidate) candidate {
	fail := func(problem string) candidate { return candidate{path: link.path, real: link.real, problem: problem} }
	at, rest := candidate{real: path.Dir(link.real)}, []string{path.Base(link.real)}
	for links := 0; len(rest) > 0; {
		name := rest[0]
		if rest = rest[1:]; name == ".." && at.real == "." {
			return fail(leadsOutside)
		}
		next, exists := w.child(at, name)
		switch {
		case !exists, at.info != nil && !at.info.IsDir():
			return fail(leadsNowhere)
		case next.problem != "":
			return fail(next.problem)
		case next.info.Mode()&fs.ModeSymlink == 0:
			at = next
			continue
		}

		target, err := fs.ReadLink(w.work.FS, next.real)
		if links++; err != nil || links > maxLinks {
			return fail(leadsNowhere)
		}
		if path.IsAbs(target) {
			i := slices.IndexFunc(w.work.Paths, func(p string) bool { return strings.HasPrefix(target+"/", p+"/") })
			if i < 0 {
				return fail(leadsOutside)
			}
			at, target = top, target[len(w.work.Paths[i]):]
		}
		rest = append(strings.Split(target, "/"), rest...)
	}
	at.path = link.path
	return at
}

func (w *walker) canRead(file candidate) bool {
	if file.info.Mode()&0o400 != 0 {
		return true
	}
	f, err := w.work.FS.Open(file.real)
	return err == nil && f.Close() == nil
}

// glob returns the paths that match, and those folders on the way that cannot be searched. The content of a folder
// follows it. "**" is any number of folders, and follows no links.
func (w *walker) glob(pattern string, isPattern bool) []candidate {
	parts := strings.Split(pattern, "/")
	if isPattern && parts[len(parts)-1] == "**" {
		parts = append(parts, "*")
	}
	g := globber{walker: w, parts: parts, isPattern: isPattern, visited: map[visit]bool{}}
	g.search(top, 0)
	slices.SortFunc(g.found, func(a, b candidate) int { return comparePaths(a.path, b.path) })
	return slices.CompactFunc(g.found, func(a, b candidate) bool { return a.path == b.path })
}

// comparePaths sorts "/" before all other characters.
func comparePaths(a, b string) int {
	for i := range min(len(a), len(b)) {
		switch {
		case a[i] == b[i]:
		case a[i] == '/', b[i] != '/' && a[i] < b[i]:
			return -1
		default:
			return 1
		}
	}
	return len(a) - len(b)
}

// globber searches for one pattern.
type globber struct {
	*walker
	parts       []string
	isPattern   bool
	visited     map[visit]bool // with several "**", there are many ways to the same folder
	found       []candidate
	behindLinks int // entries that were read there; links can multiply a small tree beyond all limits
}

type visit struct {
	path string
	part int
}

// search finds what matches the parts from a number on in a folder.
func (g *globber) search(folder candidate, part int) {
	if g.visited[visit{folder.path, part}] {
		return
	}
	g.visited[visit{folder.path, part}] = true

	name := g.parts[part]
	if !g.isPattern || !isPattern(name) {
		if c, exists := g.child(folder, name); exists {
			g.descend(c, part+1)
		}
		return
	}
	var entries []candidate
	problem := behindLinks
	if folder.real == folder.path || g.behindLinks <= 2*MaxOutputFiles {
		entries, problem = g.list(folder)
	}
	if folder.real != folder.path {
		g.behindLinks += len(entries)
	}
	if problem != "" {
		g.found = append(g.found, candidate{path: folder.path, real: folder.real, problem: problem})
		return
	}
	if name == "**" {
		g.search(folder, part+1)
	}
	for _, c := range entries {
		if name != "**" {
			if matches, _ := path.Match(name, path.Base(c.path)); matches {
				g.descend(c, part+1)
			}
		} else if c.info == nil || c.info.IsDir() {
			g.descend(c, part)
		}
	}
}

// descend continues with something that matches the parts before a number.
func (g *globber) descend(c candidate, part int) {
	if part < len(g.parts) && c.info != nil && c.info.Mode()&fs.ModeSymlink != 0 {
		link := c
		if c = g.follow(link); c.problem == "" && (c.real == "." || strings.HasPrefix(link.real, c.real+"/")) {
			c = candidate{path: link.path, real: link.real, problem: leadsBack}
		}
	}
	switch {
	case part < len(g.parts) && c.problem == leadsNowhere:
	case part == len(g.parts), c.problem != "":
		g.found = append(g.found, c)
	case c.info.IsDir():
		g.search(c, part)
	}
}

// storedPath returns the path under which a file or folder is delivered. No two paths get the same one.
func (w *walker) storedPath(p string) string {
	if filelist.StoredName(p, func(string) bool { return false }) == p {
		return p
	}
	if stored, ok := w.stored[p]; ok {
		return stored
	}
	dir, name := path.Split(p)
	storedDir := w.storedPath(strings.TrimSuffix(dir, "/"))
	stored := path.Join(storedDir, filelist.StoredName(name, func(other string) bool {
		_, err := fs.Lstat(w.work.FS, dir+other)
		return err == nil || w.taken[path.Join(storedDir, other)]
	}))
	w.stored[p], w.taken[stored] = stored, true
	return stored
}
