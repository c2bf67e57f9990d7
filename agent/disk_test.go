package agent

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"consort/agent/agenttest"
	"consort/agent/staging"
	"consort/shared/definition"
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

const mib = 1 << 20

// smallSite has a disk of 20 MiB for everything.
type smallSite struct {
	*world
	cache string
}

func newSmallSite(t *testing.T) *smallSite {
	disk := mountDisk(t, "size=20m")
	w := newWorld(t)
	w.cfg.State, w.cfg.Work, w.cfg.MinFree = disk, filepath.Join(disk, "jobs"), 0
	w.cfg.Batch.Sandbox = SandboxNone // the jobs meet in a directory
	return &smallSite{w, filepath.Join(disk, "cache")}
}

// queue queues a job whose input consists of one repeated byte.
func (s *smallSite) queue(content, size int, script string, scratch int64) siteapi.AttemptRef {
	lease := s.c.Lease(agenttest.Code(script + "; " + agenttest.Hello))
	data := bytes.Repeat([]byte{byte(content)}, size)
	lease.Inputs = []siteapi.Input{{Name: "data", FileName: "data", SHA256: s.c.Content(data), Size: int64(size)}}
	lease.Resources.ScratchBytes = scratch
	return s.c.Queue(lease)
}

func (s *smallSite) await(refs ...siteapi.AttemptRef) {
	s.t.Helper()
	for _, ref := range refs {
		s.c.WaitPhase(ref, "COMPLETED")
		s.c.WaitForgotten(ref)
	}
}

func (s *smallSite) cached() int64 {
	size, _ := staging.CachedOnDisk(s.cache, s.cache)
	return size
}

// downloads returns how often an input of queue was downloaded.
func (s *smallSite) downloads(content, size int) int {
	return strings.Count(fmt.Sprint(s.c.Requests()), s.c.Content(bytes.Repeat([]byte{byte(content)}, size)))
}

// TestJobsGetTheSpaceOfTheCache has jobs whose inputs would fill the disk.
func TestJobsGetTheSpaceOfTheCache(t *testing.T) {
	s := newSmallSite(t)
	s.start()
	for i := range 18 {
		s.await(s.queue(i, 3*mib/2, "head -c 4M /dev/zero >scratch || exit 1", 4*mib))
	}
	if s.cached() < 6*mib {
		t.Errorf("the cache has %d bytes, want that it keeps what the jobs do not need", s.cached())
	}
	if slices.ContainsFunc(s.c.Polls(), func(p siteapi.PollRequest) bool { return p.Problem == siteapi.ProblemDiskFull }) {
		t.Error("the site has reported a full disk, want that the cache counts as free")
	}

	// Each job keeps its scratch space until all three have used theirs.
	gate := t.TempDir()
	together := fmt.Sprintf(`head -c 4M /dev/zero >scratch; ok=$?; mktemp -p %[1]s
		until [ $(ls %[1]s | wc -l) = 3 ]; do sleep 0.05; done; [ $ok = 0 ] || exit 1`, gate)
	var refs []siteapi.AttemptRef
	for i := range 3 {
		refs = append(refs, s.queue(20+i, 3*mib/2, together, 4*mib))
	}
	s.await(refs...)

	s.await(s.queue(23, 3*mib/2, "head -c 15M /dev/zero >scratch || exit 1", 15*mib))
}

// TestJobWaitsForTheScratchSpaceOfEndedJobs has a job whose files stay after it has passed on its slot.
func TestJobWaitsForTheScratchSpaceOfEndedJobs(t *testing.T) {
	const fill = "head -c 11M /dev/zero >scratch || { rm scratch; exit 1; }" // the agent needs room to report a failure
	s := newSmallSite(t)
	ended := s.queue(1, 1, fill, 11*mib)
	s.c.Change(ended, func(j *agenttest.Job) { j.KeepAttempt = true })
	s.start()
	s.c.WaitPhase(ended, "COMPLETED")
	s.await(s.queue(2, 1, "true", mib), s.queue(3, 1, "true", definition.DefaultSize)) // these need not wait

	next := s.queue(4, 1, fill, 11*mib)
	j := s.c.Wait(next, "a wait for disk space", func(j agenttest.Job) bool {
		return j.EndReported || strings.Contains(j.Facts.Reason, "waits for disk space")
	})
	if j.EndReported {
		t.Fatalf("the job is %s (%s), want that it waits for the space of the ended job", j.Phase, j.Message)
	}

	s.c.Change(ended, func(j *agenttest.Job) { j.KeepAttempt = false })
	s.await(next)
}

