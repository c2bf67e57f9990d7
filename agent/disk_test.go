package agent

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"consort/agent/agenttest"
	"consort/agent/staging"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

// TestNoMoreFiles: the disk has space, but no room for another file, as with a quota. The site gets one job, and no
// more until there is room.
func TestNoMoreFiles(t *testing.T) {
	disk := mountDisk(t, "nr_inodes=100")
	w := newWorld(t)
	w.cfg.Work = disk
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

// mountDisk mounts a small disk.
func mountDisk(t *testing.T, options string) (dir string) {
	testenv.NeedRoot(t, "to mount a small disk")
	dir = t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, options+",mode=700"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	return dir
}

func TestCacheDoesNotStopTheSite(t *testing.T) {
	disk := mountDisk(t, "nr_inodes=1000")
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

// TestJobsGetTheSpaceOfTheCache has a disk of 20 MiB for everything. The inputs of earlier jobs would fill it.
func TestJobsGetTheSpaceOfTheCache(t *testing.T) {
	const mib = 1 << 20
	disk := mountDisk(t, "size=20m")
	w := newWorld(t)
	w.cfg.State, w.cfg.Work, w.cfg.MinFree = disk, filepath.Join(disk, "jobs"), 0
	w.cfg.Batch.Sandbox = SandboxNone // the jobs meet in a directory
	w.start()
	queue := func(number int, script string, scratch int64) siteapi.AttemptRef {
		lease := w.c.Lease(agenttest.Code(script + "; " + agenttest.Hello))
		data := bytes.Repeat([]byte{byte(number)}, 3*mib/2)
		lease.Inputs = []siteapi.Input{{Name: "data", FileName: "data", SHA256: w.c.Content(data), Size: int64(len(data))}}
		lease.Resources.ScratchBytes = scratch
		return w.c.Queue(lease)
	}
	await := func(refs ...siteapi.AttemptRef) {
		t.Helper()
		for _, ref := range refs {
			w.c.WaitPhase(ref, "COMPLETED")
			w.c.WaitForgotten(ref)
		}
	}

	for i := range 18 {
		await(queue(i, "head -c 4M /dev/zero >scratch || exit 1", 4*mib))
	}
	if cached, _ := staging.CachedOnDisk(filepath.Join(disk, "cache"), disk); cached < 6*mib {
		t.Errorf("the cache has %d bytes, want that it keeps what the jobs do not need", cached)
	}

	if slices.ContainsFunc(w.c.Polls(), func(p siteapi.PollRequest) bool { return p.Problem == siteapi.ProblemDiskFull }) {
		t.Error("the site has reported a full disk, want that the cache counts as free")
	}

	// Each job keeps its scratch space until all three have used theirs.
	gate := t.TempDir()
	together := fmt.Sprintf(`head -c 4M /dev/zero >scratch; ok=$?; mktemp -p %[1]s
		until [ $(ls %[1]s | wc -l) = 3 ]; do sleep 0.05; done; [ $ok = 0 ] || exit 1`, gate)
	await(queue(20, together, 4*mib), queue(21, together, 4*mib), queue(22, together, 4*mib))

	await(queue(23, "head -c 16M /dev/zero >scratch || exit 1", 16*mib))
}

func TestCacheCountsAsScratchSpace(t *testing.T) {
	disk := mountDisk(t, "size=20m")
	cache := filepath.Join(disk, "cache/sha256")
	if err := errors.Join(os.MkdirAll(cache, 0o700), os.WriteFile(cache+"/old", make([]byte, 12<<20), 0o600)); err != nil {
		t.Fatal(err)
	}
	w := newWorld(t)
	w.cfg.State, w.cfg.Work = disk, filepath.Join(disk, "jobs")
	w.start()
	w.waitPoll("an offer of at least 18 MiB", func(p siteapi.PollRequest) bool {
		return p.Capabilities.ScratchBytes >= 18<<20
	})
}
