package streams

import (
	"io/fs"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

func nameOf(f *os.File) string {
	var path [unix.PathMax]byte
	_, _, errno := syscall.Syscall(syscall.SYS_FCNTL, f.Fd(), syscall.F_GETPATH, uintptr(unsafe.Pointer(&path[0])))
	if errno != 0 {
		return ""
	}
	return unix.ByteSliceToString(path[:])
}

// The size of a pipe is the number of bytes that wait in it.
func waitsOnPipe(_ *os.File, info fs.FileInfo) Waiting {
	if info.Size() == 0 {
		return Nothing
	}
	return Unknown
}
