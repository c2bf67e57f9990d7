//go:build unix

package room

import (
	"fmt"
	"syscall"
)

// Measure returns what this account can still write to the file system at a path, and the size of that file system.
func Measure(path string) (Disk, error) {
	var st syscall.Statfs_t
	if err := syscall.Statfs(path, &st); err != nil {
		return Disk{}, fmt.Errorf("read the free disk space: %w", err)
	}
	return Disk{Free: int64(st.Bavail) * int64(st.Bsize), Size: int64(st.Blocks) * int64(st.Bsize)}, nil
}
