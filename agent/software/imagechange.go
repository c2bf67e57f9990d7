package software

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"consort/agent/policy"
)

// Image is the image of a job's container on the disks of the site. It is zero without one.
type Image struct {
	Container string `json:"container"`
	Path      string `json:"path"`
	Digest    string `json:"digest"`
}

// Image returns what CheckUnchanged needs, to be stored until the job has ended.
func (s Setup) Image() Image {
	if c := s.container; c.Container == policy.Apptainer || c.Container == policy.Charliecloud {
		return Image{Container: c.Container, Path: c.From, Digest: c.Image}
	}
	return Image{}
}

// CheckUnchanged returns an error if an image that is a folder may differ from its digest. The compute node checks only
// the top of the folder, because a look at all files takes seconds.
func (i Image) CheckUnchanged(ctx context.Context) error {
	if info, err := os.Stat(i.Path); i.Path == "" || err == nil && !info.IsDir() {
		return nil
	}
	if i.Container == policy.Charliecloud {
		return i.checkBundle()
	}

	now, err := lookAt(i.Path)
	if err != nil {
		return err
	}
	knownDigests.Range(func(version, known any) bool {
		if k := known.(knownDigest); k.path == i.Path && k.stamp != now.stamp {
			knownDigests.CompareAndDelete(version, known)
		}
		return true
	})
	digest, _, err := digestOf(ctx, i.Path)
	if err == nil && digest != i.Digest {
		return fmt.Errorf("it now has the digest %s", digest)
	}
	return err
}

// checkBundle relies on umoci, which keeps the times of an image's files and writes umoci.json last.
func (i Image) checkBundle() error {
	unpacked, err := os.Stat(filepath.Join(i.Path, "umoci.json"))
	if err != nil {
		return err
	}
	now, err := lookAt(filepath.Join(i.Path, "rootfs"))
	if err == nil && now.newestTime.After(unpacked.ModTime()) {
		return fmt.Errorf("its file %q was written after the image was unpacked", now.newest)
	}
	return err
}

// look is the result of one walk through a folder.
type look struct {
	began      time.Time
	stamp      [sha256.Size]byte // of all names, modes, sizes and times
	newest     string            // the regular file that was written last
	newestTime time.Time
}

// looks has the last look at each folder. Jobs that end during a walk share the next one.
var looks sync.Map // of *lastLook

type lastLook struct {
	sync.Mutex
	look
}

// lookAt returns a look that began after the call.
func lookAt(dir string) (look, error) {
	asked := time.Now()
	found, _ := looks.LoadOrStore(dir, new(lastLook))
	last := found.(*lastLook)
	last.Lock()
	defer last.Unlock()
	if last.began.After(asked) {
		return last.look, nil
	}

	next, err := walk(dir)
	if err == nil {
		last.look = next
	}
	return next, err
}

func walk(dir string) (look, error) {
	l, h := look{began: time.Now()}, sha256.New()
	err := filepath.Walk(dir+"/", func(path string, info fs.FileInfo, err error) error {
		if errors.Is(err, fs.ErrPermission) { // the digest has only the names of private files
			return nil
		}
		if err != nil {
			return err
		}
		fmt.Fprintf(h, "%s\x00%v %d %d\x00", path, info.Mode(), info.Size(), info.ModTime().UnixNano())
		if info.Mode().IsRegular() && info.ModTime().After(l.newestTime) {
			l.newest, l.newestTime = path[len(dir):], info.ModTime()
		}
		return nil
	})
	h.Sum(l.stamp[:0])
	return l, err
}
