package replica

import (
	"sync"
	"testing"

	"github.com/hashicorp/raft"
)

// hangingMachine applies nothing while its lock is held.
type hangingMachine struct {
	*machine
	applying sync.Mutex
}

func (m *hangingMachine) ApplyBatch(entries []Entry) ([]any, error) {
	m.applying.Lock()
	defer m.applying.Unlock()
	return m.machine.ApplyBatch(entries)
}

func (m *hangingMachine) StoreConfiguration(index uint64, configuration []byte) error {
	m.applying.Lock()
	defer m.applying.Unlock()
	return m.machine.StoreConfiguration(index, configuration)
}

// startHanging starts the only server of a cluster.
func startHanging(t *testing.T) (*Replica, *hangingMachine) {
	n := cluster(t, 1)[0]
	m := &hangingMachine{machine: n.machine}
	n.tune = func(c *Config) { c.Machine = m }
	r := n.start(t)
	propose(t, r, "a")
	return r, m
}

// TestReadWhileApplying: a read does not wait for a command that has no result yet.
func TestReadWhileApplying(t *testing.T) {
	r, m := startHanging(t)
	m.applying.Lock()
	committed := r.raft.CommitIndex()
	done := make(chan error, 1)
	go func() {
		_, _, err := r.Propose(t.Context(), []byte("b"))
		done <- err
	}()
	eventually(t, "the command is committed", func() bool { return r.raft.CommitIndex() > committed })
	if err := r.WaitRead(t.Context()); err != nil {
		t.Error(err)
	}
	m.applying.Unlock()
	if err := <-done; err != nil {
		t.Error(err)
	}
}

// TestLeadsAlone: a leader is not alone from the moment when another server is added until its removal is applied.
func TestLeadsAlone(t *testing.T) {
	r, m := startHanging(t)
	if !r.leadsAlone() {
		t.Fatal("the only server is not alone")
	}
	const other = "127.0.0.1:1"
	if err := r.raft.AddNonvoter("other", raft.ServerAddress(other), 0, 0).Error(); err != nil {
		t.Fatal(err)
	}
	if r.leadsAlone() {
		t.Error("alone with another server")
	}
	if err := r.WaitRead(t.Context()); err != nil {
		t.Error(err)
	}

	m.applying.Lock()
	removed := r.raft.RemoveServer("other", 0, 0)
	eventually(t, "the server is removed", func() bool {
		return len(r.raft.GetConfiguration().Configuration().Servers) == 1
	})
	if r.leadsAlone() {
		t.Error("alone before the removal is applied")
	}
	m.applying.Unlock()
	if err := removed.Error(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the only server is alone", r.leadsAlone)
}
