//go:build unix

package userapi

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// lock keeps other processes from writing the same file; it ends with the file's closing. A disk without locks,
// such as some network disks of macOS, is no error: two downloads write the same bytes.
func lock(f *os.File) error {
	if errors.Is(unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB), unix.EWOULDBLOCK) {
		return ErrLocked
	}
	return nil
}
