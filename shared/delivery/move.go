package delivery

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"consort/shared/atomicfile"
	"consort/shared/definition"
	"consort/shared/fileaccess"
	"consort/shared/filestamp"
)

// renameIfFree fails with errOvertaken instead of replacing a file.
func renameIfFree(from, to string) error {
	if os.Link(from, to) == nil {
		return os.Remove(from)
	}
	_, err := os.Lstat(to)
	if err == nil {
		return errOvertaken
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.Rename(from, to) // some file systems have no hard links
}

// moveFile makes a staged file appear in one step, also on another file system.
func moveFile(from, to string) error {
	err := renameIfFree(from, to)
	if err == nil || errors.Is(err, errOvertaken) {
		return err
	}
	return copyFile(from, to)
}

// copyFile keeps the access and the modification time. The copy is on disk before it gets its name.
func copyFile(from, to string) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	info, err := source.Stat()
	if err != nil {
		return err
	}

	copied, err := os.CreateTemp(filepath.Dir(to), definition.ReservedDir+"-")
	if err != nil {
		return err
	}
	defer os.Remove(copied.Name())
	_, err = io.Copy(copied, source)
	fileaccess.Copy(from, info, copied.Name())
	if err := errors.Join(err, copied.Sync(), copied.Close()); err != nil {
		return err
	}

	_ = os.Chtimes(copied.Name(), time.Now(), info.ModTime()) // not all file systems allow this
	return renameIfFree(copied.Name(), to)
}

// moveTree moves a file, a link or a directory to a free path. Between file systems, it removes each original only
// when the copy is on disk.
func moveTree(from, to string) error {
	renameErr := os.Rename(from, to)
	if renameErr == nil || errors.Is(renameErr, fs.ErrPermission) {
		return renameErr
	}

	info, err := os.Lstat(from)
	switch {
	case err != nil:
	case info.IsDir():
		err = moveEntries(from, to, info)
	default:
		err = copyEntry(from, to)
	}
	if err != nil {
		return err
	}

	if err := atomicfile.SyncDir(filepath.Dir(to)); err != nil {
		return err
	}
	if now, err := os.Lstat(from); err == nil && !info.IsDir() && !filestamp.IsSameVersion(info, now) {
		return errOvertaken
	}
	return os.Remove(from)
}

func moveEntries(from, to string, info fs.FileInfo) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	if err := os.Mkdir(to, 0o700); err != nil {
		return err
	}
	fileaccess.Copy(from, info, to)
	for _, e := range entries {
		if err := moveTree(filepath.Join(from, e.Name()), filepath.Join(to, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

// copyEntry copies a file or a symbolic link to a free path.
func copyEntry(from, to string) error {
	if target, err := os.Readlink(from); err == nil {
		return os.Symlink(target, to)
	}
	if info, err := os.Lstat(from); err == nil && !info.Mode().IsRegular() {
		return os.Link(from, to) // reading a pipe would never end
	}
	return copyFile(from, to)
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

func isRealDir(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.IsDir()
}

// IsGone reports whether nothing has a path, not even a broken link.
func IsGone(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}
