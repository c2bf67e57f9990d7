package jobfile

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// Most paths have no link at all. The kernel can check that while it opens them, in one call instead of ten. After an
// error, as before Linux 5.6, the callers use an os.Root.

// openDirectly opens path, which is below folder, if no part of it is a link.
func openDirectly(folder, path string, flags int, mode fs.FileMode) (fd int, err error) {
	if rest, ok := strings.CutPrefix(path, folder+"/"); !ok || !filepath.IsLocal(rest) {
		return -1, unix.EINVAL
	}
	return unix.Openat2(unix.AT_FDCWD, path, &unix.OpenHow{
		Flags: uint64(flags | unix.O_CLOEXEC), Mode: uint64(mode.Perm()), Resolve: unix.RESOLVE_NO_SYMLINKS,
	})
}

// writeDirectly is Write for a path without links. It reports whether it has succeeded.
func writeDirectly(folder, path string, data []byte, mode fs.FileMode) bool {
	dir, err := openDirectly(folder, filepath.Dir(path), unix.O_PATH|unix.O_DIRECTORY, 0)
	if err != nil {
		return false
	}
	defer unix.Close(dir)

	name := filepath.Base(path)
	fd, err := unix.Openat(dir, name+tempSuffix, newFile|unix.O_CLOEXEC, uint32(mode.Perm()))
	if err != nil {
		return false
	}
	n, _ := unix.Write(fd, data) // after an error, n differs
	return unix.Close(fd) == nil && n == len(data) && unix.Renameat(dir, name+tempSuffix, dir, name) == nil
}

// newFile are the flags for a file that must not exist, not even as a link.
const newFile = os.O_WRONLY | os.O_CREATE | os.O_EXCL

// tempSuffix is added to the name of a file while Write writes it.
const tempSuffix = ".new"