// TestIdleDownloadBlocksNobody has an archive that stages a file for a job with much scratch space.
func TestIdleDownloadBlocksNobody(t *testing.T) {
	s := newSmallSite(t)
	asked, staged := make(chan struct{}, 10), make(chan struct{})
	url := archive(t, s.world, "[fetch]\nurls = [\"URL/\"]\n", func(w http.ResponseWriter, r *http.Request) {
		asked <- struct{}{}
		select {
		case <-staged:
			w.Write([]byte("data"))
		case <-r.Context().Done():
		}
	})
	s.start()
	lease := s.leaseOfURL(url + "/x")
	lease.Resources.ScratchBytes = 12 * mib
	idle := s.c.Queue(lease)
	<-asked

	s.await(s.queue(0, mib, "true", 12*mib))
	close(staged)
	s.await(idle)
}

func TestInputsThatDoNotFitTwice(t *testing.T) {
	s := newSmallSite(t)
	s.start()
	gate := filepath.Join(t.TempDir(), "open")
	first := s.queue(0, 12*mib, "until [ -e "+gate+" ]; do sleep 0.05; done", 0)
	s.awaitStart(first)
	second := s.queue(1, 12*mib, "true", 0)
	s.c.Wait(second, "a wait with its sizes", func(j agenttest.Job) bool {
		return strings.Contains(j.Facts.Reason, "waits for disk space") && strings.Contains(j.Facts.Reason, "12.6 MB are needed")
	})

	if err := os.WriteFile(gate, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	s.await(first, second)
}

func TestDownloadOfUnknownSizeMakesRoom(t *testing.T) {
	s := newSmallSite(t)
	var requests atomic.Int32
	url := archive(t, s.world, "[fetch]\nurls = [\"URL/\"]\n", func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		w.Write(bytes.Repeat([]byte("x"), 7*mib))
	})
	s.start()
	for i := range 18 {
		s.await(s.queue(i, mib, "true", 0))
	}

	s.await(s.queueURL(url + "/x"))
	if requests.Load() != 1 {
		t.Errorf("the archive was asked %d times, want once", requests.Load())
	}
}

func TestCacheStaysWithoutNeed(t *testing.T) {
	s := newSmallSite(t)
	s.start()
	s.await(s.queue(0, mib, "true", 0))
	s.c.WaitPhase(s.queue(1, 10, "/bin/echo x >/dev/full; exit 1", 0), "ERROR")

	// The default scratch space of the jobs is more than the disk has, and is not reserved.
	gate := filepath.Join(t.TempDir(), "open")
	var refs []siteapi.AttemptRef
	for range 4 {
		refs = append(refs, s.queue(0, mib, "until [ -e "+gate+" ]; do sleep 0.05; done", definition.DefaultSize))
		s.c.Wait(refs[len(refs)-1], "its start", func(j agenttest.Job) bool { return j.Phase == "EXECUTING" })
	}
	if err := os.WriteFile(gate, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	s.await(refs...)
	if got := s.downloads(0, mib); got != 1 {
		t.Errorf("the input was downloaded %d times, want once", got)
	}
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

func TestInputThatCannotFitIsRefused(t *testing.T) {
	s := newSmallSite(t)
	url := archive(t, s.world, "[fetch]\nurls = [\"URL/\"]\n", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/announced" {
			w.Header().Set("Content-Length", strconv.Itoa(30*mib))
		}
		w.Write(make([]byte, 30*mib))
	})
	s.start()
	for what, queue := range map[string]func() siteapi.AttemptRef{
		"an upload":                    func() siteapi.AttemptRef { return s.queue(0, 19*mib, "true", 0) },
		"an upload with scratch space": func() siteapi.AttemptRef { return s.queue(1, 10*mib, "true", 9*mib) },
		"a download of known size":     func() siteapi.AttemptRef { return s.queueURL(url + "/announced") },
		"a download of unknown size":   func() siteapi.AttemptRef { return s.queueURL(url + "/chunked") },
		"an archive":                   func() siteapi.AttemptRef { return s.queueArchive(30) },
	} {
		j := s.c.WaitPhase(queue(), "ERROR")
		if j.Class != "site-config" || !strings.Contains(j.Message, "the disk can hold only 18.9 MB") {
			t.Errorf("%s: got %s: %s; want a refusal with the size of the disk", what, j.Class, j.Message)
		}
	}
	if got := s.downloads(0, 19*mib) + s.downloads(1, 10*mib); got > 0 {
		t.Errorf("the refused uploads were asked for %d times, want never", got)
	}
	s.await(s.queue(2, mib, "true", 0), s.queueArchive(15))
}

