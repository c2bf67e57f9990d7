package replica

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"consort/shared/atomicfile"
)

// These functions are for a node that does not run. Of Config they need only Dir, Identity, Machine and Logger.

// ApplyWholeLog applies all entries that the state lacks. A follower cannot know which of its last entries were
// acknowledged, so this includes those that may not be committed. The node must never return to its cluster afterwards.
// beforeChange is called when the log has passed its checks.
func ApplyWholeLog(cfg Config, beforeChange func() error) error {
	return withLog(cfg, func(r *Replica) error {
		h, err := r.checkedHistory()
		if err != nil {
			return err
		}
		if err := beforeChange(); err != nil {
			return err
		}
		if !isReference(&h.snapshot) && r.applied.load() < h.snapshot.Index {
			_, copied, err := r.snapshots.Open(h.snapshot.ID)
			if err != nil {
				return fmt.Errorf("open the newest snapshot: %w", err)
			}
			if err := r.fsm.Restore(copied); err != nil {
				return err
			}
		}
		return r.applyLog(max(r.applied.load()+1, h.first), h.last)
	})
}

// BeginNewLog replaces log and snapshots by those of a cluster of one, which continues with the state as it is.
func BeginNewLog(cfg Config) error {
	if err := removeContent(cfg.Dir); err != nil {
		return fmt.Errorf("remove the old log: %w", err)
	}
	self := Member{ID: cfg.Identity.Node, Address: "127.0.0.1:0"} // the node announces its address when it starts
	members := raft.Configuration{Servers: []raft.Server{
		{ID: raft.ServerID(self.ID), Address: raft.ServerAddress(self.At())},
	}}
	index := lastInState(cfg.Machine) + 1
	_, term := cfg.Machine.Applied()
	if err := cfg.Machine.StoreConfiguration(index, raft.EncodeConfiguration(members)); err != nil {
		return err
	}

	return withLog(cfg, func(r *Replica) error {
		// The transport only encodes addresses. The key of the term is Raft's, which does not export it.
		reference, err := r.snapshots.Create(raft.SnapshotVersionMax, index, term, members, index, new(raft.InmemTransport))
		if err != nil {
			return fmt.Errorf("create the first snapshot: %w", err)
		}
		return errors.Join(reference.Close(), r.wal.SetUint64([]byte("CurrentTerm"), term), atomicfile.SyncDir(cfg.Dir))
	})
}

// withLog calls use with a replica that has log, snapshots and state, but no Raft.
func withLog(cfg Config, use func(*Replica) error) (err error) {
	setDefault(&cfg.SegmentBytes, defaultSegmentBytes)
	r := &Replica{cfg: cfg, failed: make(chan struct{})}
	defer func() { err = errors.Join(err, r.closeOpened(context.Background())) }()
	if err := r.openStorage(); err != nil {
		return err
	}
	return use(r)
}

// removeContent empties a directory, if it exists. The directory stays: it may be a disk of its own.
func removeContent(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if e.Name() != "lost+found" {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
		}
	}
	return err
}
