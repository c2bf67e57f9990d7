package replica

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
)

// erasePause is the pause between attempts to remove the entries from the log.
const erasePause = time.Second

// Erase removes all earlier entries and snapshots from this node's disk. Only a new snapshot remains, which refers
// to the state.
//
// The log removes a file only when all its entries are removed, and on a quiet node the last file would stay for
// months. So the next entry is stored with padding that fills the file. Erase waits for that entry.
func (r *Replica) Erase(ctx context.Context) error {
	var last uint64
	select {
	case last = <-r.logStore.padNext(r.cfg.segmentBytes):
	case <-ctx.Done():
		return ctx.Err()
	}

	for first := last; first != 0 && first <= last; {
		select {
		case <-time.After(erasePause):
		case <-ctx.Done():
			return ctx.Err()
		}
		if r.sending.isRecent() { // a follower needs the entries after its copy
			continue
		}
		err := r.takeReference(ctx, 0)
		if err != nil {
			return err
		}
		if first, err = r.wal.FirstIndex(); err != nil {
			return fmt.Errorf("read Raft log: %w", err)
		}
	}
	return r.removeOldSnapshots()
}

// removeOldSnapshots removes all snapshots except the newest, where the log begins.
func (r *Replica) removeOldSnapshots() error {
	snapshots, err := r.snapshots.List()
	if err != nil {
		return fmt.Errorf("list snapshots: %w", err)
	}
	for _, old := range snapshots[min(1, len(snapshots)):] {
		if err := os.RemoveAll(filepath.Join(r.cfg.Dir, "snapshots", old.ID)); err != nil {
			return fmt.Errorf("remove an old snapshot: %w", err)
		}
	}
	return nil
}

// padding is a request to store the next entry with padding.
type padding struct {
	bytes int
	index chan uint64 // gets the entry's index
}

// padNext requests padding for the next entry. The channel receives the entry's index when it is stored.
func (l *logStore) padNext(bytes int) <-chan uint64 {
	f := &padding{bytes, make(chan uint64, 1)}
	l.nextPadding.Store(f)
	return f.index
}

// storePadded stores entries, and adds padding to the last one if it was requested.
func (l *logStore) storePadded(logs []*raft.Log) error {
	f := l.nextPadding.Swap(nil)
	if f == nil {
		return l.LogStore.StoreLogs(logs)
	}
	last := logs[len(logs)-1]
	last.Extensions = append(last.Extensions, make([]byte, f.bytes)...)
	err := l.LogStore.StoreLogs(logs)
	if err == nil {
		f.index <- last.Index
	}
	return err
}
