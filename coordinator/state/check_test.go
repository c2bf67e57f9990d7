package state

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"consort/coordinator/command"
	"consort/coordinator/state/badgerfiles"
)

// damageMarker is a text that compression leaves as it is.
const damageMarker = "QZXJKVWY"

// markedStore creates many jobs, of which mark gives one the marker. It closes the store, and returns the configuration
// to open it again.
func markedStore(t *testing.T, mark func(*command.CreateJob)) Config {
	w := newTestStore(t).setUp()
	for n := range 600 {
		c := createJob(n)
		c.Parameters = []*command.Parameter{{Name: "text", Values: []string{sha(c.Id)}}}
		if n == 300 {
			mark(c)
		}
		w.ok(c)
	}
	if err := w.s.Close(); err != nil {
		t.Fatal(err)
	}
	return w.s.cfg
}

// damage changes the first marker in the table of a store, which may be open.
func damage(t *testing.T, cfg Config) {
	table, err := os.OpenFile(filepath.Join(cfg.Dir, "db-1", "000001.sst"), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	data, err := io.ReadAll(table)
	if err == nil {
		_, err = table.WriteAt([]byte("R"), int64(bytes.Index(data, []byte(damageMarker))))
	}
	if err := errors.Join(err, table.Close()); err != nil {
		t.Fatal(err)
	}
}

func damagedStore(t *testing.T, mark func(*command.CreateJob)) Config {
	cfg := markedStore(t, mark)
	damage(t, cfg)
	return cfg
}

// merge lets Badger merge all tables, without the check with which Erase begins.
func merge(s *Store) error { return errors.Join(s.flushMemoryTable(), s.current.Flatten(1)) }

func markParameter(c *command.CreateJob) { c.Parameters[0].Values[0] = damageMarker }

func wantDamage(t *testing.T, err error) {
	t.Helper()
	if !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), "000001.sst") || strings.Contains(err.Error(), "\n") {
		t.Errorf("got %v, want one line that names the damaged table", err)
	}
}

func TestDamagedJobIndexPreventsStart(t *testing.T) {
	_, err := Open(damagedStore(t, func(c *command.CreateJob) { c.Owner = damageMarker }))
	wantDamage(t, err)
}

// TestDamageIsFoundAfterStart: damage that a start does not read is found in the background. It reaches no snapshot,
// and prevents the next start.
func TestDamageIsFoundAfterStart(t *testing.T) {
	cfg := damagedStore(t, markParameter)
	s := openStore(t, cfg.Dir)
	wantDamage(t, s.WaitChecked(t.Context()))

	snapshot, err := s.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	_, err = snapshot.WriteTo(io.Discard)
	wantDamage(t, err)
	snapshot.Close()

	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	_, err = Open(cfg)
	wantDamage(t, err)
}

// TestMergeWaitsForCheck lets Badger merge a damaged table before the check has read it.
func TestMergeWaitsForCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := damagedStore(t, markParameter)
		cfg.delayCheck = make(chan struct{})
		s, err := Open(cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()

		merged := make(chan error, 1)
		go func() { merged <- merge(s) }()
		time.Sleep(time.Minute)
		if len(merged) > 0 {
			t.Error("the tables were merged before the check")
		}
		close(cfg.delayCheck)
		if err := s.WaitChecked(t.Context()); !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), "checksum") {
			t.Errorf("got %v, want a wrong checksum", err)
		}
		<-merged
	})
}

// TestInterruptedCheck: if a process ended during the check, the next start finds the damage before Badger reads it.
func TestInterruptedCheck(t *testing.T) {
	cfg := damagedStore(t, markParameter)
	cfg.delayCheck = make(chan struct{})
	interrupted, err := checkFiles(cfg, filepath.Join(cfg.Dir, "db-1"))
	if err != nil {
		t.Fatal(err)
	}
	_, err = Open(testConfig(t, cfg.Dir))
	wantDamage(t, err)
	close(cfg.delayCheck)
	<-interrupted.done
}

// TestDamageWhileOpen: whatever meets the damage first, it is reported and prevents the next start.
func TestDamageWhileOpen(t *testing.T) {
	for _, c := range []struct {
		name   string
		meet   func(*testing.T, *Store)
		within time.Duration
	}{
		{"nothing", func(*testing.T, *Store) {}, checkEvery},
		{"erasure", func(t *testing.T, s *Store) { wantDamage(t, s.Erase()) }, 0},
		{"merge", func(t *testing.T, s *Store) {
			err := merge(s)
			if _, gone := os.Stat(filepath.Join(s.cfg.Dir, "db-1", "000001.sst")); err != nil || gone == nil {
				t.Errorf("the merge returned %v, and must have removed the damaged table", err)
			}
		}, 0},
		{"snapshot", func(t *testing.T, s *Store) {
			snapshot, err := s.Snapshot()
			if err == nil {
				_, err = snapshot.WriteTo(io.Discard)
				snapshot.Close()
			}
			wantDamage(t, err)
		}, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg := markedStore(t, markParameter)
				s := openStore(t, cfg.Dir)
				if err := s.currentCheck().repeat(t.Context()); err != nil {
					t.Fatalf("the check before the damage: got %v, want no error", err)
				}

				damage(t, cfg)
				c.meet(t, s)
				ctx, cancel := context.WithTimeout(t.Context(), c.within+time.Second)
				defer cancel()
				wantDamage(t, s.WatchDamage(ctx))

				if err := s.Close(); err != nil {
					t.Fatal(err)
				}
				_, err := Open(cfg)
				wantDamage(t, err)
			})
		})
	}
}

// TestMergeIsNoDamage: a check does not take the tables that a merge removes for damaged ones.
func TestMergeIsNoDamage(t *testing.T) {
	w := newTestStore(t).setUp()
	ctx, stop := context.WithCancel(t.Context())
	var checker sync.WaitGroup
	checks := 0
	checker.Go(func() {
		for ; ctx.Err() == nil; checks++ {
			if err := badgerfiles.CheckOpen(t.Context(), w.s.currentCheck().dir); err != nil {
				t.Errorf("a check during merges: got %v, want no error", err)
			}
		}
	})

	for n := range 10 {
		w.ok(createJob(n))
		if err := merge(w.s); err != nil {
			t.Error(err)
		}
	}
	stop()
	if checker.Wait(); checks == 0 {
		t.Error("no check ran during the merges")
	}
}
