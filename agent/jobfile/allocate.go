package jobfile

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// TryAllocate reserves disk space in a directory for a moment, which also shows a quota.
func TryAllocate(dir string, size int64) error {
	var disk unix.Statfs_t
	if unix.Statfs(dir, &disk) == nil && disk.Blocks > 0 && int64(disk.Bavail)*disk.Bsize < size {
		return unix.ENOSPC // without filling the disk for running jobs
	}

	f, err := os.CreateTemp(dir, ".room-")
	if err != nil {
		return err
	}
	defer f.Close()
	if err := os.Remove(f.Name()); err != nil {
		return err
	}
	err = unix.Fallocate(int(f.Fd()), 0, 0, max(1, size))
	if errors.Is(err, unix.EOPNOTSUPP) { // as on NFS 3; a small file must do
		_, err = f.Write(make([]byte, min(size, 1<<20)))
	}
	return errors.Join(err, f.Sync())
}
