// Package filelock keeps two processes from writing the same files.
package filelock

import (
	"errors"
	"os"
)

// ErrLocked is returned if another process has the lock.
var ErrLocked = errors.New("locked by another process")

// Open opens a file or folder with flags of os.OpenFile, and locks it until Close. It fails with ErrLocked, and on a
// disk without locks. A new file is private.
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

// Close unlocks and closes a file. Closing alone would leave the lock with a child process that another goroutine is
// just starting, because the child has a copy of each descriptor until it executes its program.
func Close(f *os.File) error {
	unlock(f)
	return f.Close()
}

// Try locks a file until Close, and reports false if another process has locked it. On a disk without locks,
// such as some network disks of macOS, it always succeeds.
func Try(f *os.File) bool { return !errors.Is(lock(f), ErrLocked) }
