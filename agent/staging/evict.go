package staging

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// maxCachedFiles limits the number of files, because many small ones use up the inodes of a disk.
const maxCachedFiles = 50_000

const filesAfterEviction = maxCachedFiles / 10 * 9

// usage is how much the cache contains.
type usage struct{ bytes, files int64 }

func (u usage) exceeds(limit usage) bool { return u.bytes > limit.bytes || u.files > limit.files }

// without returns the usage with one file less.
func (u usage) without(size int64) usage { return usage{u.bytes - size, u.files - 1} }

// content is the usage of the cache, with the space that its files take on the disk.
type content struct {
	usage
	onDisk int64
}

// add counts a file, or with the sign -1 stops counting it.
func (c *content) add(size, sign int64) {
	const block = 4 << 10
	c.bytes += sign * size
	c.files += sign
	c.onDisk += sign * ((size + block - 1) / block * block)
}

// added counts a file that is new or has grown. If the cache is too large then, it evicts other files than this one.
func (c *Cache) added(name string, bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	used := *c.used.Load()
	used.add(bytes, 1)
	c.used.Store(&used)

	if used.exceeds(c.configuredLimit(used.usage)) {
		c.evict(c.configuredLimit, func(other string) bool { return other == name })
	}
}

// Recount corrects the size of the cache, from which a purge of the disk may have removed files.
func (c *Cache) Recount() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.evict(c.configuredLimit, c.claims.isAwaited)
}

func (c *Cache) configuredLimit(usage) usage { return usage{c.cfg.MaxBytes, maxCachedFiles} }

// evict counts the complete and partial files. If they exceed their limit, it deletes the least recently used until a
// tenth of the limit is free, so that the next files need no new count. Files that are being transferred stay, and so
// do those for which stays is true. It reports whether it has deleted a file. The caller holds mu.
func (c *Cache) evict(limitFor func(used usage) usage, stays func(name string) bool) (hasDeleted bool) {
	all, err := c.list()
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // a purge of the scratch disk has removed the directory
		c.cfg.Logger.Warn("cannot delete old files from the input cache", "error", err)
		return false
	}
	c.stamps.retain(all)
	before := sumOf(all)
	used := before
	defer c.used.Store(&used)
	limit := limitFor(used.usage)
	if c.cfg.KeepsAll || !used.exceeds(limit) {
		return false
	}

	goal := usage{limit.bytes / 10 * 9, limit.files - limit.files/10}
	slices.SortStableFunc(all, func(a, b listedFile) int { return c.stamps.lastUse(a).Compare(c.stamps.lastUse(b)) })
	for _, f := range all {
		if !used.exceeds(goal) {
			break
		}
		if strings.HasPrefix(f.Name(), unnamedPrefix) || stays(f.Name()) {
			continue
		}
		c.locks.ifUnused(f.Name(), func() {
			if os.Remove(f.path) == nil {
				used.add(f.Size(), -1)
			}
		})
	}
	if used != before {
		c.cfg.Logger.Info("deleted the least recently used files from the input cache",
			"files", before.files-used.files, "bytes", before.bytes-used.bytes)
	}
	return used != before
}

// list returns the complete and partial files, and notes their file system, which can be mounted anew.
func (c *Cache) list() ([]listedFile, error) {
	var dir unix.Stat_t
	if err := unix.Stat(c.cfg.Dir, &dir); err != nil {
		return nil, err
	}
	c.device.Store(dir.Dev)
	return oldestFirst(c.fileDir(), c.partDir())
}

// CachedOnDisk returns the bytes and files of the cache in cacheDir, if that is on the file system of dir. An agent may
// be using the cache.
func CachedOnDisk(cacheDir, dir string) (bytes, files int64) {
	c := Cache{cfg: CacheConfig{Dir: cacheDir}}
	all, _ := c.list() // then the cache counts as empty
	if !c.SharesDisk(dir) {
		return 0, 0
	}
	sum := sumOf(all)
	return sum.onDisk, sum.files
}

func sumOf(files []listedFile) (sum content) {
	for _, f := range files {
		sum.add(f.Size(), 1)
	}
	return sum
}

type listedFile struct {
	fs.FileInfo
	path string
}

// oldestFirst lists the files in some folders by the time of their last change.
func oldestFirst(dirs ...string) ([]listedFile, error) {
	var all []listedFile
	for _, dir := range dirs {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			if info, err := e.Info(); err == nil { // otherwise it was just deleted
				all = append(all, listedFile{info, filepath.Join(dir, e.Name())})
			}
		}
	}
	slices.SortFunc(all, func(a, b listedFile) int {
		return cmp.Or(a.ModTime().Compare(b.ModTime()), cmp.Compare(a.path, b.path))
	})
	return all, nil
}
