package agent

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"consort/agent/agenttest"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

// TestNoMoreFiles: the disk has space, but no room for another file, as with a quota. The site gets one job, and no
// more until there is room.
func TestNoMoreFiles(t *testing.T) {
	testenv.NeedRoot(t, "to mount a small disk")
	w := newWorld(t)
	w.cfg.Work = t.TempDir()
	if err := syscall.Mount("tmpfs", w.cfg.Work, "tmpfs", 0, "nr_inodes=100"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(w.cfg.Work, syscall.MNT_DETACH) })
	w.start()
	w.waitPoll("an offer", func(p siteapi.PollRequest) bool { return !p.Drain })

	filler := filepath.Join(w.cfg.Work, "filler")
	err := os.Mkdir(filler, 0o700)
	for i := 0; err == nil; i++ {
		err = os.WriteFile(filepath.Join(filler, fmt.Sprint(i)), nil, 0o600)
	}
	if !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	ref := w.c.Queue(w.c.Lease(agenttest.Code(agenttest.Hello)))
	w.waitPoll("a poll that reports the full disk",
		func(p siteapi.PollRequest) bool { return p.Drain && strings.Contains(p.Problem, "disk") })

	if err := os.RemoveAll(filler); err != nil {
		t.Fatal(err)
	}
	w.c.WaitPhase(ref, "COMPLETED")
	w.waitPoll("a new offer", func(p siteapi.PollRequest) bool { return !p.Drain })
}

func TestIsFull(t *testing.T) {
	const gib = 1 << 30
	for _, c := range []struct {
		free, total int64
		want        bool
	}{
		{4 * gib, 100 * gib, true},
		{6 * gib, 100 * gib, false}, // enough for some jobs
		{2 * gib, 10 * gib, false},  // a small disk
		{gib / 2, 10 * gib, true},
		{80 * gib, 1000 * gib, false}, // less than a tenth, but much
	} {
		if got := isFull(c.free, c.total, defaultMinFree); got != c.want {
			t.Errorf("%d of %d GiB free: %v", c.free/gib, c.total/gib, got)
		}
	}
}

func TestCacheDoesNotStopTheSite(t *testing.T) {
	testenv.NeedRoot(t, "to mount a small disk")
	disk := t.TempDir()
	if err := syscall.Mount("tmpfs", disk, "tmpfs", 0, "nr_inodes=1000,mode=700"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(disk, syscall.MNT_DETACH) })
	cache := filepath.Join(disk, "cache/sha256")
	err := os.MkdirAll(cache, 0o700)
	for i := 0; i < 920 && err == nil; i++ {
		err = os.WriteFile(filepath.Join(cache, fmt.Sprint(i)), []byte("x"), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}

	w := newWorld(t)
	w.cfg.State = disk
	w.start()
	w.waitPoll("an offer, after the cache has freed its inodes", func(p siteapi.PollRequest) bool { return !p.Drain })
}
