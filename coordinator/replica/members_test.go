package replica

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// TestCrashDuringInstallation: a follower has stored the leader's snapshot, and still has its old log.
func TestCrashDuringInstallation(t *testing.T) {
	simulate(t, 3, func(t *testing.T, nodes []*node) {
		leader := startAll(t, nodes)
		propose(t, leader.replica, "first")
		away := others(nodes, leader)[0]
		eventually(t, "the follower has it", func() bool { return len(away.machine.commands()) == 1 })
		away.stop(t)
		propose(t, leader.replica, "second")
		copied, err := leader.replica.copyState()
		if err != nil {
			t.Fatal(err)
		}
		copied.Close()
		if err := os.CopyFS(filepath.Join(away.dir, "snapshots"), os.DirFS(filepath.Join(leader.dir, "snapshots"))); err != nil {
			t.Fatal(err)
		}
		for _, n := range others(nodes, away) { // no leader remembers how far the follower was
			n.kill(t)
		}

		startAll(t, nodes)
		propose(t, away.replica, "third")
		if err := away.replica.Err(); err != nil || len(away.machine.commands()) != 3 {
			t.Errorf("%v; commands: %v", err, away.machine.commands())
		}
	})
}

func TestDecisionsEndWithTheTerm(t *testing.T) {
	simulate(t, 3, func(t *testing.T, nodes []*node) {
		old := startAll(t, nodes).replica
		term := old.leadership.Load()
		eventually(t, "another leader", func() bool { return !old.stillLeads(term) || old.transferToAny(t.Context()) == nil })
		if _, _, err := old.Propose(term.bind(t.Context()), []byte("stale")); !errors.Is(err, ErrNotLeader) {
			t.Errorf("a command of the former term: %v", err)
		}
		if err := old.WaitRead(term.bind(t.Context())); !errors.Is(err, ErrNotLeader) {
			t.Errorf("a read of the former term: %v", err)
		}
	})
}

// TestLateObserver: callers may wait already, and Raft may know the leader, before watchLeader runs.
func TestLateObserver(t *testing.T) {
	simulate(t, 3, func(t *testing.T, nodes []*node) {
		r := others(nodes, startAll(t, nodes))[0].replica
		eventually(t, "it knows the leader", func() bool { return r.WaitRead(t.Context()) == nil })
		changed := r.leaderChanged.wait()
		r.spawn(r.watchLeader)
		select {
		case <-changed:
		case <-time.After(time.Minute):
			t.Error("the caller still waits")
		}
	})
}

// TestMemberMoves changes the address of a voter that answers all the time, and without which nothing is committed.
// The race detector must find nothing, see transport.AppendEntries.
func TestMemberMoves(t *testing.T) {
	nodes := cluster(t, 2)
	startAll(t, nodes)
	for _, n := range nodes {
		n.port.SetLocator(func(string) []string { return []string{nodes[0].listen, nodes[1].listen} })
	}
	for i := range 50 {
		eventually(t, "the new address is committed", func() bool {
			leader := leaderOf(t, nodes)
			moved := Member{ID: others(nodes, leader)[0].id, Address: fmt.Sprintf("127.0.0.%d:1", 1+i%2), Voter: true}
			return leader.replica.SaveMember(t.Context(), moved) == nil
		})
	}
}
