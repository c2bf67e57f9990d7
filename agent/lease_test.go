package agent

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"consort/agent/agenttest"
	"consort/agent/journal"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

func (w *world) state(parts ...string) string {
	return filepath.Join(append([]string{w.cfg.State}, parts...)...)
}

// lose deletes a part of the agent's state.
func (w *world) lose(names ...string) {
	w.t.Helper()
	for _, name := range names {
		if err := os.RemoveAll(w.state(name)); err != nil {
			w.t.Fatal(err)
		}
	}
}

func folder(ref siteapi.AttemptRef) string { return ref.Job + "-1" }

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// count returns how many requests had a path that ends so.
func (w *world) count(suffix string) (n int) {
	for _, r := range w.c.Requests() {
		if strings.HasSuffix(r, suffix) {
			n++
		}
	}
	return n
}

// TestConfirm: all new leases are confirmed in one call, while the attempts are being prepared.
func TestConfirm(t *testing.T) {
	w := newWorld(t)
	var refs []siteapi.AttemptRef
	for range 4 {
		refs = append(refs, w.c.Queue(w.c.Lease(agenttest.Code(agenttest.Hello))))
	}
	w.start()
	for _, ref := range refs {
		w.c.WaitPhase(ref, "COMPLETED")
	}
	if n := w.count(siteapi.ConfirmPath); n != 1 {
		t.Errorf("%d calls confirmed four leases of one poll", n)
	}
}

// TestNothingRunsUnconfirmed: no job is submitted before the coordinators have confirmed the lease, even if
// everything is prepared.
func TestNothingRunsUnconfirmed(t *testing.T) {
	w := newWorld(t)
	lease, started := w.c.CountingLease(agenttest.Hello)
	ref := w.c.Queue(lease)
	var calls atomic.Int64
	var confirmed atomic.Pointer[time.Time]
	w.c.SetFault(func(r *http.Request) agenttest.Fault {
		if r.URL.Path != siteapi.ConfirmPath {
			return agenttest.None
		}
		testenv.WaitFor(t, "the wrapper", func() bool { return exists(w.state("attempts", folder(ref), "meta", "wrapper")) })
		if calls.Add(1) < 4 {
			return agenttest.Cut
		}
		now := time.Now()
		confirmed.Store(&now)
		return agenttest.None
	})
	w.start()
	j := w.c.WaitPhase(ref, "COMPLETED")
	if j.Facts.Submitted.Before(*confirmed.Load()) || started() != 1 {
		t.Errorf("submitted at %s, confirmed at %s, started %d times", j.Facts.Submitted, confirmed.Load(), started())
	}
}

// TestRestartUnconfirmed: an agent that stopped before the answer has the lease confirmed after its next start.
func TestRestartUnconfirmed(t *testing.T) { restartAt(t, siteapi.ConfirmPath, agenttest.LoseAnswer) }

// TestLeaseTakenBack: an attempt whose lease is not confirmed is removed without a report.
func TestLeaseTakenBack(t *testing.T) {
	w := newWorld(t)
	lease, started := w.c.CountingLease(agenttest.Hello)
	ref := w.c.Queue(lease)
	w.c.SetFault(func(r *http.Request) agenttest.Fault {
		if r.URL.Path == siteapi.ConfirmPath {
			w.c.Change(ref, func(j *agenttest.Job) { j.TakenBack = true })
		}
		return agenttest.None
	})
	w.start()
	w.c.Wait(ref, "the confirmation", func(j agenttest.Job) bool { return j.TakenBack })
	w.waitClean(ref)
	if started() != 0 {
		t.Errorf("the code was started %d times", started())
	}
	for _, last := range []string{"/fail", "/close", "/return", "/report"} {
		if w.count(last) != 0 {
			t.Errorf("there was a call of %s", last)
		}
	}
}

// gate returns a lease whose code waits in the middle until it is let go.
func (w *world) gate(before, after string) (lease siteapi.Lease, started func() int, release func()) {
	w.t.Helper()
	pipe := filepath.Join(w.t.TempDir(), "gate")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		w.t.Fatal(err)
	}
	lease, started = w.c.CountingLease(before + "\nread x < " + pipe + "\n" + after)
	return lease, started, func() {
		w.t.Helper()
		if err := os.WriteFile(pipe, []byte("go\n"), 0); err != nil {
			w.t.Fatal(err)
		}
	}
}

