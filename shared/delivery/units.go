package delivery

import (
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"consort/shared/filelist"
)

// Kind says which files make sense only together.
type Kind int

// The kinds of units. From Store on, a unit is a directory with all that is below it.
const (
	Single   Kind = iota // a file
	Database             // an SQLite database with its journals
	Store                // a Zarr store, in which several programs can each write their own chunks
	Table                // a casacore table, such as a measurement set or a CASA image
	Folder               // see Delivery.Whole
)

// IsDir reports whether a unit of this kind is a directory.
func (k Kind) IsDir() bool { return k >= Store }

// Unit is a group of paths that is delivered as a whole, or not at all.
type Unit struct {
	Path string // of the file, the database or the directory
	Kind Kind
}

// Units has the kinds of the units that are more than one file, by their paths.
type Units map[string]Kind

// FindUnits groups the relative paths of files. The working directory and those above it are never a unit.
func FindUnits(files []string) Units {
	exists := make(map[string]bool, len(files))
	for _, p := range files {
		exists[p] = true
	}

	units := Units{}
	for _, p := range files {
		if database := DatabaseOf(p); exists[database] {
			units[database] = Database
		}
		dir, name := path.Split(p)
		switch {
		case dir == "" || path.Base(dir) == "..":
		case name == "table.dat" && exists[dir+"table.info"]:
			units[path.Clean(dir)] = Table
		case IsStoreMark(name) && units[path.Clean(dir)] != Table:
			units[path.Clean(dir)] = Store
		}
	}
	return units
}

// UnitsOf is FindUnits for outputs.
func UnitsOf(files []*File) Units {
	paths := make([]string, len(files))
	for i, f := range files {
		paths[i] = f.Path
	}
	return FindUnits(paths)
}

// Of returns the outermost unit that has a path.
func (u Units) Of(p string) Unit {
	for i, c := range p {
		if c == '/' && u[p[:i]].IsDir() {
			return Unit{p[:i], u[p[:i]]}
		}
	}
	if database := DatabaseOf(p); u[database] == Database && !u[p].IsDir() {
		return u.Of(database)
	}
	return Unit{p, u[p]}
}

// storeMarks are the files that make a directory an array or a group of Zarr.
var storeMarks = []string{".zarray", ".zgroup", "zarr.json"}

// IsStoreMark reports whether a name is one of these.
func IsStoreMark(name string) bool { return slices.Contains(storeMarks, name) }

// IsDataset reports whether a directory is a Store or a Table. has reports whether it has an entry with a name.
func IsDataset(has func(name string) bool) bool {
	return has("table.dat") && has("table.info") || slices.ContainsFunc(storeMarks, has)
}

// TableLock is the file that casacore also writes when it only reads a table.
const TableLock = "table.lock"

// isIncidental reports whether programs write a file when somebody only looks at its directory.
func isIncidental(p string) bool {
	return path.Base(p) == TableLock || filelist.IsDesktopFile(path.Base(p))
}

// JournalSuffixes end the names of the files that belong to an SQLite database. SQLite applies an old journal to a new
// database, so these files are replaced together.
var JournalSuffixes = []string{"-wal", "-shm", "-journal"}

// DatabaseOf returns the path of the database whose journal a file would be, or "".
func DatabaseOf(p string) string {
	for _, suffix := range JournalSuffixes {
		if database, found := strings.CutSuffix(p, suffix); found {
			return database
		}
	}
	return ""
}

// IsDatabase reports whether a file is an SQLite database.
func IsDatabase(dir fs.FS, name string) bool {
	const header = "SQLite format 3"
	if info, err := fs.Stat(dir, name); err != nil || !info.Mode().IsRegular() {
		return false
	}
	file, err := dir.Open(name)
	if err != nil {
		return false
	}
	defer file.Close()

	start, _ := io.ReadAll(io.LimitReader(file, int64(len(header)))) // a file that cannot be read is no database
	return string(start) == header
}

// IsLocalDatabase is IsDatabase for a path of this machine.
func IsLocalDatabase(path string) bool {
	return IsDatabase(os.DirFS(filepath.Dir(path)), filepath.Base(path))
}

// withJournals returns a path, and those that its journals would have.
func withJournals(p string) []string {
	all := []string{p}
	for _, suffix := range JournalSuffixes {
		all = append(all, p+suffix)
	}
	return all
}
