package replica

import (
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// A follower needs all entries that are written while it receives and restores a copy. So the log keeps catchUpEntries
// during that, and for catchUpTime afterwards. Otherwise the follower would need the next copy at once.
const (
	catchUpEntries = 5_000_000
	catchUpTime    = 10 * time.Minute
)

// sending records when snapshots are sent.
type sending struct {
	active  atomic.Int64
	lastEnd atomic.Pointer[time.Time]
}

func (s *sending) begin() (end func()) {
	s.active.Add(1)
	return func() {
		s.lastEnd.Store(new(time.Now()))
		s.active.Add(-1)
	}
}

func (s *sending) isRecent() bool {
	active, end := s.active.Load(), s.lastEnd.Load()
	return active > 0 || end != nil && time.Since(*end) < catchUpTime
}

// trailingLogs returns how many entries must stay in the log now.
func (r *Replica) trailingLogs() uint64 {
	if r.sending.isRecent() {
		return max(catchUpEntries, r.cfg.TrailingLogs)
	}
	return r.cfg.TrailingLogs
}

// stateCopy is a snapshot with the whole state, for a follower that needs entries which the log no longer has.
type stateCopy struct{ Snapshot }

// Persist writes the snapshot. Raft closes the sink, or cancels it after an error.
func (s stateCopy) Persist(sink raft.SnapshotSink) error {
	if _, err := s.WriteTo(sink); err != nil {
		return fmt.Errorf("write snapshot: %w", err)
	}
	return nil
}

func (s stateCopy) Release() { s.Close() }

// snapshotStore returns snapshots as openSnapshot, for InstallSnapshot.
type snapshotStore struct{ *raft.FileSnapshotStore }

// openSnapshot is the data of a snapshot, with the description that Raft has received for it.
type openSnapshot struct {
	io.ReadCloser
	meta *raft.SnapshotMeta
}

func (s snapshotStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, data, err := s.FileSnapshotStore.Open(id)
	if err != nil {
		return nil, nil, err
	}
	return meta, openSnapshot{data, meta}, nil
}

// InstallSnapshot sends a snapshot to a follower. In place of a reference, it sends a copy of the current state.
func (t *transport) InstallSnapshot(id raft.ServerID, address raft.ServerAddress,
	request *raft.InstallSnapshotRequest, response *raft.InstallSnapshotResponse, data io.Reader) error {
	// Raft tries every few seconds while a follower is off. That must not copy the state each time.
	conn, err := t.replica.cfg.Peer.Raft().Dial(string(address), t.replica.cfg.Timeout)
	if err != nil {
		return err
	}
	conn.Close()

	defer t.replica.sending.begin()()
	if meta := data.(openSnapshot).meta; isReference(meta) {
		copied, err := t.replica.copyState()
		if err != nil {
			return fmt.Errorf("copy the state for node %s: %w", id, err)
		}
		defer copied.Close()
		data, *meta = copied, *copied.meta // Raft then continues with the entry after meta.Index
		request.LastLogIndex, request.LastLogTerm, request.Size = meta.Index, meta.Term, meta.Size
		request.Configuration = raft.EncodeConfiguration(meta.Configuration)
		request.ConfigurationIndex = meta.ConfigurationIndex
	}
	return t.NetworkTransport.InstallSnapshot(id, address, request, response, data)
}

// copyState takes a snapshot with the whole state, and opens it.
func (r *Replica) copyState() (openSnapshot, error) {
	unlock, err := r.lockSnapshots(r.ctx)
	if err != nil {
		return openSnapshot{}, err
	}
	defer unlock()

	r.setTrailingLogs(r.trailingLogs())
	r.fsm.wantsCopy.Store(true)
	defer r.fsm.wantsCopy.Store(false)
	future := r.raft.Snapshot()
	if err := await(r.ctx, future.Error); err != nil {
		return openSnapshot{}, err
	}
	meta, data, err := future.Open()
	if err != nil {
		return openSnapshot{}, err
	}
	r.metrics.snapshotBytes.Set(float64(meta.Size))
	return openSnapshot{data, meta}, nil
}