// TestLostJournal: an agent without its journal finds its jobs again. It starts none a second time, and its reports
// are complete.
func TestLostJournal(t *testing.T) {
	for _, c := range []struct {
		name  string
		ended bool     // before the agent starts again
		lost  []string // of its state
	}{
		{"running", false, []string{"journal"}},
		{"running, unknown to the batch system", false, []string{"journal", "batch"}},
		{"ended", true, []string{"journal"}},
		{"ended, unknown to the batch system", true, []string{"journal", "batch"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			stop := w.start()
			lease, started, release := w.gate("echo begun", agenttest.Hello)
			input := []byte("the input\n")
			lease.Inputs = []siteapi.Input{{Name: "data", SHA256: w.c.Content(input), Size: int64(len(input))}}
			ref := w.c.Queue(lease)
			w.c.Wait(ref, "running", func(j agenttest.Job) bool { return j.Phase == "EXECUTING" && started() == 1 })
			stop()
			if c.ended {
				release()
				testenv.WaitFor(t, "the exit file", func() bool { return exists(w.state("attempts", folder(ref), "meta", "exit")) })
			}
			w.lose(c.lost...)
			reports := w.count("/report")
			w.start()
			if !c.ended {
				testenv.WaitFor(t, "a report of the adopted job", func() bool { return w.count("/report") > reports })
				release()
			}
			j := w.c.WaitPhase(ref, "COMPLETED")
			if started() != 1 || string(w.c.Output(ref, "answer.txt")) != "hello\n" ||
				string(j.Logs["stdout"]) != "begun\nout\n" {
				t.Errorf("started %d times, standard output is %q", started(), j.Logs["stdout"])
			}
			f := j.Facts
			if f.Staged.IsZero() || f.BatchID == "" || len(f.Transfers) != 2 || f.ExitCode == nil || len(j.Fragment.Argv) == 0 {
				t.Errorf("the facts are %+v, the arguments %q", f, j.Fragment.Argv)
			}
			w.waitClean(ref)
		})
	}
}

// TestOnlyWorkFolderLeft: an agent that has only the work folder uploads the results in it.
func TestOnlyWorkFolderLeft(t *testing.T) {
	w := newWorld(t)
	w.cfg.Work = filepath.Join(t.TempDir(), "work")
	stop := w.start()
	lease, started, release := w.gate("", agenttest.Hello)
	ref := w.c.Queue(lease)
	w.c.Wait(ref, "running", func(j agenttest.Job) bool { return j.Phase == "EXECUTING" && started() == 1 })
	stop()
	release()
	testenv.WaitFor(t, "the exit file", func() bool { return exists(filepath.Join(w.cfg.Work, folder(ref), "meta", "exit")) })
	w.cfg.State = filepath.Join(t.TempDir(), "state")
	w.start()
	j := w.c.WaitPhase(ref, "COMPLETED")
	if started() != 1 || string(w.c.Output(ref, "answer.txt")) != "hello\n" || j.Facts.Staged.IsZero() {
		t.Errorf("started %d times, the facts are %+v", started(), j.Facts)
	}
}

// TestLostJournalWithoutTrace: there is no trace of the code. Only in the same work folder does this mean that it
// never started.
func TestLostJournalWithoutTrace(t *testing.T) {
	w := newWorld(t)
	w.start() // makes the work folder's id
	w.waitPoll("a poll", func(siteapi.PollRequest) bool { return true })
	work := w.c.Polls()[0].WorkFolderID
	confirmed := func(work string) (siteapi.AttemptRef, func() int) {
		lease, started := w.c.CountingLease(agenttest.Hello)
		return w.c.QueueAs(lease, func(j *agenttest.Job) { j.Confirmed, j.Work = true, work }), started
	}

	ref, started := confirmed(work)
	j := w.c.WaitPhase(ref, "QUEUED")
	if j.Returned == "" || started() != 0 {
		t.Errorf("the lease was not given back, started %d times", started())
	}
	ref, started = confirmed("another")
	j = w.c.WaitPhase(ref, "ERROR")
	if j.Class != "lost" || !j.Elsewhere || started() != 0 {
		t.Errorf("got %s: %s, started %d times", j.Class, j.Message, started())
	}
}

