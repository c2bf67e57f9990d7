package state

import (
	"fmt"
	"slices"

	"github.com/dgraph-io/badger/v4"
	"google.golang.org/protobuf/proto"
)

// batch collects the writes of several commands in one transaction, together with the applied index. When the
// transaction would become too large for Badger, the batch commits the commands so far and continues in a new one.
type batch struct {
	store  *Store
	txn    *badger.Txn
	writes []keyWrite // in txn
	bytes  int64      // in txn
	dirty  bool       // commands were applied since the last commit

	meta    *Meta // has the applied index
	changes []change
	rows    []rowChange
	events  []Event

	accounts      []proto.Message // new records for Accounts
	droppedTokens []*Token

	// versions caches the records of definitions. A command that changes one removes it here.
	versions map[versionKey]*Definition
}

// keyWrite is a key that was set or deleted.
type keyWrite struct {
	key   string
	isSet bool
}

// versionKey names a version of a definition.
type versionKey struct{ name, version string }

// change is a job before and after a command, for the job index.
type change struct{ before, after *Job }

func (s *Store) newBatch() *batch {
	return &batch{store: s, txn: s.current.NewTransaction(true), meta: proto.CloneOf(s.meta),
		versions: map[versionKey]*Definition{}}
}

func (b *batch) discard() { b.txn.Discard() }

// makeRoom commits the batch if the transaction has no room for more keys of so many bytes.
func (b *batch) makeRoom(keys, bytes int64) error {
	const margin = 10 // percent, for what Badger and the meta record add
	limit := func(n int64) int64 { return n * (100 - margin) / 100 }
	db := b.store.current
	if int64(len(b.writes))+keys < limit(db.MaxBatchCount()) && b.bytes+bytes < limit(db.MaxBatchSize()) {
		return nil
	}
	return b.split()
}

// split commits the commands so far, and begins a new transaction.
func (b *batch) split() error {
	if err := b.commit(); err != nil {
		return err
	}
	if err := b.store.current.syncWrites(); err != nil {
		return err
	}
	b.txn = b.store.current.NewTransaction(true)
	return nil
}

// showMarked passes the state after the commands so far to Config.Marked.
func (b *batch) showMarked() error {
	if err := b.split(); err != nil || b.store.cfg.Marked == nil {
		return err
	}
	marked, err := b.store.Snapshot()
	if err == nil {
		b.store.cfg.Marked(marked)
	}
	return err
}

// commit writes the applied index and the data in one transaction, updates the job index, and publishes the events.
// The caller must sync before anything else is written.
func (b *batch) commit() error {
	if !b.dirty {
		return nil
	}
	if err := b.txn.Set(keyMeta(), encodeRecord(b.meta)); err != nil {
		return fmt.Errorf("write meta: %w", err)
	}

	if err := b.txn.Commit(); err != nil {
		return fmt.Errorf("commit up to entry %d: %w", b.meta.AppliedIndex, err)
	}

	s, meta := b.store, proto.CloneOf(b.meta)
	s.showCommitted(s.current, b.setKeys(), func() {
		s.meta = meta
		for _, c := range b.changes {
			s.active.update(c.before, c.after)
		}
		s.active.countRows(b.rows)
		if slices.ContainsFunc(b.events, func(e Event) bool { return e.Kind == DefinitionEvent }) {
			s.definitionsVersion.Add(1)
		}
		if slices.ContainsFunc(b.events, func(e Event) bool { return e.Kind == SiteEvent }) {
			s.sitesVersion.Add(1)
		}
	})
	s.accounts.Add(b.accounts...)
	for _, t := range b.droppedTokens {
		s.accounts.drop(t)
	}

	if len(b.events) > 0 {
		s.cfg.Publish(b.events)
	}
	b.writes, b.bytes, b.dirty, b.changes, b.events = nil, 0, false, nil, nil
	b.accounts, b.droppedTokens, b.rows = nil, nil, nil
	return nil
}

// setKeys returns the keys that the transaction sets.
func (b *batch) setKeys() []string {
	keys := make([]string, 0, len(b.writes))
	for _, w := range b.writes {
		if w.isSet {
			keys = append(keys, w.key)
		}
	}
	return keys
}
