package jobfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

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