// TestCheckpointIsPartOfTheScratchSpace has a checkpoint for whose second copy the disk has no room.
func TestCheckpointIsPartOfTheScratchSpace(t *testing.T) {
	s := newSmallSite(t)
	s.start()
	code := agenttest.Code("test $(wc -c <state) = 12582912 || exit 1; " + agenttest.Hello)
	code["definition.toml"] = strings.Replace(code["definition.toml"], "format = 1", "format = 2", 1)
	code["definition.toml"] += "\n[checkpoint]\nfiles = [\"state\"]\nsignal = \"USR1\"\nnotice = \"10s\"\nexit = 85\n"
	lease := s.c.Lease(code)
	lease.Resources.ScratchBytes = 15 * mib
	state := siteapi.File{Path: "state", SHA256: s.c.Content(make([]byte, 12*mib)), Size: 12 * mib}
	lease.Checkpoint = []siteapi.SavedFile{{File: state}}
	s.await(s.c.Queue(lease))
}

func TestCachedCopyGivesWayToTheScratchSpace(t *testing.T) {
	s := newSmallSite(t)
	url := archive(t, s.world, "[fetch]\nurls = [\"URL/\"]\n", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/announced" {
			w.Header().Set("Content-Length", strconv.Itoa(6*mib))
		}
		w.Write(bytes.Repeat([]byte(r.URL.Path[1:2]), 6*mib))
	})
	s.start()
	for _, path := range []string{"/announced", "/chunked"} {
		lease := s.leaseOfURL(url + path)
		lease.Resources.ScratchBytes = 10 * mib
		s.await(s.c.Queue(lease))
		if s.cached() >= 6*mib {
			t.Errorf("%s: the cache has %d bytes, want that they were freed for the scratch space", path, s.cached())
		}
	}
}

// TestDownloadIsRefusedAtItsHeader has a file that fits once, but not twice. Its server never sends a byte of it.
func TestDownloadIsRefusedAtItsHeader(t *testing.T) {
	s := newSmallSite(t)
	url := archive(t, s.world, "[fetch]\nurls = [\"URL/\"]\n", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Length", strconv.Itoa(10*mib))
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	})
	s.start()
	if j := s.c.WaitPhase(s.queueURL(url+"/x"), "ERROR"); j.Class != "site-config" {
		t.Errorf("got %s: %s; want site-config", j.Class, j.Message)
	}
}

