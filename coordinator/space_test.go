package coordinator_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/testenv"
)

// smallDisk mounts a small file system in memory for the test. This needs root.
func smallDisk(t *testing.T, options string) string {
	t.Helper()
	testenv.NeedRoot(t, "to mount a small disk")
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, options); err != nil {
		testenv.Skip(t, fmt.Sprintf("needs the right to mount a small file system: %v", err))
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, 0); err != nil {
			t.Errorf("unmount %s: %v", dir, err)
		}
	})
	return dir
}

// TestFullDiskAtFirstStart checks that a first start on a full disk creates nothing.
func TestFullDiskAtFirstStart(t *testing.T) {
	disk := smallDisk(t, "size=64k")
	dir := filepath.Join(disk, "data")
	err := startRefused(t, dir)
	if !errors.Is(err, coordinator.ErrDiskFull) || !strings.Contains(err.Error(), "0.1 MiB are free in "+disk) {
		t.Errorf("%v", err)
	}
	if _, err := os.Lstat(dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("something was made: %v", err)
	}
}

// TestFullDiskAtStart checks that a full disk is not reported as damaged data, and that all data exist when there is
// room again.
func TestFullDiskAtStart(t *testing.T) {
	for name, disk := range map[string]struct {
		options string
		fill    func(t *testing.T, dir string)
	}{
		"bytes": {"size=160m", fillBytes},
		"files": {"size=160m,nr_inodes=2000", fillFiles},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(smallDisk(t, disk.options), "data")
			n := coordtest.New(t, onDir(dir))
			job := "/rest/probe/" + coordtest.JobID(n.Create("probe", "text", "kept"))
			halt(t, n.Server)
			filler := filepath.Join(filepath.Dir(dir), "filler")
			if err := os.Mkdir(filler, 0o700); err != nil {
				t.Fatal(err)
			}
			disk.fill(t, filler)
			err := startRefused(t, dir)
			if !errors.Is(err, coordinator.ErrDiskFull) || strings.Contains(err.Error(), "backup") ||
				!strings.Contains(err.Error(), dir) {
				t.Errorf("%v", err)
			}
			if err := os.RemoveAll(filler); err != nil {
				t.Fatal(err)
			}
			n = coordtest.New(t, onDir(dir))
			if got := n.Get(job + "/parameters/text").Text(); got != "kept" {
				t.Errorf("%q", got)
			}
			halt(t, n.Server)
		})
	}
}

func fillBytes(t *testing.T, dir string) {
	f, err := os.Create(filepath.Join(dir, "zeros"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for err == nil {
		_, err = f.Write(make([]byte, 1<<20))
	}
}

func fillFiles(_ *testing.T, dir string) {
	for i, err := 0, error(nil); err == nil; i++ {
		err = os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), nil, 0o600)
	}
}

// TestDeleteOnFullDisk checks that below the hard limit of free disk space no jobs can be created, but jobs can be
// deleted.
func TestDeleteOnFullDisk(t *testing.T) {
	var full atomic.Bool
	n := coordtest.New(t, func(c *coordinator.Config) {
		c.FileGrace = time.Second
		c.SpaceLimits.Statfs = func(string) (free, total int64, err error) {
			if full.Load() {
				return 1 << 20, 1 << 40, nil
			}
			return 1 << 39, 1 << 40, nil
		}
	})
	job := n.Create("probe", "text", "large")
	full.Store(true)
	testenv.WaitFor(t, "the disk is full", func() bool { return n.Get("/readyz").Status == 503 })
	if a := n.Post("/rest/probe"); a.Status != 503 {
		t.Errorf("create: %d %s", a.Status, a.Text())
	}
	if a := n.Do(coordtest.Request{Method: "DELETE", Path: job}); a.Status != 303 {
		t.Errorf("delete: %d %s", a.Status, a.Text())
	}
	if a := n.Get(job); a.Status != 404 {
		t.Errorf("after it: %d", a.Status)
	}
}
