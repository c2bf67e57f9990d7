package jobfile

import (
	"errors"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// A client of a network file system remembers sizes, times and missing names, by default for up to a minute. So what a
// compute node has written shows here only after a question to the file server.

const askServer = unix.AT_STATX_FORCE_SYNC | unix.AT_SYMLINK_NOFOLLOW

// Refresh makes this machine forget what is out of date about a file, or about the names in a folder. It costs one
// request to the file server.
func Refresh(path string) (fs.FileInfo, error) {
	defer takeTurn()()
	err := refreshAt(unix.AT_FDCWD, path)                           // Lstat has the other errors
	if errors.Is(err, unix.EIO) || errors.Is(err, unix.ETIMEDOUT) { // on a soft mount, Lstat would answer from the cache
		return nil, &fs.PathError{Op: "stat", Path: path, Err: err}
	}
	if errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EPERM) { // without statx, opening refreshes a folder
		if f, err := os.OpenFile(path, unix.O_DIRECTORY|unix.O_NOFOLLOW, 0); err == nil {
			f.Close()
		}
	}
	return os.Lstat(path)
}

// IsMissingCached reports whether a file was missing when its folder was last refreshed.
func IsMissingCached(path string) bool {
	defer takeTurn()()
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// refreshIn is Refresh for a name in an open folder. An empty name means the open file itself.
func refreshIn(f *os.File, name string) {
	if conn, err := f.SyscallConn(); err == nil {
		_ = conn.Control(func(fd uintptr) { _ = refreshAt(int(fd), name) }) // the next use of the file has the error
	}
}

// refreshAt is refreshIn for a descriptor.
func refreshAt(fd int, name string) error {
	return unix.Statx(fd, name, askServer|unix.AT_EMPTY_PATH, unix.STATX_BASIC_STATS, new(unix.Statx_t))
}

// freshness says whether a call must see what other machines have changed.
type freshness bool

const (
	fresh  freshness = true
	cached freshness = false
)

// turns limits how many files are being opened. While a file server hangs, each such call takes a thread, and a Go
// program ends when it gets no further one.
var turns = make(chan struct{}, 32)

func takeTurn() (end func()) {
	turns <- struct{}{}
	return func() { <-turns }
}
