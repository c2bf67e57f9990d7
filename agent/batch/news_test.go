package batch

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// TestNews: the end of a job shows at once if its wrapper announces it, and otherwise within the gap of the queries.
func TestNews(t *testing.T) {
	simulateArrays(t, func(w *arraySite) {
		for _, isAnnounced := range []bool{true, false} {
			j := w.follow()
			w.submit(j)
			w.start(j, j.Ref().ID)
			w.await("the start", time.Second, func() bool { return j.Verdict().State == Running })
			w.system.change(j.Ref().ID, func(s *Status) { s.State = Running })
			time.Sleep(time.Minute + time.Second)

			limit := time.Second
			w.exit(j, j.Ref().ID, 0, "-")
			if !isAnnounced {
				limit += w.cfg.QueryGap
				if err := os.RemoveAll(filepath.Join(w.dir, newsFolder)); err != nil {
					w.Fatal(err)
				}
			}
			w.awaitEnd(j, Exited, limit)
		}
	})
}

// TestRoomNeverComes: the job says what it waits for, and at its end why it has no report.
func TestRoomNeverComes(t *testing.T) {
	simulateArrays(t, func(w *arraySite) {
		j := w.follow()
		w.submit(j)
		w.start(j, j.Ref().ID)
		if err := os.Chmod(j.spec.Dir, 0o700|os.ModeSticky); err != nil {
			w.Fatal(err)
		}
		w.await("the wait for room", time.Minute, func() bool { return j.Verdict().WaitsForRoom })
		w.system.change(j.Ref().ID, func(s *Status) { s.State, s.Cause = Ended, Exited })
		if r := w.awaitEnd(j, Unknown, time.Hour); r.Reason != noRoomReason {
			w.Errorf("the reason is %q, want %q", r.Reason, noRoomReason)
		}
	})
}

// TestProgressIsAnnounced: without the announcement, an agent on NFS would see the first report seconds later.
func TestProgressIsAnnounced(t *testing.T) {
	t.Parallel()
	a := newAttempt(t, []string{"/bin/sh"}, "sh", "-c", `echo 0.5 >"$0/progress"; until [ -e go ]; do sleep 0.1; done`)
	a.dir = filepath.Join(t.TempDir(), "job", "meta")
	a.Args = append(a.Args, a.dir)
	if err := errors.Join(os.MkdirAll(a.dir, 0o700), os.Mkdir(newsOf(a.dir), 0o700)); err != nil {
		t.Fatal(err)
	}

	wrapper := a.start(t)
	waitFor(t, func() bool { return hasFile(newsOf(a.dir), Spec{Job: a.Job, Epoch: a.Epoch}.key()+".progress") })
	writeBelow(t, a.WorkDir, "go", "")
	if err := wrapper.Wait(); err != nil {
		t.Errorf("the wrapper has ended with %v, want no error", err)
	}
}
