package agent

import (
	"math/bits"
	"slices"

	"golang.org/x/sys/unix"

	"consort/agent/attempt"
)

// defaultMinFree is the free disk space in bytes below which the agent accepts no jobs. A disk with a tenth of its
// space free is never full, so that small disks can be used.
const defaultMinFree = 5 << 30

// minFreeFiles is the number of free inodes below which the agent accepts no jobs.
const minFreeFiles = 10_000

// isDiskFull reports whether a folder of the agent has too little space for new jobs, or too few inodes. A quota shows
// only when an attempt reaches it.
func (a *Agent) isDiskFull() bool {
	if a.isNearlyFull(spaceOf(a.cfg.State)) {
		a.shrinkCacheOn(a.cfg.State)
		return true
	}
	if a.isNearlyFull(a.workSpace()) {
		a.shrinkCacheOn(a.rt.Dir)
		return true
	}
	return slices.ContainsFunc(a.allAttempts(), (*attempt.Attempt).WaitsForDisk)
}

func (a *Agent) isNearlyFull(disk unix.Statfs_t) bool {
	lacksInodes := disk.Files > 0 && isFull(int64(disk.Ffree), int64(disk.Files), minFreeFiles)
	return lacksInodes || isFull(freeSpace(disk), int64(disk.Blocks)*disk.Bsize, a.cfg.MinFree)
}

// shrinkCacheOn deletes the small files of the cache if they are on the disk of a folder. Otherwise no job would come
// that evicts them. It does not wait, because a file server can hang.
func (a *Agent) shrinkCacheOn(dir string) {
	if !a.shrinking.TryLock() {
		return
	}
	go func() {
		defer a.shrinking.Unlock()
		if a.rt.Cache.SharesDisk(dir) {
			a.rt.Cache.GiveWay()
		}
	}()
}

// isFull reports whether a disk has less than minFree and less than a tenth of its bytes or inodes free.
func isFull(free, total, minFree int64) bool { return free < minFree && free < total/10 }

// spaceOf returns the size and the free space of a folder's file system. They are zero after an error.
func spaceOf(dir string) (disk unix.Statfs_t) {
	_ = unix.Statfs(dir, &disk)
	return disk
}

// freeSpace returns how many bytes this account can write to a file system.
func freeSpace(disk unix.Statfs_t) int64 { return int64(disk.Bavail) * disk.Bsize }

// roundDown sets all but the four highest bits of n to 0. Free space always changes. The coordinators compute which jobs
// fit again only if the rounded value has changed.
func roundDown(n int64) int64 {
	shift := max(0, bits.Len64(uint64(n))-4)
	return n >> shift << shift
}

// networkFileSystems has the names of file systems that several machines mount, by their type in statfs(2).
var networkFileSystems = map[uint32]string{
	unix.NFS_SUPER_MAGIC: "NFS", unix.CEPH_SUPER_MAGIC: "CephFS", unix.AFS_SUPER_MAGIC: "AFS",
	unix.SMB_SUPER_MAGIC: "SMB", unix.SMB2_SUPER_MAGIC: "SMB", unix.CIFS_SUPER_MAGIC: "SMB",
	0x0bd00bd0: "Lustre", 0x47504653: "GPFS", 0x19830326: "BeeGFS", 0xaad7aaea: "PanFS",
}

// NetworkFileSystem returns the name of the network file system that contains path. It is empty for a disk of this
// machine, and for types that are not known.
func NetworkFileSystem(path string) string {
	var disk unix.Statfs_t
	if unix.Statfs(path, &disk) != nil {
		return ""
	}
	return networkFileSystems[uint32(disk.Type)]
}

// isShared reports whether compute nodes probably see a file: it is on a network file system, or on that of the work
// folder, which they mount.
func isShared(path, work string) bool {
	var file, folder unix.Stat_t
	if unix.Stat(path, &file) != nil {
		return false
	}
	return NetworkFileSystem(path) != "" || unix.Stat(work, &folder) == nil && file.Dev == folder.Dev
}
