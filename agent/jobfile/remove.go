package jobfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// Remove removes the file path, which is in an attempt's folder or below, or whatever a code has put in its place.
func Remove(folder, path string) error {
	if unlink(folder, path, 0) == nil {
		return nil
	}
	root, name, err := open(folder, path)
	if err != nil {
		return err
	}
	defer root.Close()
	return root.RemoveAll(name)
}

// RemoveEmpty removes the directory path, which is below an attempt's folder, if it is empty.
func RemoveEmpty(folder, path string) error { return unlink(folder, path, unix.AT_REMOVEDIR) }

func unlink(folder, path string, flags int) error {
	return inParent(folder, path, cached, func(d dir, name string) error {
		return d.call("remove", name, func() error { return unix.Unlinkat(d.fd, name, flags) })
	})
}

// RemoveAll removes an attempt's folder, or a directory in it, even if the code has changed the modes of directories.
func RemoveAll(folder, path string) error {
	work, name, err := OpenWork(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("remove a folder: %w", err)
	}
	defer work.Close()

	path = filepath.Join(name, strings.TrimPrefix(path, folder))
	if work.RemoveAll(path) == nil {
		return nil
	}
	unlocked := unlock(work, name)
	if err := work.RemoveAll(path); err != nil {
		return fmt.Errorf("remove a folder: %w", errors.Join(err, unlocked))
	}
	return nil
}

// unlock restores the agent's rights to all directories of the attempt with a name in the work folder.
func unlock(work *os.Root, name string) error {
	return fs.WalkDir(FS(work), name, func(p string, d fs.DirEntry, err error) error {
		if d != nil && d.IsDir() && err == nil {
			return work.Chmod(p, 0o700) // called before the directory is read
		}
		return nil
	})
}