// TestWrongWorkFolder: an agent with attempts does not start without their files, for example when a file system is
// not mounted.
func TestWrongWorkFolder(t *testing.T) {
	w := newWorld(t)
	right := filepath.Join(t.TempDir(), "work")
	w.cfg.Work = right
	stop := w.start()
	lease, started, release := w.gate("", agenttest.Hello)
	ref := w.c.Queue(lease)
	w.c.Wait(ref, "running", func(j agenttest.Job) bool { return j.Phase == "EXECUTING" && started() == 1 })
	stop()
	w.cfg.Work = filepath.Join(t.TempDir(), "work")
	if err := Run(t.Context(), w.cfg); !errors.Is(err, ErrWrongWorkFolder) {
		t.Errorf("got %v", err)
	}
	w.cfg.Work = right
	if err := os.Remove(filepath.Join(right, "ID")); err != nil { // as some sites do with old files
		t.Fatal(err)
	}
	w.start()
	release()
	w.c.WaitPhase(ref, "COMPLETED")
	w.c.WaitForgotten(ref)
	if started() != 1 {
		t.Errorf("started %d times", started())
	}
}

// TestStoppedAgent: the coordinators lease no job to an agent that was stopped.
func TestStoppedAgent(t *testing.T) {
	w := newWorld(t)
	stop := w.start()
	w.waitPoll("a poll", func(siteapi.PollRequest) bool { return true })
	stop()
	// A poll that the agent has cancelled can arrive after its last one.
	last := slices.MaxFunc(w.c.Polls(), func(a, b siteapi.PollRequest) int { return int(a.Number) - int(b.Number) })
	if !last.Drain || last.Problem == "" {
		t.Errorf("the last poll was %+v, want one that drains the site", last)
	}
}

// TestLostJournalBeforeSubmit: a job that was never submitted is not lost, although its folder exists.
func TestLostJournalBeforeSubmit(t *testing.T) {
	w := newWorld(t)
	ref := w.c.Queue(w.c.Lease(agenttest.Code(agenttest.Hello)))
	stop := w.start()
	w.c.WaitPhase(ref, "COMPLETED")
	stop()
	lease, started := w.c.CountingLease(agenttest.Hello)
	work := w.c.Polls()[0].WorkFolderID
	ref = w.c.QueueAs(lease, func(j *agenttest.Job) { j.Confirmed, j.Work = true, work })
	if err := os.MkdirAll(w.state("attempts", folder(ref), "work"), 0o700); err != nil {
		t.Fatal(err)
	}
	w.start()
	if j := w.c.WaitPhase(ref, "QUEUED"); j.Returned == "" || started() != 0 {
		t.Errorf("got %s: %s", j.Class, j.Message)
	}
}

// TestLostJournalDuringWaitForSubmit: the folder has a copy of the entry, but the batch system never got the job.
func TestLostJournalDuringWaitForSubmit(t *testing.T) {
	w := newWorld(t)
	stop := w.start()
	w.waitPoll("a poll", func(siteapi.PollRequest) bool { return true })
	stop()
	lease, work := w.c.Lease(agenttest.Code(agenttest.Hello)), w.c.Polls()[0].WorkFolderID
	ref := w.c.QueueAs(lease, func(j *agenttest.Job) { j.Confirmed, j.Work = true, work })
	own := w.state("attempts", folder(ref), "own")
	entry, err := json.Marshal(journal.Entry{Job: ref.Job, Epoch: ref.Epoch, Stage: journal.Submitting})
	if err := errors.Join(err, os.MkdirAll(own, 0o700), os.WriteFile(own+"/attempt.json", entry, 0o600)); err != nil {
		t.Fatal(err)
	}
	w.start()
	if j := w.c.WaitPhase(ref, "QUEUED"); j.Returned == "" {
		t.Errorf("got %s: %s", j.Class, j.Message)
	}
}

// TestUnclaimedFolders: a folder without a journal entry is removed if the coordinators do not need the attempt, and
// not earlier. A job that runs in it is ended first.
func TestUnclaimedFolders(t *testing.T) {
	w := newWorld(t)
	stop := w.start()
	pid := filepath.Join(t.TempDir(), "pid")
	lease, started := w.c.CountingLease("echo $$ >" + pid + "; exec sleep 600")
	ref := w.c.Queue(lease)
	w.c.Wait(ref, "running", func(agenttest.Job) bool { return started() == 1 && exists(pid) })
	stop()
	w.lose("journal")
	w.c.Change(ref, func(j *agenttest.Job) { j.Stale = true })
	var refused atomic.Int64
	w.c.SetFault(func(r *http.Request) agenttest.Fault {
		if refused.Add(1) > 3 {
			return agenttest.None
		}
		if !exists(w.state("attempts", folder(ref), "meta")) {
			t.Error("the folder of a living job was removed before the coordinators had answered")
		}
		return agenttest.Refuse
	})
	w.start()
	testenv.WaitFor(t, "the end of the folder", func() bool { return len(w.attempts()) == 0 })
	if running(t, pid) {
		t.Error("the code runs in a folder that was removed")
	}
}

