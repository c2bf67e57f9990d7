package state

import (
	"errors"
	"slices"
	"testing"

	"consort/coordinator/command"
)

// TestEachWriteIsSynced: no transaction is written before the one before it is synced, and results are shown first.
func TestEachWriteIsSynced(t *testing.T) {
	w := newTestStore(t)
	var steps []string
	db := w.s.current
	synced := db.MaxVersion()
	db.sync = func() error {
		if written := db.MaxVersion() - synced; written != 1 {
			t.Errorf("a sync follows %d transactions, want 1", written)
		}
		synced, steps = db.MaxVersion(), append(steps, "sync")
		return nil
	}

	split := []Entry{w.entry(command.New("", &command.MarkState{})), w.entry(command.New("", &command.LeaderStarted{}))}
	err := w.s.ApplyAndShow(split, func([]any) {
		if index, _ := w.s.Applied(); index != w.index {
			t.Errorf("queries see entry %d when the results are shown, want %d", index, w.index)
		}
		steps = append(steps, "show")
	})
	if err := errors.Join(err, w.s.StoreConfiguration(w.index+1, []byte("members")), w.s.MarkRestored()); err != nil {
		t.Fatal(err)
	}
	if want := []string{"sync", "show", "sync", "sync", "sync"}; !slices.Equal(steps, want) {
		t.Errorf("steps %v, want %v", steps, want)
	}
}

func TestFailedSyncHalts(t *testing.T) {
	w, failure := newTestStore(t), errors.New("disk failure")
	w.s.current.sync = func() error { return failure }
	for _, batch := range []string{"first", "second"} {
		if _, err := w.s.ApplyBatch([]Entry{w.entry(command.New("", &command.LeaderStarted{}))}); !errors.Is(err, failure) {
			t.Errorf("%s batch: got %v, want the error of the sync", batch, err)
		}
		w.s.current.sync = nil
	}
}
