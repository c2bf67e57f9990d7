// Package installation reads what a server of OPUS has stored: its settings, its database and its folder. It changes
// nothing there, reads nothing outside the folder, and follows no symbolic links. Package move brings it to Consort.
package installation

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"
	"syscall"
	"time"
)

// ErrLink is returned for a path with a symbolic link, and ErrNoFile for a pipe, a device or a folder.
var (
	ErrLink   = errors.New("is a symbolic link, and links are not followed")
	ErrNoFile = errors.New("is not a regular file")
)

// Config says where an installation is.
type Config struct {
	// Folder is OPUS's VAR_PATH.
	Folder string
	// Database is a SQLite file or the plain output of pg_dump. Default: the SQLite file in Folder.
	Database string
	Settings Settings
	// Zone is that of the old server, whose times have none.
	Zone *time.Location
}

// Installation is an installation as it was when Open copied its database.
type Installation struct {
	Settings Settings

	root *os.Root
	zone *time.Location
	work string // the temporary folder with the copies of the databases
	db   *database

	looseIDs map[string][]string // of the entities that no job has, by their paths
}

// Open opens an installation. OPUS may run meanwhile.
func Open(ctx context.Context, c Config) (_ *Installation, err error) {
	in := &Installation{Settings: c.Settings, zone: c.Zone}
	if in.root, err = os.OpenRoot(c.Folder); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			in.Close()
		}
	}()
	if err := in.checkFolders(); err != nil {
		return nil, err
	}
	if in.work, err = os.MkdirTemp("", "consort-opus-"); err != nil {
		return nil, err
	}
	if in.db, err = in.openDatabase(ctx, c.Database); err != nil {
		return nil, err
	}
	if err := in.findLooseIDs(ctx); err != nil {
		return nil, err
	}
	return in, nil
}

// Close removes the copy of the database.
func (in *Installation) Close() {
	if in.db != nil {
		in.db.Close()
	}
	if in.work != "" {
		os.RemoveAll(in.work)
	}
	in.root.Close()
}

// checkFolders refuses a folder from which all jobs would be imported without their files.
func (in *Installation) checkFolders() error {
	for _, name := range []string{"jdl", "jobdata", "results", "uploads"} {
		_, err := in.stat(name)
		switch {
		case errors.Is(err, ErrLink):
			return fmt.Errorf("%s/%w; use mount --bind to put the directory there", in.root.Name(), err)
		case errors.Is(err, fs.ErrNotExist):
			return fmt.Errorf("%s has no directory %q; give the directory that VAR_PATH names in the OPUS settings",
				in.root.Name(), name)
		case err != nil:
			return err
		}
	}
	return nil
}

// stat describes a path below the folder. It fails if a part of the path is a link.
func (in *Installation) stat(name string) (info fs.FileInfo, err error) {
	if !fs.ValidPath(strings.ToValidUTF8(name, "?")) || strings.ContainsRune(name, 0) {
		return nil, fmt.Errorf("%q %w", name, ErrNoFile)
	}
	at := ""
	for part := range strings.SplitSeq(name, "/") {
		at = path.Join(at, part)
		if info, err = in.root.Lstat(at); err != nil {
			return nil, err
		}
		if info.Mode()&fs.ModeSymlink != 0 {
			return nil, fmt.Errorf("%s %w", at, ErrLink)
		}
	}
	return info, nil
}

// IsMissing reports whether a file is not there. Other errors, such as a lack of permission, can go away.
func IsMissing(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, ErrLink) ||
		errors.Is(err, ErrNoFile)
}

// Check fails unless a path below the folder is that of a regular file.
func (in *Installation) Check(name string) error {
	info, err := in.stat(name)
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return fmt.Errorf("%s %w", name, ErrNoFile)
	}
	return nil
}

// OpenFile opens a regular file by its path below the folder.
func (in *Installation) OpenFile(name string) (*os.File, error) {
	if err := in.Check(name); err != nil {
		return nil, err
	}
	return in.root.Open(name)
}

// maxText limits the descriptions, scripts and lists of results that are read into memory.
const maxText = 64 << 20

func (in *Installation) readFile(name string) ([]byte, error) {
	f, err := in.OpenFile(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxText+1))
	if len(data) > maxText {
		return nil, fmt.Errorf("%s is larger than %d MiB", name, maxText>>20)
	}
	return data, err
}

// List returns the names in a folder, sorted. A folder that does not exist has none.
func (in *Installation) List(folder string) ([]string, error) {
	if _, err := in.stat(folder); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	entries, err := fs.ReadDir(in.root.FS(), folder)
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name()
	}
	return names, err
}

// parseTime reads a time of OPUS. An empty text is the zero time.
func (in *Installation) parseTime(text string) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	t, err := time.ParseInLocation("2006-01-02T15:04:05", strings.Replace(text, " ", "T", 1), in.zone)
	if err != nil {
		return time.Time{}, fmt.Errorf("%q is not a time", text)
	}
	return t, nil
}