// running reports whether the process runs whose number is in a file.
func running(t *testing.T, file string) bool {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	status, err := os.ReadFile("/proc/" + strings.TrimSpace(string(data)) + "/status")
	return err == nil && !strings.Contains(string(status), "State:\tZ")
}

// TestCancelWithoutJournalEntry: the user ends a job that is not in the journal any more.
func TestCancelWithoutJournalEntry(t *testing.T) {
	for _, c := range []struct {
		name string
		lost []string
		keep bool // then the polls do not name folders without entry
	}{
		{"folder in the polls", []string{"journal"}, false},
		{"folder not in the polls", []string{"journal"}, true},
		{"unknown to the batch system", []string{"journal", "batch"}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			stop := w.start()
			pid := filepath.Join(t.TempDir(), "pid")
			lease, started := w.c.CountingLease("echo partial >answer.txt; echo $$ >" + pid + "; exec sleep 600")
			ref := w.c.Queue(lease)
			w.c.Wait(ref, "running", func(agenttest.Job) bool { return started() == 1 && exists(pid) })
			stop()
			w.lose(c.lost...)
			w.c.Change(ref, func(j *agenttest.Job) { j.Phase = "ABORTED" })
			w.cfg.Keep = c.keep
			w.start()
			j := w.c.WaitPhase(ref, "ABORTED")
			if running(t, pid) {
				t.Error("the end was reported while the code was running")
			}
			if j.Facts.Ended.IsZero() || string(w.c.Output(ref, "answer.txt")) != "partial\n" || len(j.Parts[0]) != 1 {
				t.Errorf("the facts are %+v, the outputs %+v", j.Facts, j.Parts)
			}
		})
	}
}

// TestForgetRunningJob: after the deletion of a running job, everything of it is removed, and no end is reported.
func TestForgetRunningJob(t *testing.T) {
	w := newWorld(t)
	w.start()
	pid := filepath.Join(t.TempDir(), "pid")
	lease, started := w.c.CountingLease("echo partial >answer.txt; echo $$ >" + pid + "; exec sleep 600")
	ref := w.c.Queue(lease)
	w.c.Wait(ref, "running", func(agenttest.Job) bool { return started() == 1 && exists(pid) })
	w.c.SetFault(func(r *http.Request) agenttest.Fault {
		if strings.HasSuffix(r.URL.Path, "/offsets") || strings.Contains(r.URL.Path, "/logs/") {
			w.c.Change(ref, func(j *agenttest.Job) { j.Stale = true })
		}
		return agenttest.None
	})
	w.c.Change(ref, func(j *agenttest.Job) { j.Phase = "ABORTED" })
	testenv.WaitFor(t, "the end of the folder", func() bool { return len(w.attempts()) == 0 })
	if w.c.Job(ref).EndReported || running(t, pid) {
		t.Error("the end was reported, or the code is running")
	}
}

// TestRestoredCoordinator: the coordinators were restored from a backup, and do not have the end of the attempt.
func TestRestoredCoordinator(t *testing.T) {
	for _, c := range []struct {
		name, script, phase, again string
		lose                       bool // the site's files, too
	}{
		{"completed", agenttest.Hello, "COMPLETED", "COMPLETED", false},
		{"failed", agenttest.Hello + "exit 2", "ERROR", "ERROR", false},
		{"a file is gone", agenttest.Hello + "mkdir parts; echo x >parts/1.txt", "COMPLETED", "ERROR", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			lease, started := w.c.CountingLease(c.script)
			ref := w.c.QueueAs(lease, func(j *agenttest.Job) { j.KeepAttempt = true })
			stop := w.start()
			first := w.c.WaitPhase(ref, c.phase)
			testenv.WaitFor(t, "the answer in the journal", func() bool {
				return len(w.search(`"stage":"committed"`))+len(w.search(`"stage":"closed"`)) > 0
			})
			stop()
			if c.lose {
				if err := os.Remove(w.state("attempts", folder(ref), "work", "parts", "1.txt")); err != nil { // no required output
					t.Fatal(err)
				}
			}
			w.c.Restore(ref)
			w.start()
			j := w.c.WaitPhase(ref, c.again)
			if started() != 1 {
				t.Errorf("started %d times", started())
			}
			if c.lose {
				if j.Class != "lost" {
					t.Errorf("got %s: %s", j.Class, j.Message)
				}
				return
			}
			if got := w.c.Output(ref, "answer.txt"); string(got) != "hello\n" || string(j.Logs["stderr"]) != "err\n" ||
				j.Class != first.Class {
				t.Errorf("got %s, %q and %q", j.Class, got, j.Logs["stderr"])
			}
			w.c.Change(ref, func(j *agenttest.Job) { j.KeepAttempt = false })
			w.waitClean(ref)
		})
	}
}

