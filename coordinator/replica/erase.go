package replica

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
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
//
// The log's first index does not show that the files are removed: the last reader of the old entries does that, later.
func (r *Replica) Erase(ctx context.Context) error {
	files, err := fs.Glob(os.DirFS(r.cfg.Dir), "log/*.wal")
	if err != nil {
		return fmt.Errorf("list the files of the Raft log: %w", err)
	}
	select {
	case <-r.logStore.padNext(r.cfg.SegmentBytes):
	case <-ctx.Done():
		return ctx.Err()
	}

	for slices.ContainsFunc(files, r.hasFile) {
		select {
		case <-time.After(erasePause):
		case <-ctx.Done():
			return ctx.Err()
		}
		if r.sending.isRecent() { // a follower needs the entries after its copy
			continue
		}
		if err := r.takeReference(ctx, 0); err != nil {
			return err
		}
	}
	return r.removeOldSnapshots()
}

// hasFile reports whether the replica's folder may still contain the named file.
func (r *Replica) hasFile(name string) bool {
	_, err := os.Stat(filepath.Join(r.cfg.Dir, name))
	return !errors.Is(err, fs.ErrNotExist)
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
	bytes  int
	stored chan struct{}
}

// padNext requests padding for the next entry. The channel is closed when the entry is stored.
func (l *logStore) padNext(bytes int) <-chan struct{} {
	f := &padding{bytes, make(chan struct{})}
	l.nextPadding.Store(f)
	return f.stored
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
		close(f.stored)
	}
	return err
}
