package staging

import (
	"errors"
	"io/fs"
	"math"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// This file keeps the cache from taking the disk space that jobs need. Its files count as free space (CountAsFree), the
// oldest go when that space is needed (MakeRoom), and all go after a write has failed for lack of space (Clear).

// minFreeFiles is the number of inodes that the agent needs free on a disk.
const minFreeFiles = 10_000

// shortageTime is how long the cache keeps nothing after a quota error. The free space does not show a quota, so a
// job that is repeated would otherwise reach it again.
const shortageTime = time.Hour

// IsNearlyFull reports whether a disk has too little room for new jobs.
func IsNearlyFull(disk unix.Statfs_t, minFree int64) bool {
	spare := spareOn(disk, minFree)
	return spare.bytes < 0 || spare.files < 0
}

// spareOn returns how much more is free on a disk than the agent needs. A tenth of a small disk is enough for the agent.
func spareOn(disk unix.Statfs_t, minFree int64) usage {
	size, free := int64(disk.Blocks)*disk.Bsize, int64(disk.Bavail)*disk.Bsize
	spare := usage{bytes: free - min(minFree, size/10), files: math.MaxInt32}
	if disk.Files > 0 { // Btrfs has no fixed number
		spare.files = int64(min(disk.Ffree, math.MaxInt32)) - int64(min(minFreeFiles, disk.Files/10))
	}
	return spare
}

// spare is spareOn for the cache's disk. It is zero after an error.
func (c *Cache) spare() usage {
	var disk unix.Statfs_t
	err := unix.Statfs(c.partDir(), &disk)
	if errors.Is(err, fs.ErrNotExist) && c.createDirs() == nil {
		err = unix.Statfs(c.partDir(), &disk)
	}
	if err != nil {
		return usage{}
	}
	return spareOn(disk, c.cfg.MinFree)
}

// LacksRoom reports whether a directory's disk has less than so many bytes free, beside what the agent needs.
func (c *Cache) LacksRoom(dir string, bytes int64) bool {
	var disk unix.Statfs_t
	return unix.Statfs(dir, &disk) == nil && disk.Blocks > 0 && spareOn(disk, c.cfg.MinFree).bytes < bytes
}

// SharesDisk reports whether the cache is on the same file system as a directory. It asks only the directory's file
// system, because the cache's file server can hang.
func (c *Cache) SharesDisk(dir string) bool {
	var other unix.Stat_t
	return unix.Stat(dir, &other) == nil && other.Dev == c.device.Load()
}

// CountAsFree adds the cached files to the free space of a directory's disk, if they are on that disk.
func (c *Cache) CountAsFree(dir string, disk *unix.Statfs_t) {
	if disk.Bsize == 0 || !c.SharesDisk(dir) {
		return
	}
	used := c.used.Load()
	// The count is too high after a purge of the disk.
	disk.Bavail += min(uint64(used.onDisk/disk.Bsize), disk.Blocks-disk.Bfree)
	disk.Ffree += min(uint64(used.files), disk.Files-disk.Ffree)
}

// MakeRoom deletes the least recently used files until the disk has so many bytes free, beside what the agent needs.
// Files that are in use stay; see Claim.
func (c *Cache) MakeRoom(bytes int64) { c.makeRoom(bytes, c.claims.isInUse) }

// KeepMinFree is MakeRoom for what the agent needs. For that, files that jobs share go too.
func (c *Cache) KeepMinFree() { c.makeRoom(0, c.claims.isAwaited) }

func (c *Cache) makeRoom(bytes int64, stays func(name string) bool) {
	if c.used.Load().files == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()

	spare := c.spare()
	if spare.bytes >= bytes && spare.files >= 0 {
		return
	}
	limit := func(used usage) usage { return usage{used.bytes + spare.bytes - bytes, used.files + spare.files} }
	c.evict(limit, stays)
}

// Clear deletes all files that no job is about to copy, and reports whether there were any. It is for a write that has
// failed for lack of space, when nobody knows how much is needed.
func (c *Cache) Clear(isQuota bool) (hasDeleted bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if isQuota && !c.isShort() {
		c.cfg.Logger.Warn("a quota was full, so the agent empties its input cache, and keeps it empty for an hour")
	}
	if isQuota {
		c.shortage = time.Now()
	}
	return c.deleteAll()
}

// ClearIfShort deletes the files that have arrived since a recent quota error.
func (c *Cache) ClearIfShort() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isShort() {
		c.deleteAll()
	}
}

func (c *Cache) deleteAll() (hasDeleted bool) {
	return c.evict(func(usage) usage { return usage{} }, c.claims.isAwaited)
}

// isShort reports whether there was a quota error recently. The caller holds mu.
func (c *Cache) isShort() bool { return time.Since(c.shortage) < shortageTime }

// IsTight reports whether the disk is close to the free space that the cache leaves to the agent.
func (c *Cache) IsTight() bool {
	var disk unix.Statfs_t
	if unix.Statfs(c.partDir(), &disk) != nil {
		return false
	}
	disk.Bavail /= 2
	disk.Ffree /= 2
	return IsNearlyFull(disk, c.cfg.MinFree)
}

// IsOwnError reports whether an error is about one of the cache's files.
func (c *Cache) IsOwnError(err error) bool {
	failed, ok := errors.AsType[*fs.PathError](err)
	return ok && strings.HasPrefix(failed.Path, c.cfg.Dir)
}

// RoomForResults returns how many bytes of outputs one attempt may give to Keep. Most results are never used as inputs.
// So they must neither replace all of the cache nor fill the disk.
func (c *Cache) RoomForResults() int64 { return c.RoomForFolder(0, 0).left.bytes / 2 }

// Room is how much of one folder may enter the cache. A larger folder would evict its own files, so its remaining files
// bypass the cache. The methods can be called concurrently.
type Room struct {
	mu      sync.Mutex
	left    usage // for new files
	inCache usage // for all files, by the cache's own limits
}

// RoomForFolder returns the room for a folder whose job needs so many bytes and files on the cache's disk.
func (c *Cache) RoomForFolder(jobBytes, jobFiles int64) *Room {
	spare := c.spare()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isShort() {
		return &Room{}
	}
	return &Room{
		left:    usage{bytes: min(spare.bytes-jobBytes, c.cfg.MaxBytes), files: spare.files - jobFiles},
		inCache: usage{bytes: c.cfg.MaxBytes, files: filesAfterEviction},
	}
}

// Count counts a file that is in the cache already.
func (r *Room) Count(size int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.inCache = r.inCache.without(size)
}

// Take reports whether a new file fits, and then counts it.
func (r *Room) Take(size int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	file := usage{bytes: size, files: 1}
	if file.exceeds(r.left) || file.exceeds(r.inCache) {
		return false
	}
	r.left = r.left.without(size)
	r.inCache = r.inCache.without(size)
	return true
}

// Close lets no further file enter the cache.
func (r *Room) Close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.left = usage{}
}
