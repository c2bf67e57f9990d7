package state

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"consort/coordinator/command"
)

// damageMarker is a text that compression leaves as it is.
const damageMarker = "QZXJKVWY"

// damagedStore creates many jobs, of which mark gives one the marker. It closes the store, changes the first marker in
// its table, and returns the configuration to open it again.
func damagedStore(t *testing.T, mark func(*command.CreateJob)) Config {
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

	path := filepath.Join(w.s.cfg.Dir, "db-1", "000001.sst")
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	data[bytes.Index(data, []byte(damageMarker))]++
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return w.s.cfg
}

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
		go func() { merged <- s.Erase() }()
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
