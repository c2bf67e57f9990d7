package state

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"consort/coordinator/command"
)

// hangingWrites is a log handler that stops Badger while it writes a commit, until the test ends the write.
type hangingWrites struct {
	slog.Handler
	hang    chan struct{} // one value for each write that hangs
	started chan struct{}
	finish  chan struct{}
}

func (h *hangingWrites) Enabled(context.Context, slog.Level) bool { return true }

func (h *hangingWrites) Handle(_ context.Context, r slog.Record) error {
	if r.Message != "Writing to memtable" {
		return nil
	}
	select {
	case <-h.hang:
		h.started <- struct{}{}
		<-h.finish
	default:
	}
	return nil
}

// TestReadWhileWriting: queries are answered while a batch is written to disk, from the state before it.
func TestReadWhileWriting(t *testing.T) {
	writes := &hangingWrites{Handler: slog.DiscardHandler, hang: make(chan struct{}, 1), started: make(chan struct{}),
		finish: make(chan struct{})}
	w := newTestStore(t).setUp()
	w.s.Close()
	cfg := w.s.cfg
	cfg.Logger = slog.New(writes)
	var err error
	if w.s, err = Open(cfg); err != nil {
		t.Fatal(err)
	}
	w.ok(createJob(0))

	writes.hang <- struct{}{}
	entry, applied := w.entry(command.New("", createJob(1))), make(chan error)
	go func() {
		_, err := w.s.ApplyBatch([]Entry{entry})
		applied <- err
	}()
	select {
	case <-writes.started:
	case <-applied:
		t.Fatal("Badger no longer logs the message at which this test holds the write")
	}
	read := make(chan int)
	go func() { read <- w.countJobs() }()
	select {
	case n := <-read:
		if n != 1 {
			t.Errorf("%d jobs while the second one is written, want 1", n)
		}
		close(writes.finish)
	case <-time.After(time.Minute):
		t.Error("queries wait for the write")
		close(writes.finish)
		<-read
	}
	if err := <-applied; err != nil {
		t.Fatal(err)
	}
	if n := w.countJobs(); n != 2 {
		t.Errorf("%d jobs after the write, want 2", n)
	}
}

// countJobs counts the jobs by every kind of query: the list, the records, the index in memory and a snapshot.
func (w *testStore) countJobs() int {
	listed, records := 0, 0
	err := w.s.View(func(v *View) error {
		for range v.List(ListQuery{AllOwners: true, Phases: []string{"PENDING", "QUEUED"}}) {
			listed++
		}
		for n := range 2 {
			if _, err := v.Job(jobID(n)); err == nil {
				records++
			}
		}
		return nil
	})
	snapshot, snapshotErr := w.s.Snapshot()
	if err != nil || snapshotErr != nil || listed != records {
		w.t.Errorf("%d jobs in the list, %d records, errors %v and %v", listed, records, err, snapshotErr)
		return -1
	}
	defer snapshot.Close()
	if applied, _ := w.s.Applied(); applied != snapshot.Index() {
		w.t.Errorf("entry %d in the snapshot, %d in the state", snapshot.Index(), applied)
	}
	return records
}
