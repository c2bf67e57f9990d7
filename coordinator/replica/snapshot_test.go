package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func shortLog(c *Config) { c.TrailingLogs, c.SegmentBytes = 1, 4096 }

// proposeMany proposes commands of a kilobyte, which begin with "NAME 0 ", "NAME 1 " and so on.
func proposeMany(t *testing.T, r *Replica, name string) {
	t.Helper()
	for i := range 30 {
		propose(t, r, fmt.Sprintf("%s %d %s", name, i, strings.Repeat("x", 1000)))
	}
}

func snapshot(t *testing.T, r *Replica) {
	t.Helper()
	if err := r.Snapshot(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// TestReferences: the log stays short by itself, and the state is neither copied nor restored for that.
func TestReferences(t *testing.T) {
	n := cluster(t, 1)[0]
	n.tune = func(c *Config) { shortLog(c); c.SnapshotBytes = 4 << 10 }
	proposeMany(t, n.start(t), "old")
	eventually(t, "a short log", func() bool { first, _ := n.replica.wal.FirstIndex(); return first > 20 })
	want := append(n.machine.commands(), "more")
	n.stop(t)

	propose(t, n.start(t), "more")
	n.stop(t)
	if m := n.machine; m.copies != 0 || m.restores != 0 || !slices.Equal(m.commands(), want) {
		t.Errorf("%d copies, %d restores, %d of %d commands", m.copies, m.restores, len(m.commands()), len(want))
	}
}

// TestUnfinishedSnapshot: a snapshot that a crash has interrupted can be as large as the state, and must not stay.
func TestUnfinishedSnapshot(t *testing.T) {
	n := cluster(t, 1)[0]
	proposeMany(t, n.start(t), "old")
	snapshot(t, n.replica)
	unfinished, err := n.replica.snapshots.Create(raft.SnapshotVersionMax, 99, 9, raft.Configuration{}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer unfinished.Cancel()
	n.stop(t)

	n.start(t)
	left, err := os.ReadDir(filepath.Join(n.dir, "snapshots"))
	if err != nil || len(left) != 1 || strings.HasPrefix(left[0].Name(), unfinished.ID()) {
		t.Errorf("the folder of the snapshots has %v, %v", left, err)
	}
}

// loseChanges takes a snapshot, stops the node, and puts back an earlier state. It returns all commands.
func loseChanges(t *testing.T, n *node) []string {
	t.Helper()
	propose(t, n.start(t), "first")
	n.stop(t)
	old := n.machine.state
	proposeMany(t, n.start(t), "lost")
	snapshot(t, n.replica)
	n.stop(t)
	all := n.machine.commands()
	n.machine.state = old
	return all
}

func TestStateBehindReference(t *testing.T) {
	t.Run("the log has the entries", func(t *testing.T) {
		n := cluster(t, 1)[0]
		want := append(loseChanges(t, n), "last")
		propose(t, n.start(t), "last")
		if got := n.machine.commands(); !slices.Equal(got, want) {
			t.Errorf("%d commands, want %d", len(got), len(want))
		}
	})
	t.Run("the entries were removed", func(t *testing.T) {
		n := cluster(t, 1)[0]
		n.tune = shortLog
		loseChanges(t, n)
		n.openPort(t)
		if _, err := Open(n.config(t)); !errors.Is(err, ErrInconsistent) {
			t.Errorf("got %v, want ErrInconsistent", err)
		}
	})
}

// TestReferenceToConfiguration: a follower starts and reads although its snapshot is later than its last command.
func TestReferenceToConfiguration(t *testing.T) {
	simulate(t, 3, func(t *testing.T, nodes []*node) {
		for _, n := range nodes {
			n.tune = shortLog
		}
		leader := startAll(t, nodes)
		follower := others(nodes, leader)[0]
		for range 3 {
			eventually(t, "a new configuration", func() bool {
				added := leaderOf(t, nodes).replica.raft.AddVoter(raft.ServerID(follower.id),
					raft.ServerAddress(follower.listen), 0, 0)
				return added.Error() == nil && follower.replica.WaitRead(t.Context()) == nil
			})
		}
		snapshot(t, follower.replica)
		follower.stop(t)
		follower.start(t)
		eventually(t, "a read", func() bool { return follower.replica.WaitRead(t.Context()) == nil })
	})
}

// slowMachine calls wait before it restores a snapshot.
type slowMachine struct {
	*machine
	wait func()
}

func (m slowMachine) Restore(r io.Reader) error {
	m.wait()
	return m.machine.Restore(r)
}

// TestSlowRestore: while a new node restores a copy, the leader takes snapshots but keeps the entries after the copy.
// If the node then loses its state, its next start restores the same copy.
func TestSlowRestore(t *testing.T) {
	nodes := cluster(t, 2)
	first, added := nodes[0], nodes[1]
	first.tune = func(c *Config) { shortLog(c); c.Bootstrap = c.Bootstrap[:1] }
	leader := first.start(t)
	proposeMany(t, leader, "before")
	snapshot(t, leader)

	var began atomic.Bool
	slow, finish := context.WithCancel(t.Context())
	defer finish()
	added.tune = func(c *Config) {
		c.Bootstrap, c.Machine = nil, slowMachine{added.machine, func() { began.Store(true); <-slow.Done() }}
	}
	added.start(t)
	err := leader.raft.AddNonvoter(raft.ServerID(added.id), raft.ServerAddress(added.listen), 0, 0).Error()
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "the restore begins", began.Load)
	first.machine.mu.Lock()
	first.machine.copies = 0 // Raft discards a copy that is made before it has applied the new configuration
	first.machine.mu.Unlock()
	proposeMany(t, leader, "meanwhile")
	snapshot(t, leader)
	finish()

	isEqual := func() bool { return slices.Equal(added.machine.commands(), first.machine.commands()) }
	eventually(t, "the same state", isEqual)
	added.stop(t)
	added.machine.state = machineState{}
	added.start(t)
	eventually(t, "the same state again", isEqual)
	if first.stop(t); first.machine.copies != 0 {
		t.Errorf("the leader has made %d further copies, want none", first.machine.copies)
	}
}

// TestNoCopyForStoppedFollower: the state is copied only for a node that can be reached.
func TestNoCopyForStoppedFollower(t *testing.T) {
	n, off := cluster(t, 1)[0], cluster(t, 1)[0]
	off.kill(t)
	r := n.start(t)
	propose(t, r, "a")
	err := r.transport.InstallSnapshot("off", raft.ServerAddress(off.listen),
		new(raft.InstallSnapshotRequest), new(raft.InstallSnapshotResponse), openSnapshot{meta: new(raft.SnapshotMeta)})
	if n.stop(t); err == nil || n.machine.copies != 0 {
		t.Errorf("%d copies, %v", n.machine.copies, err)
	}
}

// TestDamagedEntry changes one letter in the log. After the snapshot, the start finds it; before it, the running node.
func TestDamagedEntry(t *testing.T) {
	for text, starts := range map[string]bool{"old 7 ": true, "new 7 ": false} {
		n := cluster(t, 1)[0]
		proposeMany(t, n.start(t), "old")
		snapshot(t, n.replica)
		proposeMany(t, n.replica, "new")
		n.stop(t)
		replaceInLog(t, n, text, "X"+text[1:])

		n.openPort(t)
		var err error
		if n.replica, err = Open(n.config(t)); starts != (err == nil) {
			t.Fatalf("%s: the start returned %v", text, err)
		}
		if starts {
			select {
			case <-n.replica.Failed():
			case <-time.After(time.Minute):
			}
			err = n.replica.Err()
		}
		if !errors.Is(err, errChecksum) || !strings.Contains(err.Error(), n.dir) {
			t.Errorf("%s: got %v, want a wrong checksum and the folder", text, err)
		}

		n.kill(t)
		n.listen = "127.0.0.1:0"
		n.openPort(t)
		if n.replica, err = Open(n.config(t)); err == nil || !strings.Contains(err.Error(), errChecksum.Error()) {
			t.Errorf("%s: the next start returned %v", text, err)
		}
	}
}

func replaceInLog(t *testing.T, n *node, text, by string) {
	t.Helper()
	files, _ := filepath.Glob(filepath.Join(n.dir, "log", "*.wal"))
	for _, path := range files {
		data, err := os.ReadFile(path)
		if err = errors.Join(err, os.WriteFile(path, bytes.ReplaceAll(data, []byte(text), []byte(by)), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}
