// Package filelock keeps two processes from writing the same files.
package filelock

import (
	"errors"
	"os"
)

// ErrLocked is returned if another process has the lock.
var ErrLocked = errors.New("locked by another process")

// Open opens a file or folder with flags of os.OpenFile, and locks it until it is closed. It fails with ErrLocked, and
// on a disk without locks. A new file is private.
func Open(name string, flags int) (*os.File, error) {
	f, err := os.OpenFile(name, flags, 0o600)
	if err != nil {
		return nil, err
	}
	if err := lock(f); err != nil {
		f.Close()
		return nil, &os.PathError{Op: "lock", Path: name, Err: err}
	}
	return f, nil
}

// Try locks a file until it is closed, and reports false if another process has locked it. On a disk without locks,
// such as some network disks of macOS, it always succeeds.
func Try(f *os.File) bool { return !errors.Is(lock(f), ErrLocked) }
