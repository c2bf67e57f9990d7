package batch

import (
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
