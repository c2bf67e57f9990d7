package replica

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"consort/shared/atomicfile"
)

// damagedFile has the damage that checkOldEntries has found. It prevents further starts, each of which would accept a
// few commands and then stop.
const damagedFile = "DAMAGED"

// history describes the log and the newest snapshot at a start.
type history struct {
	first, last uint64            // entries of the log; 0 if it is empty
	snapshot    raft.SnapshotMeta // its index is 0 if there is none
}

// checkedHistory returns the history if it matches the state.
func (r *Replica) checkedHistory() (history, error) {
	h, err := r.readHistory()
	if err != nil {
		return h, err
	}
	if err := r.finishInstallation(&h); err != nil {
		return h, err
	}
	return h, r.checkHistory(h)
}

func (r *Replica) readHistory() (h history, err error) {
	snapshots, err := r.snapshots.List()
	if err != nil {
		return h, fmt.Errorf("list snapshots: %w", err)
	}
	if len(snapshots) > 0 {
		h.snapshot = *snapshots[0]
	}
	if h.first, err = r.wal.FirstIndex(); err != nil {
		return h, fmt.Errorf("read Raft log: %w", err)
	}
	if h.last, err = r.wal.LastIndex(); err != nil {
		return h, fmt.Errorf("read Raft log: %w", err)
	}
	return h, nil
}

// finishInstallation removes a log that a snapshot from the leader has replaced. Raft does that as the last step of the
// installation. After a crash before it, the next entry would not follow the last one of the log.
func (r *Replica) finishInstallation(h *history) error {
	if isReference(&h.snapshot) || h.last == 0 || h.first > h.snapshot.Index || r.applied.load() > h.snapshot.Index {
		return nil
	}
	if h.last >= h.snapshot.Index {
		if entry, err := r.readEntry(h.snapshot.Index); err != nil || entry.Term == h.snapshot.Term {
			return err
		}
	}
	if err := r.wal.DeleteRange(h.first, h.last); err != nil {
		return fmt.Errorf("remove the log from before a snapshot: %w", err)
	}
	h.first, h.last = 0, 0
	return nil
}

// checkHistory checks that log, snapshots and state match. Raft would not notice a missing log: it would give new
// commands indexes from 1 on, and the state would skip them as already applied.
func (r *Replica) checkHistory(h history) error {
	if found, err := os.ReadFile(filepath.Join(r.cfg.Dir, damagedFile)); err == nil {
		return fmt.Errorf("an earlier start of this node found damage: %s", bytes.TrimSpace(found))
	}

	applied, snapshot := r.applied.load(), h.snapshot.Index
	switch {
	case applied > max(snapshot, h.last):
		return fmt.Errorf("%w: the state has entry %d, but the log in %s ends at entry %d "+
			"and the newest snapshot is of entry %d; %s",
			ErrInconsistent, applied, r.cfg.Dir, h.last, snapshot, restoreAdvice)
	case h.first > snapshot+1:
		return fmt.Errorf("%w: the log in %s begins at entry %d, but the newest snapshot is of entry %d; %s",
			ErrInconsistent, r.cfg.Dir, h.first, snapshot, restoreAdvice)
	case applied < snapshot && isReference(&h.snapshot) && (h.first > applied+1 || h.last < snapshot):
		return fmt.Errorf("%w: the state had entry %d but now ends at entry %d, "+
			"and the log in %s no longer has the entries between; %s",
			ErrInconsistent, snapshot, applied, r.cfg.Dir, restoreAdvice)
	}
	if err := r.checkTerm(h); err != nil {
		return err
	}
	return r.checkNewEntries(h)
}

// checkTerm checks that the last command in the state has the same term in the log.
func (r *Replica) checkTerm(h history) error {
	index, term := r.cfg.Machine.Applied()
	if index == 0 || index < h.first || index > h.last {
		return nil
	}
	entry, err := r.readEntry(index)
	if err == nil && entry.Term != term {
		return fmt.Errorf("%w: entry %d has term %d in the state, but term %d in the log in %s; %s",
			ErrInconsistent, index, term, entry.Term, r.cfg.Dir, restoreAdvice)
	}
	return err
}

// checkNewEntries reads the entries after the snapshot, and counts their bytes. Raft reads them next, and would panic
// at a damaged one.
func (r *Replica) checkNewEntries(h history) error {
	for index := h.snapshot.Index + 1; index <= h.last; index++ {
		entry, err := r.readEntry(index)
		if err != nil {
			return err
		}
		r.addLogBytes(entryBytes(entry))
	}
	return nil
}

// checkOldEntries reads the entries up to the snapshot, while the node runs. The node fails if one is damaged.
func (r *Replica) checkOldEntries(h history) {
	for index := max(h.first, 1); index <= min(h.last, h.snapshot.Index) && r.ctx.Err() == nil; index++ {
		_, err := r.readEntry(index)
		if err == nil {
			continue
		}
		if first, _ := r.wal.FirstIndex(); first != 0 && first <= index { // otherwise it was removed meanwhile
			r.fail(errors.Join(err, atomicfile.Write(filepath.Join(r.cfg.Dir, damagedFile), fmt.Appendln(nil, err), 0o600)))
			return
		}
	}
}

func (r *Replica) readEntry(index uint64) (*raft.Log, error) {
	entry := new(raft.Log)
	if err := r.logStore.GetLog(index, entry); err != nil {
		return nil, fmt.Errorf("%w: entry %d of the Raft log in %s: %w; %s", ErrCorrupt, index, r.cfg.Dir, err, restoreAdvice)
	}
	return entry, nil
}

// catchUpWithReference applies entries up to the newest snapshot, if that is a reference and the state has lost its
// last changes. Raft passes only the entries after the snapshot.
func (r *Replica) catchUpWithReference(h history) error {
	if !isReference(&h.snapshot) {
		return nil
	}
	return r.applyLog(r.applied.load()+1, h.snapshot.Index)
}

// applyLog applies entries of the log, while Raft does not run.
func (r *Replica) applyLog(first, last uint64) error {
	var batch []*raft.Log
	for index := first; index <= last && r.Err() == nil; index++ {
		entry, err := r.readEntry(index)
		if err != nil {
			return err
		}
		if entry.Type == raft.LogCommand || entry.Type == raft.LogConfiguration {
			batch = append(batch, entry)
		}
		if len(batch) == maxBatch || index == last {
			r.fsm.ApplyBatch(batch)
			batch = nil
		}
	}
	return r.Err()
}
