package staging

import (
	"os"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"consort/shared/siteapi"
)

// RoomForResults returns how many bytes of outputs one attempt may give to Keep. Most results are never used as inputs.
// So they must neither replace all of the cache nor fill the disk.
func (c *Cache) RoomForResults() int64 { return min(c.cfg.MaxBytes, c.spareBytes()) / 2 }

// spareBytes returns the free space that the agent does not need.
func (c *Cache) spareBytes() int64 {
	var disk unix.Statfs_t
	if unix.Statfs(c.cfg.Dir, &disk) != nil {
		return 0
	}
	needed := min(c.cfg.MinFree, int64(disk.Blocks)*disk.Bsize/10) // a tenth of a small disk is enough for the agent
	return int64(disk.Bavail)*disk.Bsize - 2*needed
}

// Room is how much of one folder may enter the cache. A larger folder would evict its own files, so its remaining files
// bypass the cache. The methods can be called concurrently.
type Room struct {
	mu      sync.Mutex
	inCache usage
	onDisk  int64
}

// RoomForFolder returns the room for a folder. Half of the spare disk is left for the job's copy.
func (c *Cache) RoomForFolder() *Room {
	return &Room{inCache: usage{bytes: c.cfg.MaxBytes, files: filesAfterEviction}, onDisk: c.spareBytes() / 2}
}

// Count counts a file that is in the cache already.
func (r *Room) Count(size int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.inCache = usage{r.inCache.bytes - size, r.inCache.files - 1}
}

// Take reports whether a new file fits, and then counts it.
func (r *Room) Take(size int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.inCache.files <= 0 || size > min(r.inCache.bytes, r.onDisk) {
		return false
	}
	r.inCache = usage{r.inCache.bytes - size, r.inCache.files - 1}
	r.onDisk -= size
	return true
}

// Close lets no further file enter the cache.
func (r *Room) Close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.inCache = usage{}
}

// SharesDisk reports whether the cache is on the same file system as a directory.
func (c *Cache) SharesDisk(dir string) bool {
	var own, other unix.Stat_t
	return unix.Stat(c.cfg.Dir, &own) == nil && unix.Stat(dir, &other) == nil && own.Dev == other.Dev
}

// GiveWay is for a full disk or quota. It deletes the given contents, and all small files, which can use up a quota on
// the number of files.
func (c *Cache) GiveWay(contents ...string) {
	isGiven := map[string]bool{}
	for _, sha := range contents {
		isGiven[sha] = true
	}

	all, _ := oldestFirst(c.fileDir(), c.partDir()) // the caller reports the full disk
	for _, f := range all {
		isSmall := f.Size() <= siteapi.SmallContent && !strings.HasPrefix(f.Name(), unnamedPrefix)
		if isSmall || isGiven[f.Name()] {
			c.locks.ifUnused(f.Name(), func() { os.Remove(f.path) })
		}
	}
}