// TestIncompleteCommit: the coordinators lost the files before the last message.
func TestIncompleteCommit(t *testing.T) {
	for at, script := range map[string]string{"/manifest": agenttest.Hello, "/commit": agenttest.Hello,
		"/fail": agenttest.Hello + "exit 2"} {
		t.Run(strings.Trim(at, "/"), func(t *testing.T) {
			w := newWorld(t)
			lease, started := w.c.CountingLease(script)
			ref := w.c.Queue(lease)
			var once atomic.Bool
			w.c.SetFault(func(r *http.Request) agenttest.Fault {
				if strings.HasSuffix(r.URL.Path, at) && once.CompareAndSwap(false, true) {
					w.c.LoseFiles(ref)
				}
				return agenttest.None
			})
			w.start()
			j := w.c.Wait(ref, "the end", func(j agenttest.Job) bool { return j.EndReported })
			if string(w.c.Output(ref, "answer.txt")) != "hello\n" || len(j.Parts[0]) != 1 || started() != 1 || !once.Load() {
				t.Errorf("got %s %s: %s, started %d times", j.Phase, j.Class, j.Message, started())
			}
		})
	}
}

// TestSealedBeforePowerCut: the answer to the seal was lost, and the site's copy of an output has changed. The sealed
// file counts.
func TestSealedBeforePowerCut(t *testing.T) {
	w := newWorld(t)
	ref := w.c.Queue(w.c.Lease(agenttest.Code(agenttest.Hello)))
	sealed := make(chan struct{})
	var once atomic.Bool
	w.c.SetFault(func(r *http.Request) agenttest.Fault {
		if strings.HasSuffix(r.URL.Path, "/seal") && once.CompareAndSwap(false, true) {
			defer close(sealed)
			return agenttest.LoseAnswer
		}
		if once.Load() {
			return agenttest.Cut
		}
		return agenttest.None
	})
	stop := w.start()
	<-sealed
	w.c.Wait(ref, "sealed", func(j agenttest.Job) bool { return j.Sealed != nil })
	stop()
	if err := os.Truncate(w.state("attempts", folder(ref), "work", "answer.txt"), 0); err != nil {
		t.Fatal(err)
	}
	w.c.SetFault(nil)
	w.start()
	j := w.c.WaitPhase(ref, "COMPLETED")
	if string(w.c.Output(ref, "answer.txt")) != "hello\n" || j.Parts[0][0].Size != 6 {
		t.Errorf("the manifest is %+v", j.Parts)
	}
}

// TestForgedManifest: a code cannot make the agent send other files of the site by writing a manifest.
func TestForgedManifest(t *testing.T) {
	w := newWorld(t)
	w.start()
	ref := w.c.Queue(w.c.Lease(agenttest.Code(agenttest.Hello +
		`echo '[{"output":"answer","path":"../meta/wrapper","size":1}]' > ../own/manifest.json || :`)))
	if j := w.c.WaitPhase(ref, "COMPLETED"); len(j.Parts[0]) != 1 || j.Parts[0][0].Path != "answer.txt" {
		t.Errorf("the manifest is %+v", j.Parts)
	}
}

