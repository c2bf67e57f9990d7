package atomicfile

import (
	"fmt"
	"io"
	"os"
	"path/filepath"

	"consort/shared/fileaccess"
)

// Replace is WriteWith for a file of the user. No further account can read it afterwards, and only the user can while it
// is written. A new file gets the access that is usual in its directory. write receives an *os.File.
func Replace(path string, write func(io.Writer) error) error {
	f, err := os.CreateTemp(filepath.Dir(path), ".consort-")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	defer f.Close()

	if err := write(f); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	if err := f.Close(); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	if err := giveAccess(path, f.Name()); err != nil {
		return err
	}
	return os.Rename(f.Name(), path)
}

// ReplaceWith is Replace for content in memory.
func ReplaceWith(path string, data []byte) error { return Replace(path, writing(data)) }

// giveAccess leaves the temporary file private if it replaces a link, whose target can be in a private directory.
func giveAccess(path, temp string) error {
	if _, err := os.Lstat(path); os.IsNotExist(err) { // an empty file shows what the umask and the default ACL allow
		path = temp + ".new"
		if err := os.WriteFile(path, nil, 0o666); err != nil {
			return err
		}
		defer os.Remove(path)
	}

	info, err := os.Lstat(path)
	if err == nil && info.Mode().IsRegular() {
		fileaccess.Copy(path, info, temp)
	}
	return err
}
