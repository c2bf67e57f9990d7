package jobfile

import (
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
	_ = unix.Statx(unix.AT_FDCWD, path, askServer, unix.STATX_BASIC_STATS, new(unix.Statx_t)) // Lstat has the error
	return os.Lstat(path)
}

// refreshIn is Refresh for a name in an open folder. An empty name means the open file itself.
func refreshIn(f *os.File, name string) {
	if conn, err := f.SyscallConn(); err == nil {
		_ = conn.Control(func(fd uintptr) { // the next use of the file has the error
			_ = unix.Statx(int(fd), name, askServer|unix.AT_EMPTY_PATH, unix.STATX_BASIC_STATS, new(unix.Statx_t))
		})
	}
}

// turns limits how many files are being opened. While a file server hangs, each such call takes a thread, and a Go
// program ends when it gets no further one.
var turns = make(chan struct{}, 32)

func takeTurn() (end func()) {
	turns <- struct{}{}
	return func() { <-turns }
}
