package staging

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// maxCachedFiles limits the number of files, because many small ones use up the inodes of a disk.
const maxCachedFiles = 50_000

const filesAfterEviction = maxCachedFiles / 10 * 9

// usage is how much the cache contains.
type usage struct{ bytes, files int64 }

// added counts a file that is new or has grown. If the cache is too large then, it evicts other files than keep.
func (c *Cache) added(keep string, bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.used = usage{c.used.bytes + bytes, c.used.files + 1}
	if !c.isFull() {
		return
	}
	if err := c.evict(keep); err != nil {
		c.cfg.Logger.Warn("cannot delete old files from the input cache", "error", err)
	}
}

func (c *Cache) isFull() bool { return c.used.bytes > c.cfg.MaxBytes || c.used.files > maxCachedFiles }

// evict counts the complete and partial files. If the cache is too large, it deletes the least recently used until a
// tenth is free, so that the next files need no new count. The caller holds mu.
func (c *Cache) evict(keep string) error {
	all, err := oldestFirst(c.fileDir(), c.partDir())
	if err != nil {
		return fmt.Errorf("list the input cache: %w", err)
	}
	c.stamps.retain(all)
	c.used = usage{files: int64(len(all))}
	for _, f := range all {
		c.used.bytes += f.Size()
	}
	if !c.isFull() {
		return nil
	}

	before := c.used
	slices.SortStableFunc(all, func(a, b listedFile) int { return c.stamps.lastUse(a).Compare(c.stamps.lastUse(b)) })
	for _, f := range all {
		if c.used.bytes <= c.cfg.MaxBytes/10*9 && c.used.files <= filesAfterEviction {
			break
		}
		if f.Name() == keep || strings.HasPrefix(f.Name(), unnamedPrefix) {
			continue
		}
		c.locks.ifUnused(f.Name(), func() {
			if os.Remove(f.path) == nil {
				c.used = usage{c.used.bytes - f.Size(), c.used.files - 1}
			}
		})
	}
	c.cfg.Logger.Info("deleted the least recently used files from the input cache",
		"files", before.files-c.used.files, "bytes", before.bytes-c.used.bytes)
	return nil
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
