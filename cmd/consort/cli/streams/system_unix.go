//go:build linux || darwin

package streams

import (
	"os"

	"golang.org/x/sys/unix"
)

func isAppending(f *os.File) bool {
	flags, err := unix.FcntlInt(f.Fd(), unix.F_GETFL, 0)
	return err != nil || flags&unix.O_APPEND != 0
}
