package replica

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// snapshotPause is the shortest time between two snapshots.
	snapshotPause = time.Second
	// snapshotRetryPause is the pause after a failed snapshot.
	snapshotRetryPause = time.Minute
)

// referenceSnapshot is a snapshot without data. It only records that the state on disk contains all entries up to its
// index, so that Raft can remove them from the log.
type referenceSnapshot struct{}

func (referenceSnapshot) Persist(raft.SnapshotSink) error { return nil }
func (referenceSnapshot) Release()                        {}

func isReference(snapshot *raft.SnapshotMeta) bool { return snapshot.Size == 0 }

// logGrowth counts the bytes of log since the last snapshot.
type logGrowth struct {
	bytes atomic.Int64
	due   chan struct{} // of capacity 1
}

// logWritten is called after each write of the log.
func (r *Replica) logWritten(bytes int64, took time.Duration) {
	r.metrics.logWritten(took)
	r.addLogBytes(bytes)
	r.commits.wake()
}

func (r *Replica) addLogBytes(bytes int64) {
	if r.logSize.bytes.Add(bytes) >= r.cfg.SnapshotBytes {
		select {
		case r.logSize.due <- struct{}{}:
		default:
		}
	}
}

// snapshotLoop takes a snapshot when one is due, but not too often.
func (r *Replica) snapshotLoop() {
	pause := time.NewTimer(0) // no pause at the start: the last snapshot may be old
	defer pause.Stop()
	for {
		select {
		case <-pause.C:
		case <-r.ctx.Done():
			return
		}
		select {
		case <-r.logSize.due:
		case <-r.ctx.Done():
			return
		}
		pause.Reset(snapshotPause)
		if r.logSize.bytes.Load() < r.cfg.SnapshotBytes { // it became due while the last one was taken
			continue
		}
		if err := r.Snapshot(r.ctx); err != nil && isTooEarly(err) {
			r.addLogBytes(0) // it is still due
		} else if err != nil && r.ctx.Err() == nil {
			r.cfg.Logger.Error("cannot take a snapshot of the state; will try again", "error", err)
			pause.Reset(snapshotRetryPause)
		}
	}
}

// Snapshot takes a snapshot that refers to this node's state, and removes old entries from its log.
func (r *Replica) Snapshot(ctx context.Context) error { return r.takeReference(ctx, r.trailingLogs()) }

func (r *Replica) takeReference(ctx context.Context, trailingLogs uint64) error {
	unlock, err := r.lockSnapshots(ctx)
	if err != nil {
		return err
	}
	defer unlock()

	r.setTrailingLogs(trailingLogs)
	covered := r.logSize.bytes.Load()
	err = await(ctx, func() error { return r.raft.Snapshot().Error() })
	if errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("take a snapshot: %w", err)
	}
	r.logSize.bytes.Add(-covered)
	r.metrics.snapshotTime.SetToCurrentTime()
	return nil
}

// lockSnapshots waits until no snapshot is taken.
func (r *Replica) lockSnapshots(ctx context.Context) (unlock func(), err error) {
	select {
	case r.snapshotting <- struct{}{}:
		return func() { <-r.snapshotting }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// setTrailingLogs sets how many entries before a snapshot stay in the log.
func (r *Replica) setTrailingLogs(entries uint64) {
	conf := r.raft.ReloadableConfig()
	conf.TrailingLogs = entries
	if err := r.raft.ReloadConfig(conf); err != nil { // only if Raft does not accept the value
		r.cfg.Logger.Error("cannot change how many old entries the Raft log keeps after a snapshot", "error", err)
	}
}
