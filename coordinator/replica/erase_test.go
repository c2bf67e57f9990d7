package replica

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"
)

// TestErase: after Erase no log contains earlier entries, although new ones keep coming. All nodes continue with the
// same state, also after a restart.
func TestErase(t *testing.T) {
	simulate(t, 3, func(t *testing.T, nodes []*node) {
		const marker = "marker-of-a-deleted-job"
		leader := startAll(t, nodes)
		propose(t, leader.replica, marker)
		eventually(t, "the marker is in all logs", func() bool {
			return !slices.ContainsFunc(nodes, func(n *node) bool { return !logHas(t, n, marker) })
		})
		stop := make(chan struct{})
		var traffic sync.WaitGroup
		traffic.Go(func() {
			for {
				select {
				case <-stop:
					return
				case <-time.After(20 * time.Millisecond):
					propose(t, leader.replica, "more")
				}
			}
		})
		for _, n := range nodes {
			if err := n.replica.Snapshot(t.Context()); err != nil { // which the erasure must remove
				t.Fatal(err)
			}
			if err := n.replica.Erase(within(t, time.Minute)); err != nil {
				t.Fatal(err)
			}
			if logHas(t, n, marker) {
				t.Errorf("the log of %s has the marker", n.id)
			}
			if list, err := n.replica.snapshots.List(); err != nil || len(list) != 1 {
				t.Errorf("%d snapshots, %v", len(list), err)
			}
		}
		close(stop)
		traffic.Wait()
		follower := others(nodes, leader)[0]
		follower.stop(t)
		propose(t, leader.replica, "while one is away")
		follower.start(t)
		propose(t, leader.replica, "last")
		for _, n := range nodes {
			eventually(t, "the same state", func() bool { return slices.Equal(n.machine.commands(), leader.machine.commands()) })
		}
	})
}

func logHas(t *testing.T, n *node, text string) bool {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(n.dir, "log", "*"))
	if err != nil || len(files) == 0 {
		t.Fatalf("%d files in the log, %v", len(files), err)
	}
	return slices.ContainsFunc(files, func(path string) bool {
		data, _ := os.ReadFile(path) // removed meanwhile: it has nothing
		return bytes.Contains(data, []byte(text))
	})
}
