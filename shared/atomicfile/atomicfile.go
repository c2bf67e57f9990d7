// Package atomicfile writes files atomically: after a crash or power cut, a file has its old or its new content,
// never a part of it.
package atomicfile

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
)

// Write writes data to path and replaces a file there. When it returns without error, the new content is on the disk.
// The directory must exist.
func Write(path string, data []byte, mode os.FileMode) error {
	return WriteWith(path, mode, writing(data))
}

// WriteWith is like Write for content that a function writes. If that fails, path does not change.
func WriteWith(path string, mode os.FileMode, write func(io.Writer) error) error {
	temp, err := writeTemp(path, mode, write)
	if err != nil {
		return err
	}
	if err := os.Rename(temp, path); err != nil {
		os.Remove(temp)
		return fmt.Errorf("put %s in place: %w", path, err)
	}
	return SyncDir(filepath.Dir(path))
}

// Create is like Write, but returns an error that wraps fs.ErrExist if the file exists.
func Create(path string, data []byte, mode os.FileMode) error {
	temp, err := writeTemp(path, mode, writing(data))
	if err != nil {
		return err
	}
	defer os.Remove(temp)
	if err := os.Link(temp, path); err != nil { // unlike Rename, Link fails if path exists
		return fmt.Errorf("create %s: %w", path, err)
	}
	return SyncDir(filepath.Dir(path))
}

// SyncDir makes new and renamed files in a directory durable.
func SyncDir(dir string) error {
	if runtime.GOOS == "windows" { // it refuses to flush a directory that is open for reading
		return nil
	}
	d, err := os.Open(dir)
	if err != nil {
		return fmt.Errorf("open directory to sync it: %w", err)
	}
	defer d.Close()
	if err := d.Sync(); err != nil {
		return fmt.Errorf("sync directory %s: %w", dir, err)
	}
	return nil
}

func writing(data []byte) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	}
}

// writeTemp writes a temporary file next to path and returns its name.
func writeTemp(path string, mode os.FileMode, write func(io.Writer) error) (name string, err error) {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*.tmp")
	if err != nil {
		return "", fmt.Errorf("create a temporary file for %s: %w", path, err)
	}
	defer func() {
		if err != nil {
			f.Close()
			os.Remove(f.Name())
			err = fmt.Errorf("write %s: %w", path, err)
		}
	}()
	if err := f.Chmod(mode); err != nil {
		return "", err
	}
	if err := write(f); err != nil {
		return "", err
	}
	if err := f.Sync(); err != nil {
		return "", err
	}
	return f.Name(), f.Close()
}
