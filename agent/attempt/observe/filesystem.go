package observe

import (
	"io"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"consort/agent/jobfile"
)

// fileSystem is a type in statfs(2). It is zero if the type is not known.
type fileSystem uint32

const zfsMagic = 0x2fc12fc1

// isLocal reports whether reads from the page cache change access times too.
func (fs fileSystem) isLocal() bool {
	switch fs {
	case unix.EXT4_SUPER_MAGIC, unix.TMPFS_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.F2FS_SUPER_MAGIC,
		unix.BCACHEFS_SUPER_MAGIC, unix.OVERLAYFS_SUPER_MAGIC, zfsMagic:
		return true
	}
	return false
}

// takesSpares reports whether addSpareBlock works.
func (fs fileSystem) takesSpares() bool { return fs == unix.EXT4_SUPER_MAGIC || fs == unix.TMPFS_MAGIC }

// provesUnread reports whether the probes speak for all files. Others, such as Lustre, can answer from a cache that
// each file has of its own.
func (fs fileSystem) provesUnread() bool { return fs.isLocal() || fs == unix.NFS_SUPER_MAGIC }

// fileSystem returns the type that the root has on the agent's machine.
func (t *tree) fileSystem() fileSystem {
	var system unix.Statfs_t
	dir, err := t.enter(".")
	if err != nil || unix.Fstatfs(dir, &system) != nil {
		return 0
	}
	return fileSystem(system.Type)
}

// reportedFileSystem reads the type that the wrapper has written to a file.
func (t *tree) reportedFileSystem(path string) fileSystem {
	f, _, err := jobfile.OpenIn(t.root, path)
	if err != nil {
		return 0
	}
	defer f.Close()
	text, _ := io.ReadAll(io.LimitReader(f, 32)) // a part is no known type
	number, _ := strconv.ParseUint(strings.TrimSpace(string(text)), 16, 64)
	return fileSystem(number)
}
