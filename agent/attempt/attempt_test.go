package attempt

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/batch"
	"consort/agent/disk"
	"consort/agent/journal"
	"consort/agent/slots"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(testenv.Main(m)) }

const jobID = "j01arz3ndektsv4rrffq69g5fav"

// newAttempt returns an attempt with empty directories and without a coordinator.
func newAttempt(t *testing.T) *Attempt {
	t.Helper()
	lease := siteapi.Lease{Job: jobID, Epoch: 1, Resources: siteapi.Resources{MemoryBytes: 64 << 20}, RunLimitSeconds: 60}
	data, err := json.Marshal(lease)
	if err != nil {
		t.Fatal(err)
	}
	rt := &Runtime{Slots: fourSlots(), Services: job.Services{Disk: disk.Unlimited(), WorkFolder: t.TempDir(), Site: "meudon", Definitions: new(job.Definitions), Logger: slog.New(slog.DiscardHandler)}}
	a, err := FromEntry(rt, journal.Entry{Job: jobID, Epoch: 1, Stage: journal.Leased, Lease: data})
	if err != nil {
		t.Fatal(err)
	}
	if err := a.job.Dir.Create(); err != nil {
		t.Fatal(err)
	}
	return a
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestFromEntryRefusesOtherEntries(t *testing.T) {
	rt := &Runtime{Slots: fourSlots(), Services: job.Services{Disk: disk.Unlimited(), WorkFolder: t.TempDir(), Logger: slog.New(slog.DiscardHandler)}}
	for name, e := range map[string]journal.Entry{
		"no lease":      {Job: jobID, Epoch: 1, Stage: journal.Leased},
		"another job":   {Job: jobID, Epoch: 1, Stage: journal.Leased, Lease: []byte(`{"job":"x","epoch":1}`)},
		"another epoch": {Job: jobID, Epoch: 1, Stage: journal.Leased, Lease: []byte(`{"job":"` + jobID + `","epoch":2}`)},
		"broken data": {Job: jobID, Epoch: 1, Stage: journal.Leased, Lease: []byte(`{"job":"` + jobID + `","epoch":1}`),
			Data: []byte(`[]`)},
	} {
		if _, err := FromEntry(rt, e); !errors.Is(err, ErrLease) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestFragmentChain(t *testing.T) {
	public, private, _ := ed25519.GenerateKey(nil)
	path := filepath.Join(t.TempDir(), "fragments")
	var mu sync.Mutex
	got := map[uint64]*siteapi.Fragment{}
	for range 3 {
		c, err := OpenFragmentChain(path)
		if err != nil {
			t.Fatal(err)
		}
		var wg sync.WaitGroup
		for range 5 {
			wg.Go(func() {
				f, err := c.Sign(private, siteapi.FragmentPayload{Job: jobID, Epoch: 1})
				if err != nil {
					t.Error(err)
					return
				}
				mu.Lock()
				defer mu.Unlock()
				if got[f.Number] != nil {
					t.Errorf("number %d was given out twice", f.Number)
				}
				got[f.Number] = f
			})
		}
		wg.Wait()
		if err := c.Close(); err != nil {
			t.Fatal(err)
		}
	}
	previous := ""
	for n := uint64(1); n <= 15; n++ {
		p, err := siteapi.OpenFragment(public, got[n])
		if err != nil {
			t.Fatal(err)
		}
		if p.Previous != previous {
			t.Errorf("fragment %d names %q before it, want %q", n, p.Previous, previous)
		}
		sum := sha256.Sum256(got[n].Payload)
		previous = hex.EncodeToString(sum[:])
	}
}

func TestFragmentChainIsCompacted(t *testing.T) {
	path := filepath.Join(t.TempDir(), "fragments")
	_, private, _ := ed25519.GenerateKey(nil)
	c, err := OpenFragmentChain(path)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Sign(private, siteapi.FragmentPayload{}); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(c.log.Append(bytes.Repeat([]byte(" "), maxChainLog), []byte(`{"number":7,"sha256":"ab"}`)),
		c.shorten()); err != nil {
		t.Fatal(err)
	}
	if size := c.log.Size(); size > 1000 {
		t.Errorf("the list has %d bytes after it was shortened", size)
	}
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	if c, err = OpenFragmentChain(path); err != nil || c.last.Number != 1 {
		t.Fatalf("got %+v, %v", c, err)
	}
	defer c.Close()
}

func TestRemoveFolder(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "attempt")
	locked := filepath.Join(dir, "work", "locked")
	if err := os.MkdirAll(locked, 0o700); err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(locked, "file"), "x")
	outside := filepath.Join(t.TempDir(), "outside")
	write(t, outside, "x")
	if err := errors.Join(os.Symlink(outside, filepath.Join(dir, "link")), os.Chmod(locked, 0)); err != nil {
		t.Fatal(err)
	}
	if err := jobdir.Dir(dir).Remove(dir); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(outside); err != nil {
		t.Error("a link was followed")
	}
}

// TestCreateFolderKeepsStartedFile: after a new preparation, the wrapper still does not start the code a second time.
func TestCreateFolderKeepsStartedFile(t *testing.T) {
	a := newAttempt(t)
	write(t, a.job.Dir.MetaFile(batch.StartedFile), "x")
	write(t, filepath.Join(a.job.Dir.Work(), "old"), "x")
	if err := a.job.Dir.Create(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(a.job.Dir.MetaFile(batch.StartedFile)); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(filepath.Join(a.job.Dir.Work(), "old")); err == nil {
		t.Error("the working directory was not emptied")
	}
}

// TestHostileFiles: a code can replace its logs with anything.
func TestHostileFiles(t *testing.T) {
	a := newAttempt(t)
	secret := filepath.Join(t.TempDir(), "secret")
	write(t, secret, "secret")
	if err := errors.Join(os.Symlink(secret, a.job.Dir.MetaFile(jobdir.Stderr)),
		syscall.Mkfifo(a.job.Dir.MetaFile(jobdir.Stdout), 0o600), os.MkdirAll(a.job.Dir.MetaFile(jobdir.ErrorFile), 0o700)); err != nil {
		t.Fatal(err)
	}
	if got := a.ended().ExitMessage(1, &definition.Definition{}); got != noWords {
		t.Errorf("got %q", got)
	}
}

func TestShortArgv(t *testing.T) {
	if got := shortArgv([]string{"code", strings.Repeat("x", maxArgv), "y"}); len(got) != 2 || got[0] != "code" || got[1] != "…" {
		t.Errorf("got %d arguments", len(got))
	}
}

// TestLostManifest: the manifest is not synced, so a power cut can damage it in any way.
func TestLostManifest(t *testing.T) {
	for _, left := range []string{"", "[{\"output\":\"a\"", "\x00\x00\x00\x00"} {
		a := newAttempt(t)
		j, err := journal.Open(journal.Config{Dir: t.TempDir(), Cluster: "c", Site: "s"})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { j.Close() })
		a.rt.Journal = j
		write(t, a.job.Dir.OwnFile(jobdir.ManifestFile), left)
		if err := a.prepareCommit(t.Context()); err != nil || a.stage() != journal.Uploading {
			t.Errorf("%q: stage %s, %v", left, a.stage(), err)
		}
	}
}

func FuzzRecover(f *testing.F) {
	f.Add([]byte(`{"job":"`+jobID+`","epoch":1}`), []byte(`{"facts":{}}`))
	f.Add([]byte(`{"job":"../../x","epoch":1}`), []byte(`{}`))
	f.Fuzz(func(t *testing.T, lease, data []byte) {
		rt := &Runtime{Slots: fourSlots(), Services: job.Services{Disk: disk.Unlimited(), WorkFolder: "/nonexistent", Logger: slog.New(slog.DiscardHandler)}}
		a, err := FromEntry(rt, journal.Entry{Job: jobID, Epoch: 1, Stage: journal.Leased, Lease: lease, Data: data})
		if err != nil {
			return
		}
		if filepath.Dir(string(a.job.Dir)) != rt.WorkFolder {
			t.Errorf("the attempt's directory is %s", a.job.Dir)
		}
		_ = a.Info()
		_ = rt.Slots.Free()
	})
}

// TestStuckJobHasNoSlot: a job that the batch system would never start leaves its room to others.
func TestStuckJobHasNoSlot(t *testing.T) {
	a, offers := newAttempt(t), 0
	a.rt.Slots.Updated = func() { offers++ }
	reports := a.startReports(t.Context())
	reports.sending = true // so nothing is sent
	defer reports.stop()
	for i, c := range []struct {
		stage    journal.Stage
		state    batch.State
		occupies bool
	}{
		{journal.Submitted, batch.Queued, true}, {journal.Submitted, batch.Stuck, false},
		{journal.Submitted, batch.Queued, false}, {journal.Running, batch.Running, true},
	} {
		a.amend(func(r *record) { r.Stage = c.stage })
		a.job.Slot.Advance(slotPhase(a.record()))
		offers = 0
		if err := a.reportStatus(batch.Status{State: c.state}, reports); err != nil {
			t.Fatal(err)
		}
		want := 0
		if i == 1 {
			want = 1
		}
		if got := a.job.Slot.State().IsHeld; got != c.occupies || offers != want {
			t.Errorf("step %d: it occupies a slot: %v, after %d offers; want %v, %d", i, got, offers, c.occupies, want)
		}
		if reason := reports.given.Facts.Reason; strings.Contains(reason, "another site") != (c.state == batch.Stuck) {
			t.Errorf("step %d: the reason is %q; want another site named only while it is stuck", i, reason)
		}
	}
}

func fourSlots() *slots.Table {
	return &slots.Table{
		Total:     func() siteapi.Capacity { return siteapi.Capacity{Slots: 4, Cores: 4} },
		ShortJobs: func() slots.ShortJobs { return nil },
		Updated:   func() {},
	}
}

// TestShrunkSlotAfterRestart: the journal keeps that the estimated resources of a job script do not count.
func TestShrunkSlotAfterRestart(t *testing.T) {
	for isShrunk, want := range map[bool]int{false: 0, true: 3} {
		a := newAttempt(t)
		a.leaseText = []byte(`{"job":"` + jobID + `","epoch":1,"resources":{"cores":4}}`)
		if isShrunk {
			a.job.Slot.Shrink()
		}
		var entry journal.Entry
		if err := a.save(journal.Submitted, func(e journal.Entry) error { entry = e; return nil }, nil); err != nil {
			t.Fatal(err)
		}

		a.rt.Slots = fourSlots()
		if _, err := FromEntry(a.rt, entry); err != nil {
			t.Fatal(err)
		}
		if got := a.rt.Slots.Free().Cores; got != want {
			t.Errorf("shrunk %v: %d cores are free after a restart, want %d", isShrunk, got, want)
		}
	}
}

// TestRefusedAttemptBlocksNobody: the journal cannot be written, as on a full disk, and the agent keeps running.
func TestRefusedAttemptBlocksNobody(t *testing.T) {
	rt := &Runtime{Slots: fourSlots(), Services: job.Services{Disk: disk.Unlimited(), WorkFolder: t.TempDir(), Logger: slog.New(slog.DiscardHandler)}}
	var err error
	rt.Journal, err = journal.Open(journal.Config{Dir: t.TempDir(), Cluster: "c", Site: "s"})
	if err != nil || rt.Journal.Close() != nil {
		t.Fatal(err)
	}

	_, errCancelled := AcceptCancelled(rt, siteapi.AttemptRef{Job: jobID, Epoch: 1})
	_, errLeased := Accept(rt, siteapi.Lease{Job: jobID, Epoch: 2})
	if errCancelled == nil || errLeased == nil {
		t.Fatalf("got %v and %v, want two errors", errCancelled, errLeased)
	}
	if rt.order.Join(time.Now()).NextChange() != nil || rt.Slots.Free().Slots != 4 {
		t.Error("a later job waits for the refused attempts, want their places and slots to be free")
	}
}
