package agent

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"consort/agent/attempt"
	"consort/agent/staging"
	"consort/shared/room"
)

// defaultMinFree is the free disk space in bytes below which the agent accepts no jobs. A disk with a tenth of its
// space free is never full, so that small disks can be used.
const defaultMinFree = 5 << 30

// isDiskFull reports whether a folder of the agent has too little space for new jobs, or too few inodes. A quota shows
// only when an attempt reaches it.
func (a *Agent) isDiskFull() bool {
	if staging.IsNearlyFull(a.stateSpace(), a.cfg.MinFree) || staging.IsNearlyFull(a.workSpace(), a.cfg.MinFree) {
		return true
	}
	return slices.ContainsFunc(a.allAttempts(), (*attempt.Attempt).WaitsForDisk)
}

// stateSpace is like workSpace, for the state directory.
func (a *Agent) stateSpace() unix.Statfs_t {
	disk := spaceOf(a.cfg.State)
	a.rt.Cache.CountAsFree(a.cfg.State, &disk)
	return disk
}

// recountGap is the time after which the agent notices what somebody else has deleted from the cache.
const recountGap = time.Hour

// watchCache shrinks the cache when its disk fills up, for example because a code writes more than it has asked for.
// It restores the journal's ballast when there is room again.
func (a *Agent) watchCache(ctx context.Context) {
	for counted := time.Now(); ; {
		if time.Since(counted) > recountGap {
			a.rt.Cache.Recount()
			counted = time.Now()
		}
		a.rt.Cache.KeepMinFree()
		a.rt.Ballast.Restore(func() bool { return !staging.IsNearlyFull(spaceOf(a.cfg.State), a.cfg.MinFree) })
		if a.rest.Sleep(ctx, workCheckGap, longRestingGap) != nil {
			return
		}
	}
}

// spaceOf returns the size and the free space of a folder's file system. They are zero after an error.
func spaceOf(dir string) (disk unix.Statfs_t) {
	_ = unix.Statfs(dir, &disk)
	return disk
}

// freeSpace returns how many bytes this account can write to a file system.
func freeSpace(disk unix.Statfs_t) int64 { return int64(disk.Bavail) * disk.Bsize }

func inBytes(disk unix.Statfs_t) room.Disk {
	return room.Disk{Free: freeSpace(disk), Size: int64(disk.Blocks) * disk.Bsize}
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