// TestIncompleteOutputs: the outputs that exist of a job that does not succeed are stored, and the job always ends.
func TestIncompleteOutputs(t *testing.T) {
	w := newWorld(t)
	w.start()
	const some = "mkdir parts; echo one >parts/1.txt; echo two >parts/2.txt\n"
	testenv.WithPatience(t, time.Second, func(limit time.Duration) error {
		slow := w.c.Lease(agenttest.Code(some + "sleep 600"))
		slow.RunLimitSeconds = int64(limit.Seconds())
		j := w.c.WaitPhase(w.c.Queue(slow), "ERROR")
		if j.Class != "run-limit" || len(j.Parts[0]) != 2 || j.Fragment.ManifestHash == "" {
			return fmt.Errorf("got %s: %s, with the outputs %+v and the hash %q; want two outputs at the run limit",
				j.Class, j.Message, j.Parts, j.Fragment.ManifestHash)
		}
		return nil
	})

	retried := w.c.Lease(agenttest.Code(some + "exit 75"))
	retried.RetryClasses = []definition.Class{"lost", "site-transient"}
	many := w.c.Lease(agenttest.Code(some + agenttest.Hello))
	many.MaxFiles = 2
	for _, c := range []struct {
		name  string
		lease siteapi.Lease
		class string
		files int
	}{
		{"failed", w.c.Lease(agenttest.Code(some + "exit 2")), "user", 2},
		{"a required output is missing", w.c.Lease(agenttest.Code(some)), "definition", 2},
		{"another attempt follows", retried, "site-transient", 0},
		{"over the limits", many, "quota", 2},
		{"unreadable", w.c.Lease(agenttest.Code(some + "rm parts/1.txt; mkfifo parts/1.txt; exit 2")), "user", 1},
		{"none", w.c.Lease(agenttest.Code("exit 2")), "user", 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			ref := w.c.Queue(c.lease)
			j := w.c.WaitPhase(ref, "ERROR")
			if j.Class != c.class || len(j.Parts[0]) != c.files {
				t.Errorf("got %s: %s, with the outputs %+v", j.Class, j.Message, j.Parts)
			}
			if (j.Fragment.ManifestHash != "") != (c.files > 0) {
				t.Errorf("the fragment's hash of the manifest is %q", j.Fragment.ManifestHash)
			}
		})
	}
}

// TestEndWithoutContact: a job that must not run for long without the coordinators is cancelled, and its failure has
// the reason.
func TestEndWithoutContact(t *testing.T) {
	w := newWorld(t)
	w.start()
	pid := filepath.Join(t.TempDir(), "pid")
	lease, started := w.c.CountingLease("echo $$ >" + pid + "; exec sleep 600")
	lease.SilenceSeconds = 2
	ref := w.c.Queue(lease)
	w.c.Wait(ref, "running", func(agenttest.Job) bool { return started() == 1 && exists(pid) })
	w.c.SetFault(func(*http.Request) agenttest.Fault { return agenttest.Cut })
	w.c.CutConnections()
	testenv.WaitFor(t, "the end of the code", func() bool { return !running(t, pid) })
	w.c.SetFault(nil)
	if j := w.c.WaitPhase(ref, "ERROR"); j.Class != "lost" ||
		!strings.Contains(j.Message, "no contact with the coordinators for 2s") {
		t.Errorf("got %s: %s", j.Class, j.Message)
	}
}

// TestRunSeconds: a poll reports for how long the code has been running.
func TestRunSeconds(t *testing.T) {
	w := newWorld(t)
	stop := w.start()
	lease, started, release := w.gate("", agenttest.Hello)
	ref := w.c.Queue(lease)
	w.c.Wait(ref, "running", func(j agenttest.Job) bool { return j.Phase == "EXECUTING" && started() == 1 })
	begun := w.c.Job(ref).Facts.Started
	testenv.WaitFor(t, "the second second", func() bool { return time.Since(begun) > 1100*time.Millisecond })
	stop()
	w.start() // asks the batch system at once
	w.c.WaitPhase(w.c.Queue(w.c.Lease(agenttest.Code(agenttest.Hello))), "COMPLETED")
	w.waitPoll("a poll with the time", func(p siteapi.PollRequest) bool {
		return slices.ContainsFunc(p.Attempts, func(i siteapi.AttemptInfo) bool {
			return i.RunSeconds > 0 && i.RunSeconds <= int64(time.Since(begun).Seconds())
		})
	})
	release()
	w.c.WaitPhase(ref, "COMPLETED")
}