// TestDownloadsTakeTurns has downloads of unknown size that fill the disk together. Each fits alone.
func TestDownloadsTakeTurns(t *testing.T) {
	s := newSmallSite(t)
	var requests [4]atomic.Int32
	var begun sync.WaitGroup
	begun.Add(len(requests))
	url := archive(t, s.world, "[fetch]\nurls = [\"URL/\"]\n", func(w http.ResponseWriter, r *http.Request) {
		i, _ := strconv.Atoi(r.URL.Path[1:])
		data := bytes.Repeat([]byte{byte(i)}, 8*mib)
		w.Write(data[:4*mib])
		if requests[i].Add(1) == 1 {
			begun.Done()
			begun.Wait()
		}
		w.Write(data[4*mib:])
	})
	s.start()
	var refs []siteapi.AttemptRef
	for i := range len(requests) {
		refs = append(refs, s.queueURL(fmt.Sprint(url, "/", i)))
	}

	for i, ref := range refs {
		j := s.c.Wait(ref, "its end", func(j agenttest.Job) bool {
			return j.EndReported || j.Phase == "COMPLETED" || strings.Contains(j.Facts.Reason, "is full")
		})
		if j.Phase != "COMPLETED" {
			t.Errorf("job %d is %s (%s%s), want COMPLETED", i, j.Phase, j.Facts.Reason, j.Message)
		}
		if got := requests[i].Load(); got > 4 {
			t.Errorf("file %d was asked for %d times, want at most 4", i, got)
		}
	}
}

// queueArchive queues a job with a small archive that has so many files of 1 MiB.
func (s *smallSite) queueArchive(files int) siteapi.AttemptRef {
	var packed bytes.Buffer
	w := zip.NewWriter(&packed)
	for i := range files {
		f, _ := w.Create(fmt.Sprint(i)) // a buffer has no errors
		f.Write(make([]byte, mib))
	}
	w.Close()

	code := agenttest.Code("test -d data.txt && " + agenttest.Hello)
	code["definition.toml"] = strings.Replace(code["definition.toml"], `from = ["upload"]`, "unpack = true", 1)
	lease := s.c.Lease(code)
	lease.Inputs = []siteapi.Input{{Name: "data", FileName: "data", SHA256: s.c.Content(packed.Bytes()), Size: int64(packed.Len())}}
	return s.c.Queue(lease)
}

func (s *smallSite) awaitStart(ref siteapi.AttemptRef) {
	s.t.Helper()
	s.c.Wait(ref, "its start", func(j agenttest.Job) bool { return j.Phase == "EXECUTING" })
}

func (s *smallSite) awaitShortage(ref siteapi.AttemptRef) {
	s.t.Helper()
	s.c.Wait(ref, "a wait for room", func(j agenttest.Job) bool { return strings.Contains(j.Facts.Reason, "waits for disk space") })
}

// TestScratchSpaceIsKeptUntilAbort also has more waiting jobs than the site has slots.
func TestScratchSpaceIsKeptUntilAbort(t *testing.T) {
	s := newSmallSite(t)
	stop := s.start()
	running := s.queue(0, 4*mib, "sleep 600", 10*mib)
	s.awaitStart(running)
	stop()
	s.start()

	var waiting []siteapi.AttemptRef
	for i := range 5 {
		waiting = append(waiting, s.queue(1+i, 6*mib, "true", 0))
	}
	for _, ref := range waiting {
		s.awaitShortage(ref)
	}
	s.await(s.queue(9, mib, "true", 0))

	for _, ref := range []siteapi.AttemptRef{waiting[0], running} {
		s.c.Change(ref, func(j *agenttest.Job) { j.Phase = "ABORTED" })
		s.c.WaitForgotten(ref)
	}
	s.await(waiting[1:]...)
	if got := s.downloads(1, 6*mib); got > 0 {
		t.Errorf("the input of the aborted job was asked for %d times, want never", got)
	}
}

