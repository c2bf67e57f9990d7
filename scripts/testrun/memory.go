package main

import "golang.org/x/sys/unix"

const (
	sharedMemory = "/dev/shm"
	// memoryRoom is the free space that the tests need there. A container often has only 64 MB.
	memoryRoom = 6 << 30
)

// makeMemoryDir creates a temporary folder in memory, for testenv.MainInMemory. It returns "" if the machine has no
// place for one that is large enough and may contain programs.
func makeMemoryDir() string {
	var fs unix.Statfs_t
	if unix.Statfs(sharedMemory, &fs) != nil || fs.Flags&unix.ST_NOEXEC != 0 || fs.Bavail*uint64(fs.Bsize) < memoryRoom {
		return ""
	}
	dir, err := makeTempDir(sharedMemory)
	if err != nil {
		return ""
	}
	return dir
}
