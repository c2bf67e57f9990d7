package agent

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"consort/agent/agenttest"
	"consort/agent/audit"
	"consort/agent/batch"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

// submitFunc submits one job to a batch system.
type submitFunc func(context.Context, batch.System, batch.Spec) batch.Result

// observedSystem lets a test act at each submit. It is no batch.Notifier, so the Tracker treats it like a cluster.
type observedSystem struct {
	batch.System
	submit submitFunc
}

func (s observedSystem) Submit(ctx context.Context, spec batch.Spec) batch.Result {
	return s.submit(ctx, s.System, spec)
}

// observeSubmits makes the site use an observedSystem with the system local, whose state is on another disk.
func (w *world) observeSubmits(submit submitFunc) {
	original, dir := batchSystems[systemLocal], w.t.TempDir()
	observed := original
	observed.open = func(a *Agent, _ string, opened *closers) (batch.System, error) {
		system, err := original.open(a, dir, opened)
		return observedSystem{system, submit}, err
	}
	batchSystems[systemLocal], w.cfg.Batch.QueryGap = observed, 100*time.Millisecond
	w.t.Cleanup(func() { batchSystems[systemLocal] = original })
}

// TestFullJournalAfterSubmit: the disk of the journal is full from the submit until the code has ended.
func TestFullJournalAfterSubmit(t *testing.T) {
	testenv.NeedRoot(t, "to mount a small disk")
	w := newWorld(t)
	w.cfg.Work, w.cfg.State = t.TempDir(), t.TempDir()
	if err := syscall.Mount("tmpfs", w.cfg.State, "tmpfs", 0, "size=8m,mode=700"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(w.cfg.State, syscall.MNT_DETACH) })

	filler := filepath.Join(w.cfg.State, "filler")
	var submits atomic.Int32
	w.observeSubmits(func(ctx context.Context, system batch.System, spec batch.Spec) batch.Result {
		if submits.Add(1) == 1 {
			_ = os.Remove(filepath.Join(w.cfg.State, "room")) // with the ballast, the second write would succeed
			if err := os.WriteFile(filler, make([]byte, 9<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
				t.Errorf("fill the disk: %v, want %v", err, syscall.ENOSPC)
			}
		}
		return system.Submit(ctx, spec)
	})
	failures := &lineCounter{text: "write the journal"}
	w.cfg.Logger = failures.logger()
	w.start()

	// With the long parameter, no entry fits into the last block of the journal.
	ref := w.c.Queue(w.c.Lease(agenttest.Code(agenttest.Hello),
		siteapi.Parameter{Name: "mark", Values: []string{strings.Repeat("x", 4000)}}))
	w.c.Wait(ref, "two failed writes of the journal", func(agenttest.Job) bool { return failures.count.Load() >= 2 })
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	w.c.WaitPhase(ref, "COMPLETED")
	audited := slices.DeleteFunc(w.events(ref), func(e audit.Event) bool { return e.Event != audit.Submitted })
	if submits.Load() != 1 || len(audited) > 1 {
		t.Errorf("%d submits, and %d in the audit file; want one", submits.Load(), len(audited))
	}
}

// lineCounter counts the lines of a log that have a text.
type lineCounter struct {
	text  string
	count atomic.Int32
}

func (c *lineCounter) logger() *slog.Logger { return slog.New(slog.NewTextHandler(c, nil)) }

func (c *lineCounter) Write(line []byte) (int, error) {
	if strings.Contains(string(line), c.text) {
		c.count.Add(1)
	}
	return len(line), nil
}

// TestLateJobDuringPreparation: an agent ends during a submit. The next one finds no job, and has just emptied the
// working directory when the job of that submit starts.
func TestLateJobDuringPreparation(t *testing.T) {
	w := newWorld(t)
	firstWrapper := make(chan []byte, 1)
	var submits atomic.Int32
	w.observeSubmits(func(ctx context.Context, system batch.System, spec batch.Spec) batch.Result {
		if submits.Add(1) > 1 {
			return system.Submit(ctx, spec)
		}
		script, err := os.ReadFile(spec.Wrapper)
		firstWrapper <- script
		<-ctx.Done()
		return batch.Result{Err: errors.Join(batch.ErrAmbiguous, err)}
	})
	stop := w.start()

	files := agenttest.Code(agenttest.Hello) // the preparation fetches secrets after it has emptied the folders
	files["definition.toml"] += "[[parameter]]\nname = 'key'\ntype = 'string'\nsecret = true\nrequired = true\n"
	ref := w.c.QueueAs(w.c.Lease(files, siteapi.Parameter{Name: "key", Secret: true}), func(j *agenttest.Job) {
		j.Secrets = []siteapi.Parameter{{Name: "key", Values: []string{"value"}, Secret: true}}
	})
	w.c.Wait(ref, "the first submit", func(agenttest.Job) bool { return len(firstWrapper) > 0 })
	stop()

	w.c.SetFault(func(r *http.Request) agenttest.Fault {
		if strings.HasSuffix(r.URL.Path, "/secrets") && len(firstWrapper) > 0 {
			late := exec.Command("/bin/sh", "-c", string(<-firstWrapper))
			if out, err := late.CombinedOutput(); late.ProcessState.ExitCode() != 75 {
				t.Errorf("the late wrapper: %v, %s; want the exit code 75 of a second start", err, out)
			}
		}
		return agenttest.None
	})
	w.start()
	w.c.WaitPhase(ref, "COMPLETED")
	if len(firstWrapper) > 0 {
		t.Error("the late job has not started")
	}
}