// TestJobFailsOnFullDisk has the journal on that disk too.
func TestJobFailsOnFullDisk(t *testing.T) {
	const fill = "cat /dev/zero >data 2>/dev/null; exit 1"
	for name, c := range map[string]struct {
		script      string
		scratch     int64
		class, says string
	}{
		"above its scratch space": {fill, 2 * mib, "definition", "more than its scratch space of 2 MiB"},
		"with the default":        {fill, definition.DefaultSize, "site-transient", "the disk of site testsite was full"},
		"by somebody else":        {"cat /dev/zero >../../../other 2>/dev/null; exit 1", 2 * mib, "site-transient", "was full"},
		"by its words alone":      {"echo 'Disk quota exceeded' >&2; exit 1", 2 * mib, "definition", "Disk quota exceeded"},
		"and reports success":     {"cat /dev/zero >../../../other 2>/dev/null; truncate -s -48K ../../../other", 2 * mib, "site-transient", "may be incomplete"},
		"not at all":              {"exit 1", 2 * mib, "definition", "exit code 1"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSmallSite(t)
			s.start()
			j := s.c.WaitPhase(s.queue(0, 3*mib, c.script, c.scratch), "ERROR")
			if j.Class != c.class || !strings.Contains(j.Message, c.says) {
				t.Errorf("got %s: %s; want %s with %q", j.Class, j.Message, c.class, c.says)
			}
		})
	}
}

// TestSuccessWithoutInodes has a code that waits until the agent has noted the full disk, and then frees it.
func TestSuccessWithoutInodes(t *testing.T) {
	s := newSmallSite(t)
	if err := syscall.Mount("", s.cfg.State, "", syscall.MS_REMOUNT, "nr_inodes=1000"); err != nil {
		t.Fatal(err)
	}
	s.start()
	script := `: >begun; mkdir many; i=0; while touch many/$i 2>/dev/null; do i=$((i+1)); done; ` +
		`until [ ../../../disk-full -nt begun ]; do sleep 0.1; done; rm -r many`
	j := s.c.WaitPhase(s.queue(0, 1, script, 2*mib), "ERROR")
	if !strings.Contains(j.Message, "may be incomplete") {
		t.Errorf("got %s: %s; want that the results may be incomplete", j.Class, j.Message)
	}
}

// TestDiskIsFullWhileAgentIsStopped has a code that ignores failed writes. The disk has room when the agent is back.
func TestDiskIsFullWhileAgentIsStopped(t *testing.T) {
	const fill = agenttest.Hello + `until [ -e ../../../go ]; do sleep 0.1; done; cat /dev/zero >../../../other 2>/dev/null`
	for name, script := range map[string]string{
		"for a while": fill + `; until [ -n "$(find .. -name started -perm -1000)" ]; do sleep 0.1; done; rm ../../../other`,
		"at the end":  fill + "; exit 0",
	} {
		t.Run(name, func(t *testing.T) {
			s := newSmallSite(t)
			stop := s.start()
			ref := s.queue(0, 1, script, 2*mib)
			s.awaitStart(ref)
			stop()

			if err := os.WriteFile(s.state("go"), nil, 0o600); err != nil {
				t.Fatal(err)
			}
			hasEnded := testenv.Poll(time.Minute, func() bool {
				found, _ := filepath.Glob(filepath.Join(s.cfg.Work, "*", "*", "exit"))
				return len(found) > 0
			})
			if !hasEnded {
				t.Fatal("the code has not ended")
			}
			if err := os.RemoveAll(s.state("other")); err != nil {
				t.Fatal(err)
			}

			s.start()
			if j := s.c.WaitPhase(ref, "ERROR"); !strings.Contains(j.Message, "may be incomplete") {
				t.Errorf("got %s: %s; want that the results may be incomplete", j.Class, j.Message)
			}
		})
	}
}

func (s *smallSite) queueURL(url string) siteapi.AttemptRef { return s.c.Queue(s.leaseOfURL(url)) }

func (s *smallSite) leaseOfURL(url string) siteapi.Lease {
	code := agenttest.Code(agenttest.Hello)
	code["definition.toml"] = strings.Replace(code["definition.toml"], `from = ["upload"]`, `from = ["url"]`, 1)
	lease := s.c.Lease(code)
	lease.Inputs = []siteapi.Input{{Name: "data", FileName: "data", URL: url}}
	return lease
}
