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
)

// rename gives a complete file its name, on one file system.
type rename func(from, to string) error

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
func moveFile(from, to string, finish rename) error {
	err := finish(from, to)
	if err == nil || errors.Is(err, errOvertaken) {
		return err
	}
	return copyFile(from, to, finish)
}

// copyFile keeps the mode and the modification time. The copy is on disk before it gets its name.
func copyFile(from, to string, finish rename) error {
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
	_ = copied.Chmod(info.Mode()) // not all file systems have modes
	if err := errors.Join(err, copied.Sync(), copied.Close()); err != nil {
		return err
	}

	_ = os.Chtimes(copied.Name(), time.Now(), info.ModTime()) // nor do all allow this
	return finish(copied.Name(), to)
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
		err = moveEntries(from, to, info.Mode().Perm())
	case info.Mode().IsRegular():
		err = copyFile(from, to, renameIfFree)
	case info.Mode().Type() == fs.ModeSymlink:
		err = copyLink(from, to)
	default:
		err = renameErr
	}
	if err != nil {
		return err
	}

	if err := atomicfile.SyncDir(filepath.Dir(to)); err != nil {
		return err
	}
	if now, err := os.Lstat(from); err == nil && !info.IsDir() && !isSameVersion(info, now) {
		return errOvertaken
	}
	return os.Remove(from)
}

func moveEntries(from, to string, mode fs.FileMode) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	if err := os.Mkdir(to, mode|0o700); err != nil {
		return err
	}
	for _, e := range entries {
		if err := moveTree(filepath.Join(from, e.Name()), filepath.Join(to, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

func copyLink(from, to string) error {
	target, err := os.Readlink(from)
	if err != nil {
		return err
	}
	return os.Symlink(target, to)
}

// setMode gives a staged file the mode of the file that has its name. A new program becomes executable. Errors are
// ignored, because not all file systems have modes.
func setMode(staged string, old *existing) {
	if old != nil && !old.isProtected() {
		_ = os.Chmod(staged, old.info.Mode().Perm())
		return
	}

	f, err := os.Open(staged)
	if err != nil {
		return
	}
	defer f.Close()
	start, _ := io.ReadAll(io.LimitReader(f, 4))
	if info, err := f.Stat(); err == nil && definition.IsProgram(start) {
		_ = f.Chmod(info.Mode() | info.Mode()&0o444>>2)
	}
}

func syncFile(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}
