package staging

import (
	"errors"
	"io/fs"
	"math"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"consort/agent/disk"
	"consort/shared/room"
)

// This file keeps the cache from taking the disk space that jobs need. Its files count as free space (CountAsFree), the
// oldest go when that space is needed (Evict), and all go after a write has failed for lack of space (Clear).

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

// spareOn returns how much more is free on a disk than the agent needs.
func spareOn(on unix.Statfs_t, minFree int64) usage {
	size, free := int64(on.Blocks)*on.Bsize, int64(on.Bavail)*on.Bsize
	spare := usage{bytes: free - disk.Reserve(minFree).On(room.Disk{Size: size}), files: math.MaxInt32}
	if on.Files > 0 { // Btrfs has no fixed number
		spare.files = int64(min(on.Ffree, math.MaxInt32)) - int64(min(minFreeFiles, on.Files/10))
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

// Disk returns the disk that the cache is on.
func (c *Cache) Disk() *disk.Disk { return c.disk }

// DiskOf returns the disk of a directory, which may be that of the cache.
func (c *Cache) DiskOf(dir string) *disk.Disk {
	if c.SharesDisk(dir) {
		return c.disk
	}
	return disk.New(func() (room.Disk, error) { return room.Measure(dir) }, c.cfg.MinFree, nil)
}

// measure survives a purge of the cache's directory.
func (c *Cache) measure() (room.Disk, error) {
	now, err := room.Measure(c.cfg.Dir)
	if errors.Is(err, fs.ErrNotExist) && c.createDirs() == nil {
		return room.Measure(c.cfg.Dir)
	}
	return now, err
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

// OnDisk implements disk.Cache.
func (c *Cache) OnDisk() int64 {
	if c.cfg.KeepsAll {
		return 0
	}
	return c.used.Load().onDisk
}

// Evict deletes the least recently used files, of so many bytes. Files that a job is about to copy stay; see Claim.
func (c *Cache) Evict(bytes int64) (hasDeleted bool) {
	return c.shrink(usage{bytes: bytes, files: -maxCachedFiles})
}

// KeepMinFree evicts files until the disk has the bytes and inodes free that the agent needs.
func (c *Cache) KeepMinFree() {
	if c.used.Load().files == 0 {
		return
	}
	if spare := c.spare(); spare.bytes < 0 || spare.files < 0 {
		c.shrink(usage{bytes: -spare.bytes, files: -spare.files})
	}
}

func (c *Cache) shrink(by usage) (hasDeleted bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	limit := func(used usage) usage { return usage{used.bytes - by.bytes, used.files - by.files} }
	return c.evict(limit, c.claims.isAwaited)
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
func (c *Cache) RoomForResults() int64 { return min(c.RoomForFolder(0).left.bytes, c.disk.Spare()) / 2 }

// Room is how much of one folder may enter the cache. A larger folder would evict its own files, so its remaining files
// bypass the cache. The methods can be called concurrently.
type Room struct {
	mu      sync.Mutex
	left    usage // for new files
	inCache usage // for all files, by the cache's own limits
}

// RoomForFolder returns the room for a folder whose job needs so many files on the cache's disk.
func (c *Cache) RoomForFolder(jobFiles int64) *Room {
	spare := usage{bytes: c.disk.Available(), files: c.spare().files}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isShort() {
		return &Room{}
	}
	return &Room{
		left:    usage{bytes: min(spare.bytes, c.cfg.MaxBytes), files: spare.files - jobFiles},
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
