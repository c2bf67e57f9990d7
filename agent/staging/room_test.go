package staging

import (
	"bytes"
	"log/slog"
	"os"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"consort/shared/testenv"
)

func TestIsNearlyFull(t *testing.T) {
	const gib = 1 << 30
	for _, c := range []struct {
		free, total uint64
		want        bool
	}{
		{4 * gib, 100 * gib, true},
		{6 * gib, 100 * gib, false}, // enough for some jobs
		{2 * gib, 10 * gib, false},  // a small disk
		{gib / 2, 10 * gib, true},
		{80 * gib, 1000 * gib, false}, // less than a tenth, but much
	} {
		if got := IsNearlyFull(unix.Statfs_t{Bsize: 1, Bavail: c.free, Blocks: c.total}, 5*gib); got != c.want {
			t.Errorf("%d of %d GiB free: got %v, want %v", c.free/gib, c.total/gib, got, c.want)
		}
	}
}

func TestOldestFilesMakeRoom(t *testing.T) {
	testenv.NeedRoot(t, "to mount a small disk")
	const mib = 1 << 20
	dir := t.TempDir()
	check(t, syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=20m"))
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	c, err := OpenCache(CacheConfig{Dir: dir, MinFree: 2 * mib, Logger: slog.New(slog.DiscardHandler)})
	check(t, err)
	var sums []string
	for i := range byte(4) {
		data := bytes.Repeat([]byte{i}, 4*mib)
		check(t, c.Put(data))
		sums = append(sums, sha(data))
	}
	wantCached := func(after string, want ...bool) {
		t.Helper()
		var got []bool
		for _, sum := range sums {
			got = append(got, c.Has(sum))
		}
		if !slices.Equal(got, want) {
			t.Errorf("cached after %s: got %v, want %v", after, got, want)
		}
	}

	var disk unix.Statfs_t
	check(t, unix.Statfs(dir, &disk))
	c.CountAsFree(dir, &disk)
	if disk.Bavail != disk.Blocks {
		t.Errorf("%d of %d blocks count as free, want all", disk.Bavail, disk.Blocks)
	}

	reserve := func(bytes int64) error {
		release, err := c.Disk().Claim(bytes)
		release()
		return err
	}
	check(t, reserve(2*mib))
	wantCached("a need that fits", true, true, true, true)
	c.Find(sums[0])
	check(t, reserve(4*mib))
	wantCached("a need of one more file", true, false, true, true)
	if reserve(19*mib) == nil {
		t.Error("19 MiB were reserved, want that the agent keeps 2 of 20")
	}
	wantCached("a need that never fits", true, false, true, true)

	var next Claim
	next.Preparing()
	c.Claim(&next, sums[3])
	check(t, reserve(9*mib))
	wantCached("a need that spares an awaited file", true, false, false, true)
	c.Clear(false)
	wantCached("a full disk", false, false, false, true)

	check(t, os.Remove(c.file(sums[3])))
	check(t, unix.Statfs(dir, &disk))
	c.CountAsFree(dir, &disk)
	if disk.Bavail != disk.Blocks {
		t.Errorf("after a purge, %d of %d blocks count as free, want all", disk.Bavail, disk.Blocks)
	}
}

func TestSmallFilesCountWithTheirBlocks(t *testing.T) {
	c := newCache(t, 0)
	check(t, c.Put([]byte("x")))
	if size, _ := CachedOnDisk(c.cfg.Dir, c.cfg.Dir); size != 4096 {
		t.Errorf("a file of one byte counts as %d bytes, want a block", size)
	}
}

func TestCacheStaysEmptyAfterQuotaError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCache(t, 0)
		check(t, c.Put([]byte("small")))
		check(t, c.Put(awaited))
		c.Clear(true)
		if c.Has(sha([]byte("small"))) || c.Has(sha(awaited)) {
			t.Error("a file is left, want an empty cache")
		}

		for _, wantKept := range []bool{false, true} {
			check(t, c.Put(awaited))
			c.ClearIfShort()
			got := []bool{c.Has(sha(awaited)), c.RoomForFolder(0).Take(1), c.RoomForResults() > 0}
			if slices.Contains(got, !wantKept) {
				t.Errorf("an input, a file of a folder and a result are kept: got %v, want all %v", got, wantKept)
			}
			time.Sleep(shortageTime)
		}
	})
}

func TestFolderLeavesRoomForItsJob(t *testing.T) {
	c := newCache(t, 0)
	if c.RoomForFolder(1 << 60).Take(1) {
		t.Error("a file fits, although the job needs all inodes")
	}
}
