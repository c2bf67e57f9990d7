package environment

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"consort/agent/jobfile"
	"consort/shared/siteapi"
)

// ErrChanged means that the files of an environment are not those that were installed.
var ErrChanged = errors.New("the installed packages have changed")

// restFactor times as long as a look at all files took, its result is used instead of a new look. That is seconds on a
// local disk, and minutes on a slow file server.
const restFactor = 100

// check paces the looks at one installation.
type check struct {
	sync.Mutex
	began  time.Time
	took   time.Duration
	glance string // at that time
}

func (s *Store) checkOf(dir string) *check {
	c, _ := s.checks.LoadOrStore(dir, new(check))
	return c.(*check)
}

// Check compares the names, sizes and times of an installation's files with those after the installation, if that is
// due or urgent. It finds what a careless job or the purge of a scratch disk has done. After ErrChanged, no further job
// gets this installation.
func (s *Store) Check(dir string, isUrgent bool) error {
	f, asked, c := Folder{Dir: filepath.Dir(dir)}, time.Now(), s.checkOf(dir)
	c.Lock()
	defer c.Unlock()
	in, err := f.read(filepath.Base(dir))
	switch {
	case errors.Is(err, fs.ErrNotExist), err == nil && in.State != siteapi.Installed:
		return ErrChanged
	case err != nil:
		return err
	}

	isFresh := c.began.After(asked) || !isUrgent && time.Since(c.began) < restFactor*c.took && glanceAt(dir) == c.glance
	if !isFresh {
		err = c.compare(dir, &in)
	}
	if err == nil && in.Base != "" { // the files of its wheels are its own, but it has links to folders of the base
		err = s.Check(f.dir(in.Base), isUrgent)
	}
	if !errors.Is(err, ErrChanged) {
		return err
	}
	s.Logger.Warn("installed packages have changed, and will be installed again", "folder", dir, "code", in.Code)
	in.State = Changed
	return errors.Join(ErrChanged, f.save(&in))
}

// compare returns ErrChanged unless the files have the stamp of their record.
func (c *check) compare(dir string, in *Installation) error {
	found, err := c.survey(dir, in.CachesUntil)
	if err == nil && found.stamp == in.Stamp {
		return nil
	}
	c.began = time.Time{}
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
		return err
	}
	return ErrChanged
}

// glanceAt returns the times of the folders from which a missing file would be replaced by one of the site in silence.
// Each job can afford that.
func glanceAt(dir string) (times string) {
	for _, name := range []string{".", "bin", "lib"} {
		if info, err := jobfile.Refresh(filepath.Join(Prefix(dir), name)); err == nil {
			times += info.ModTime().String()
		}
	}
	return times
}

// contents is the result of a look at all files.
type contents struct {
	bytes, files int64
	stamp        string
	newestCache  int64 // its time
}

// survey leaves the caches that are newer than a time, in Unix nanoseconds, out of the stamp. Programs write them if they
// run as root, whom no mode stops.
func (c *check) survey(dir string, cachesUntil int64) (found contents, err error) {
	began, h := time.Now(), sha256.New()
	_, _ = jobfile.Refresh(dir) // the walk reports what is missing
	c.glance = glanceAt(dir)
	err = filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		path = path[len(dir):]
		isCache := strings.Contains(path, "/__pycache__/") || strings.HasPrefix(path, "/env/var/cache/")
		if err != nil && !isCache {
			return err
		}
		if found.files++; err != nil || info.IsDir() {
			return nil
		}
		found.bytes += info.Size()
		changed := info.ModTime().UnixNano()
		if isCache {
			found.newestCache = max(found.newestCache, changed)
		}
		if !isCache || cachesUntil > 0 && changed <= cachesUntil {
			fmt.Fprintf(h, "%s\x00%d %d\x00", path, info.Size(), changed)
		}
		return nil
	})
	found.stamp, c.began, c.took = hex.EncodeToString(h.Sum(nil)), began, time.Since(began)
	return found, err
}
