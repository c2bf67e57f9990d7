package attempt

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/disk"
	"consort/agent/journal"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

func TestWorkFolderID(t *testing.T) {
	dir := t.TempDir()
	first, err := EnsureWorkFolderID(dir, "", nil)
	if err != nil || first == "" {
		t.Fatal(first, err)
	}
	if again, err := EnsureWorkFolderID(dir, "", nil); err != nil || again != first {
		t.Errorf("got %q, then %q, %v", first, again, err)
	}
	if other, err := EnsureWorkFolderID(t.TempDir(), first, nil); err != nil || other == first {
		t.Errorf("another folder has the id %q, %v", other, err)
	}
}

// TestWorkFolderOnFullDisk: an agent can start while the disk is full.
func TestWorkFolderOnFullDisk(t *testing.T) {
	testenv.NeedRoot(t, "to mount a small disk")
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "nr_inodes=2"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })

	path, before := filepath.Join(dir, workIDFile), rand.Text()
	if err := os.WriteFile(path, []byte(before+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path+"2", nil, 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("the disk is not full: %v", err)
	}
	if id, err := EnsureWorkFolderID(dir, "", nil); id != before || err != nil {
		t.Errorf("%q, %v", id, err)
	}
}

// TestReplacedWorkFolderID: a code can replace the file with the id by anything. The agent restores the id. It reads no
// other file, because the id is sent to the coordinators, and does not wait for a pipe.
func TestReplacedWorkFolderID(t *testing.T) {
	secret := filepath.Join(t.TempDir(), "agent.key")
	write(t, secret, "the site's key")
	for what, put := range map[string]func(path string) error{
		"nothing":  func(string) error { return nil },
		"a link":   func(path string) error { return os.Symlink(secret, path) },
		"a pipe":   func(path string) error { return syscall.Mkfifo(path, 0o600) },
		"a folder": func(path string) error { return os.MkdirAll(filepath.Join(path, "full"), 0o700) },
		"any text": func(path string) error { return os.WriteFile(path, []byte("text\n"), 0o600) },
		"much text": func(path string) error {
			return errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, 1<<40))
		},
		"another id": func(path string) error { return os.WriteFile(path, []byte(rand.Text()+"\n"), 0o600) },
	} {
		t.Run(what, func(t *testing.T) {
			dir := t.TempDir()
			before, err := EnsureWorkFolderID(dir, "", nil)
			if err != nil {
				t.Fatal(err)
			}
			file := filepath.Join(dir, workIDFile)
			if err := errors.Join(os.Mkdir(filepath.Join(dir, jobID+"-1"), 0o700), os.Remove(file), put(file)); err != nil {
				t.Fatal(err)
			}

			for range 2 {
				id, err := EnsureWorkFolderID(dir, before, []journal.Entry{{Job: jobID, Epoch: 1}})
				if err != nil || id != before {
					t.Errorf("got %q instead of %q, %v", id, before, err)
				}
			}
			if text, err := os.ReadFile(file); err != nil || string(text) != before+"\n" {
				t.Errorf("the file has %q, %v", text, err)
			}
		})
	}
}

func TestOtherRun(t *testing.T) {
	a := newAttempt(t)
	fresh, adopted := a.job.Lease, a.job.Lease
	adopted.Adopt = true
	changed := adopted
	changed.Parameters = []siteapi.Parameter{{Name: "n", Values: []string{"another value"}}}

	unreadable := &Runtime{Services: job.Services{Disk: disk.Unlimited(), WorkFolder: os.DevNull}}
	if HasOtherRun(a.rt, fresh) || HasOtherRun(unreadable, fresh) {
		t.Error("a folder that was only staged, or that cannot be read, counts as that of another run")
	}
	if err := a.copyEntry(); err != nil {
		t.Fatal(err)
	}
	if got := [3]bool{HasOtherRun(a.rt, fresh), HasOtherRun(a.rt, adopted), HasOtherRun(a.rt, changed)}; got != [3]bool{true, false, true} {
		t.Errorf("for a new, an adopted and a changed lease: got %v, want true, false and true", got)
	}
}

// TestReadEntry: a code can replace the copy of the entry with anything.
func TestReadEntry(t *testing.T) {
	a := newAttempt(t)
	if _, begun := readEntry(a.job.Dir, a.Ref()); begun {
		t.Error("the folder of an attempt that was only staged counts as one that was handed to the batch system")
	}
	a.amend(func(r *record) { r.setBatchID("7") })
	if err := a.copyEntry(); err != nil {
		t.Fatal(err)
	}
	if e, begun := readEntry(a.job.Dir, a.Ref()); !begun || e.BatchID != "7" || len(e.Lease) == 0 {
		t.Errorf("got %+v, %v", e, begun)
	}
	other, _ := json.Marshal(journal.Entry{Job: jobID, Epoch: 2, BatchID: "8"})
	for _, text := range []string{"", "[]", "\x00", string(other), strings.Repeat("x", maxEntryFile+1)} {
		write(t, a.job.Dir.OwnFile(jobdir.AttemptFile), text)
		if e, begun := readEntry(a.job.Dir, a.Ref()); !begun || e.Job != "" || e.BatchID != "" {
			t.Errorf("%.20q: got %+v, %v", text, e, begun)
		}
	}
	if err := errors.Join(os.Remove(a.job.Dir.OwnFile(jobdir.AttemptFile)),
		os.Symlink("/etc/passwd", a.job.Dir.OwnFile(jobdir.AttemptFile))); err != nil {
		t.Fatal(err)
	}
	if e, begun := readEntry(a.job.Dir, a.Ref()); !begun || e.Job != "" {
		t.Errorf("a link: got %+v, %v", e, begun)
	}
}

func TestFindUnclaimed(t *testing.T) {
	rt := &Runtime{Slots: fourSlots(), Services: job.Services{Disk: disk.Unlimited(), WorkFolder: t.TempDir(), Logger: slog.New(slog.DiscardHandler)}}
	known, other := siteapi.AttemptRef{Job: jobID, Epoch: 1}, siteapi.AttemptRef{Job: jobID, Epoch: 2}
	for _, name := range []string{jobdir.Name(known), jobdir.Name(other), "notes", jobID, jobID + "-0", jobID + "-02", jobID + "-x"} {
		if err := os.Mkdir(filepath.Join(rt.WorkFolder, name), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	all, err := FindUnclaimed(rt, []journal.Entry{{Job: jobID, Epoch: 1}})
	if err != nil || len(all) != 1 || all[0].Ref() != other || !all[0].Info().Done {
		t.Errorf("got %v, %v", all, err)
	}

	for i := range maxUnclaimed {
		if err := os.Mkdir(filepath.Join(rt.WorkFolder, fmt.Sprintf("%s-%d", jobID, i+3)), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	if all, err := FindUnclaimed(rt, nil); err != nil || len(all) != maxUnclaimed {
		t.Errorf("got %d attempts, %v", len(all), err)
	}
}
