package delivery

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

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

// isForOtherDatabase reports whether an output is a journal that comes without its database, while the database here is
// not the version that the job got. SQLite would apply the journal nevertheless, and so destroy the newer rows.
func (r *run) isForOtherDatabase(journal string) bool {
	database := DatabaseOf(journal)
	if database == "" || r.isOutput(database) || !IsLocalDatabase(database) {
		return false
	}
	return slices.ContainsFunc(r.existingWithJournals(database), func(path string) bool {
		old := r.look(path)
		if old == nil || r.isReceived(old) {
			return false
		}
		return r.byPath[path] == nil || !r.isIdentical(r.byPath[path], old)
	})
}

// hasRows reports whether a journal can have rows. A program that only reads a database also creates the shared memory
// and an empty journal.
func hasRows(journal fs.FileInfo) bool {
	return journal.Size() > 0 && !strings.HasSuffix(journal.Name(), "-shm")
}

// isBesideLink reports whether an output is a journal whose database here is a symbolic link that stays. SQLite would
// look for the journal next to the link's target.
func (r *run) isBesideLink(journal *File) bool {
	database := DatabaseOf(journal.Path)
	if !strings.HasSuffix(journal.Path, "-wal") || journal.Size == 0 {
		return false
	}
	link := r.look(database)
	if link == nil || link.info.Mode().Type() != fs.ModeSymlink {
		return false
	}
	return r.byPath[database] == nil || r.isIdentical(r.byPath[database], link)
}

// protectDatabases ensures that a journal with rows of the user never goes to the backup alone, because it is useless
// without its database.
func (r *run) protectDatabases() error {
	if r.isSupplement() {
		return nil
	}
	for database := range r.databases {
		r.renewed[database] = r.needsNewFile(database)
	}

	for dir, isDir := range r.outputs {
		if !isDir {
			continue
		}
		entries, _ := os.ReadDir(dir) // most directories are new
		for _, e := range entries {
			if err := r.protectDatabase(filepath.Join(dir, e.Name())); err != nil {
				return err
			}
		}
	}
	return nil
}

// needsNewFile reports whether a database must be replaced even if it is identical. A program that still has the old
// file open would otherwise delete the job's journal, with its rows, when it closes the database.
func (r *run) needsNewFile(database string) bool {
	journal := r.byPath[database+"-wal"]
	old := r.look(database)
	if journal == nil || journal.Size == 0 || old == nil || old.isProtected() {
		return false
	}
	mayBeOpen := len(r.existingWithJournals(database)) > 1
	return mayBeOpen && !r.isIdentical(journal, r.look(journal.Path))
}

func (r *run) protectDatabase(journal string) error {
	database := r.byPath[DatabaseOf(journal)]
	if database == nil || r.copied[database.Path] {
		return nil
	}
	old := r.look(journal)
	if old == nil || !old.info.Mode().IsRegular() || !hasRows(old.info) || r.isSuperseded(old) {
		return nil
	}
	if f := r.byPath[journal]; f != nil && r.isIdentical(f, old) {
		return nil
	}

	if !r.isUnaffected(database.Path) { // it moves to the backup when it is replaced
		return nil
	}
	r.copied[database.Path] = true
	return r.copyToBackup(database.Path)
}
