package staging

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"consort/agent/jobfile"
	"consort/shared/retry"
)

// ErrNoData means that a data folder has no file of this name that jobs may get. It is the same for a missing file and
// for a link out of the folder, so that users learn nothing about other files of the site.
var ErrNoData = errors.New("the data directory has no such file")

// OpenDataFolder opens a data folder by its path without links. It refuses a folder that contains one of the private
// paths or is part of one.
func OpenDataFolder(path string, private []string) (*os.Root, error) {
	folder, err := filepath.EvalSymlinks(path)
	if err != nil {
		return nil, err
	}
	for _, p := range private {
		if p, err = filepath.Abs(p); err != nil {
			return nil, err
		}
		if target, err := filepath.EvalSymlinks(p); err == nil {
			p = target
		}
		if isWithin(folder, p) || isWithin(p, folder) {
			return nil, fmt.Errorf("%s overlaps %s, which jobs must not read", path, p)
		}
	}
	return os.OpenRoot(folder)
}

func isWithin(folder, path string) bool {
	name, err := filepath.Rel(folder, path)
	return err == nil && filepath.IsLocal(name)
}

// OpenData opens a regular file of a data folder. It follows links that end in the folder. The name of the result is
// its path without links.
func OpenData(folder *os.Root, name string) (*os.File, error) {
	path, err := filepath.EvalSymlinks(filepath.Join(folder.Name(), name))
	if err == nil {
		name, err = filepath.Rel(folder.Name(), path)
	}
	var f *os.File
	if err == nil {
		f, _, err = jobfile.OpenIn(folder, name) // refuses a name outside the folder
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoData, err)
	}
	return f, nil
}

// FindDataDirectory returns the path without links of a directory in a data folder. It follows links that end in the
// folder.
func FindDataDirectory(folder *os.Root, name string) (path string, found bool) {
	path, err := filepath.EvalSymlinks(filepath.Join(folder.Name(), name))
	if err != nil || !isWithin(folder.Name(), path) {
		return "", false
	}
	info, err := os.Stat(path)
	return path, err == nil && info.IsDir()
}

// CanChange reports whether this account can write to a file or folder, or can make it writable.
func CanChange(path string) bool {
	var disk unix.Statfs_t
	if unix.Statfs(path, &disk) == nil && disk.Flags&unix.ST_RDONLY != 0 {
		return false
	}
	var info unix.Stat_t
	return unix.Stat(path, &info) != nil || int(info.Uid) == os.Getuid() || unix.Access(path, unix.W_OK) == nil
}

// fileVersion changes when the content of a file does. Programs can set the time Modified, but not Changed. The device
// is left out, because a network file system gets another number at each mount.
type fileVersion struct {
	Inode             uint64
	Size              int64
	Modified, Changed int64 // nanoseconds
}

func versionOfFile(f *os.File) (fileVersion, error) {
	var info unix.Stat_t
	if err := unix.Fstat(int(f.Fd()), &info); err != nil {
		return fileVersion{}, &fs.PathError{Op: "stat", Path: f.Name(), Err: err}
	}
	return fileVersion{info.Ino, info.Size, info.Mtim.Nano(), info.Ctim.Nano()}, nil
}

// dataNote is the note about a file of a data folder.
type dataNote struct {
	Version fileVersion
	SHA256  string
}

// timeResolution is the coarsest resolution of the times of files. Two changes within it can have the same time.
const timeResolution = time.Second

// maxHashTries is how often a file is read that changes meanwhile.
const maxHashTries = 3

// HashData returns SHA-256 and size of a file from OpenData. It reads each version of the file once, for all callers
// and across restarts. It has no time limit.
func (c *Cache) HashData(ctx context.Context, f *os.File) (sha string, size int64, err error) {
	key := noteKey(f.Name())
	_, unlock, err := c.locks.lock(ctx, key)
	if err != nil {
		return "", 0, err
	}
	defer unlock()

	var note dataNote
	c.readNote(key, &note)
	for tries := 0; ; tries++ {
		version, err := versionOfFile(f)
		switch {
		case err != nil:
			return "", 0, err
		case version == note.Version:
			c.writeNote(key, note) // also if it is old: the notes that were used last are kept
			return note.SHA256, version.Size, nil
		case tries == maxHashTries:
			return "", 0, errors.New("the file changed while it was being read")
		}

		age := max(0, time.Since(time.Unix(0, version.Changed)))
		if err := retry.Sleep(ctx, timeResolution-age); err != nil {
			return "", 0, err
		}
		c.cfg.Logger.Info("computing the SHA-256 of a data file", "path", f.Name(), "bytes", version.Size)
		note.Version = version
		if note.SHA256, err = CopyAndHash(ctx, io.Discard, f); err != nil {
			return "", 0, err
		}
	}
}