// TestMissingCapabilities: a job never runs with fewer resources than it requests.
func TestMissingCapabilities(t *testing.T) {
	w := newWorld(t)
	w.start()
	for what, change := range map[string]func(*siteapi.Resources){
		"1 GPUs":  func(r *siteapi.Resources) { r.GPUs = 1 },
		"2 nodes": func(r *siteapi.Resources) { r.Nodes = 2 },
	} {
		lease, started := w.c.CountingLease(agenttest.Hello)
		change(&lease.Resources)
		j := w.c.WaitPhase(w.c.Queue(lease), "ERROR")
		if j.Class != "site-config" || !strings.Contains(j.Message, what) || started() != 0 {
			t.Errorf("%s: got %s: %s, started %d times", what, j.Class, j.Message, started())
		}
	}
	for what, add := range map[string][2]string{
		"MPI":       {"[run]\n", "[run]\nlauncher = \"mpi\"\n"},
		"container": {"[run]\n", "[[software]]\nname = \"x\"\nimage = \"docker://x\"\n[run]\n"},
	} {
		files := agenttest.Code(agenttest.Hello + " # " + what)
		files["definition.toml"] = strings.Replace(files["definition.toml"], add[0], add[1], 1)
		j := w.c.WaitPhase(w.c.Queue(w.c.Lease(files)), "ERROR")
		if j.Class != "site-config" || !strings.Contains(j.Message, what) {
			t.Errorf("%s: got %s: %s", what, j.Class, j.Message)
		}
	}
	s := w.c.Polls()[0].Capabilities
	// Whether jobs can be isolated depends on the machine.
	features := slices.DeleteFunc(slices.Clone(s.Features), func(f string) bool { return f == siteapi.FeatureIsolation })
	if s.Nodes != 1 || s.GPUs != 0 || s.ScratchBytes <= 0 ||
		!slices.Equal(features, []string{"level 2", "level 3", "level 4", "level 5", "level 6", "level 7",
			"level 8", "level 9", "level 10", "level 11", "level 12", "level 13", siteapi.FeatureUnpack}) {
		t.Errorf("the site says that it serves %+v", s)
	}
}

// TestSecrets: the value of a secret parameter is only in the attempt's file for secrets, and is deleted after the
// end of the code.
func TestSecrets(t *testing.T) {
	const value = "correct-horse-battery-staple"
	w := newWorld(t)
	w.cfg.Keep = true
	files := agenttest.Code("")
	files["run.sh"] = "#!/bin/sh\ngrep -q " + value[:7] + " $CONSORT_SECRETS && " + strings.TrimSpace(agenttest.Hello) + "\n"
	files["definition.toml"] = strings.Replace(files["definition.toml"], "[[input]]",
		"[[parameter]]\nname = \"password\"\ntype = \"string\"\nsecret = true\nrequired = true\n[[input]]", 1)
	blocker, _, release := w.gate("", agenttest.Hello)
	blocker.Resources.Cores = 4
	blocked := w.c.Queue(blocker)
	w.start()
	w.c.Wait(blocked, "running", func(j agenttest.Job) bool { return j.Phase == "EXECUTING" })

	lease := w.c.Lease(files, siteapi.Parameter{Name: "password", Secret: true})
	ref := w.c.QueueAs(lease, func(j *agenttest.Job) {
		j.Secrets = []siteapi.Parameter{{Name: "password", Values: []string{value}, Secret: true}}
	})
	testenv.WaitFor(t, "the attempt in the batch system's queue", func() bool { return w.count(ref.Job+"/1/report") > 0 })
	own := w.state("attempts", folder(ref), "meta", "secrets.json")
	if found := w.search(value); !slices.Equal(found, []string{own}) {
		t.Errorf("while the job is queued the value is in %v", found)
	}
	release()
	w.c.WaitPhase(blocked, "COMPLETED")
	w.c.WaitPhase(ref, "COMPLETED")
	if found := w.search(value); len(found) != 0 {
		t.Errorf("after the end the value is in %v", found)
	}
}

// search returns the files of the agent's state that hold a text.
func (w *world) search(text string) (found []string) {
	w.t.Helper()
	err := filepath.WalkDir(w.cfg.State, func(path string, d os.DirEntry, err error) error {
		if errors.Is(err, os.ErrNotExist) || err == nil && !d.Type().IsRegular() {
			return nil
		}
		if err != nil {
			return err
		}
		data, err := os.ReadFile(path)
		if strings.Contains(string(data), text) {
			found = append(found, path)
		}
		return err
	})
	if err != nil {
		w.t.Fatal(err)
	}
	return found
}
