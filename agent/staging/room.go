package staging

import (
	"errors"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"consort/shared/siteapi"
)

// shortageTime is how long no small file of a folder enters the cache after a disk or a quota was full.
const shortageTime = 24 * time.Hour

// shortageFile has the time of the last GiveWay, which a restart must not forget.
func (c *Cache) shortageFile() string { return filepath.Join(c.cfg.Dir, "disk-was-full") }

// RoomForResults returns how many bytes of outputs one attempt may give to Keep. Most results are never used as inputs.
// So they must neither replace all of the cache nor fill the disk.
func (c *Cache) RoomForResults() int64 { return min(c.cfg.MaxBytes, c.spare().bytes) / 2 }

// spare returns the free space that the agent does not need, and the free inodes.
func (c *Cache) spare() usage {
	var disk unix.Statfs_t
	err := unix.Statfs(c.partDir(), &disk)
	if errors.Is(err, fs.ErrNotExist) && c.createDirs() == nil {
		err = unix.Statfs(c.partDir(), &disk)
	}
	if err != nil {
		return usage{}
	}

	needed := min(c.cfg.MinFree, int64(disk.Blocks)*disk.Bsize/10) // a tenth of a small disk is enough for the agent
	spare := usage{bytes: int64(disk.Bavail)*disk.Bsize - 2*needed, files: math.MaxInt32}
	if disk.Files > 0 { // Btrfs has no fixed number
		spare.files = int64(min(disk.Ffree, math.MaxInt32))
	}
	return spare
}

// Room is how much of one folder may enter the cache. A larger folder would evict its own files, so its remaining files
// bypass the cache. The methods can be called concurrently.
type Room struct {
	mu         sync.Mutex
	inCache    usage
	onDisk     int64 // bytes
	smallFiles int64
}

// RoomForFolder returns the room for a folder. jobBytes is what its job needs on the cache's disk. Half of the remaining
// space and nine tenths of the free inodes are left for other jobs.
func (c *Cache) RoomForFolder(jobBytes int64) *Room {
	spare := c.spare()
	room := &Room{inCache: usage{bytes: c.cfg.MaxBytes, files: filesAfterEviction}, onDisk: (spare.bytes - jobBytes) / 2}

	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.shortage) > shortageTime {
		room.smallFiles = spare.files / 10
	}
	return room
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
	if size <= siteapi.SmallContent {
		if r.smallFiles <= 0 {
			return false
		}
		r.smallFiles--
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
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(contents) == 0 && time.Since(c.shortage) < time.Minute {
		return
	}
	if time.Since(c.shortage) > shortageTime {
		c.cfg.Logger.Warn("a disk or quota is full; small files will not be cached for the next day")
	}
	c.shortage = time.Now()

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
	_ = os.WriteFile(c.shortageFile(), nil, 0o600) // the disk may still be full
}
