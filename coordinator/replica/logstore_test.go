package replica

import (
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"consort/shared/testenv"
)

// slowStore is a log on a disk that can hang and fail.
type slowStore struct {
	*raft.InmemStore
	hold chan struct{} // nil: no waiting
	err  error
}

func (s *slowStore) StoreLogs(logs []*raft.Log) error {
	if s.hold != nil {
		<-s.hold
	}
	if s.err != nil {
		return s.err
	}
	return s.InmemStore.StoreLogs(logs)
}

func TestLogStore(t *testing.T) {
	for _, tt := range []struct {
		name    string
		disk    func(*slowStore)
		message string
	}{
		{"good disk", func(*slowStore) {}, ""},
		{"broken disk", func(s *slowStore) { s.err = errors.New("input/output error") }, "input/output error"},
		{"hanging disk", func(s *slowStore) { s.hold = make(chan struct{}) }, "within 10s"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				disk := &slowStore{InmemStore: raft.NewInmemStore()}
				tt.disk(disk)
				var stored int64
				var failure error
				l := newLogStore(disk, 10*time.Second, func(n int64, _ time.Duration) { stored += n },
					func(err error) { failure = err })
				entry := &raft.Log{Index: 1, Data: make([]byte, 52)}
				for range 2 { // after a failure the disk may look well again; it is not trusted
					err := l.StoreLog(entry)
					if (err == nil) != (tt.message == "") || err != nil && !strings.Contains(err.Error(), tt.message) {
						t.Errorf("StoreLog: %v, want %q", err, tt.message)
					}
					if !errors.Is(failure, err) {
						t.Errorf("the node failed with %v", failure)
					}
					disk.err = nil
				}
				if tt.message == "" && stored != 200 || tt.message != "" && stored != 0 {
					t.Errorf("%d bytes stored", stored)
				}
				if err := l.DeleteRange(1, 1); (err == nil) != (tt.message == "") {
					t.Errorf("DeleteRange: %v", err)
				}
				l.close()
				if disk.hold != nil {
					close(disk.hold)
				}
			})
		})
	}
}

// pausedStore is a log whose process is stopped during each write, for longer than a write may take.
type pausedStore struct{ *raft.InmemStore }

func (s pausedStore) StoreLogs(logs []*raft.Log) error {
	// The write ends after the timers that became due in the pause.
	pause := exec.Command("sh", "-c", "kill -STOP $PPID && sleep 11 && kill -CONT $PPID && sleep 0.2")
	return errors.Join(pause.Run(), s.InmemStore.StoreLogs(logs))
}

// TestPauseIsNoTimeOfTheDisk runs in a process of its own, so that no other test is paused.
func TestPauseIsNoTimeOfTheDisk(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const inChild = "CONSORT_TEST_PAUSED"
	if os.Getenv(inChild) == "" {
		child := exec.Command(os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), inChild+"=1")
		if out, err := child.CombinedOutput(); err != nil || !strings.Contains(string(out), "--- PASS") {
			t.Errorf("the paused process must pass, but ended with %v:\n%s", err, out)
		}
		return
	}

	var took time.Duration
	l := newLogStore(pausedStore{raft.NewInmemStore()}, 10*time.Second,
		func(_ int64, d time.Duration) { took = d }, func(error) {})
	defer l.close()
	if err := l.StoreLog(&raft.Log{Index: 1}); err != nil || took < 11*time.Second {
		t.Errorf("a write during a pause of 11 s: got %v after %v, want no error", err, took)
	}
}
