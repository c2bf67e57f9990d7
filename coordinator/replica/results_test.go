package replica

import (
	"fmt"
	"sync"
	"testing"
	"time"
)

// syncing is a state machine that shows its results, and then waits for its disk.
type syncing struct {
	*machine
	disk *sync.Mutex
}

func (s syncing) ApplyAndShow(entries []Entry, shown func([]any)) error {
	results, err := s.ApplyBatch(entries)
	if err == nil {
		shown(results)
		s.disk.Lock()
		defer s.disk.Unlock()
	}
	return err
}

func startSyncing(t *testing.T) (*Replica, syncing) {
	t.Helper()
	n := cluster(t, 1)[0]
	s := syncing{n.machine, new(sync.Mutex)}
	n.tune = func(c *Config) { c.Machine = s }
	r := n.start(t)
	eventually(t, "the node leads", r.Leading) // so the machine has finished its first batch
	return r, s
}

func TestResultBeforeSync(t *testing.T) {
	r, s := startSyncing(t)
	s.disk.Lock()
	defer s.disk.Unlock()
	if index := propose(t, r, "a"); r.Status().Applied != index {
		t.Errorf("the state has entry %d, want that of the answered command, %d", r.Status().Applied, index)
	}
}

// TestEarlyResultsAreTheirOwn: among many commands, equal ones too, each caller gets the result of its own entry.
func TestEarlyResultsAreTheirOwn(t *testing.T) {
	r, s := startSyncing(t)
	commands := [][]byte{[]byte("a"), []byte("b"), []byte("c")}
	var mu sync.Mutex
	answered := map[uint64]bool{}
	var callers sync.WaitGroup
	for i := range 300 {
		callers.Go(func() {
			command := commands[i%len(commands)]
			result, index, err := r.Propose(within(t, time.Minute), command)
			mu.Lock()
			defer mu.Unlock()
			if want := fmt.Sprintf("did %s", command); err != nil || result != want || answered[index] {
				t.Errorf("got %v, %v with entry %d; want %q with an entry of its own", result, err, index, want)
			}
			answered[index] = true
		})
	}
	callers.Wait()
	if applied, waiting := len(s.commands()), len(r.inFlight); applied != 300 || waiting != 0 {
		t.Errorf("%d commands are applied and %d in flight, want 300 and 0", applied, waiting)
	}
}
