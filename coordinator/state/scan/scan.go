// Package scan iterates over keys of Badger without reading the same deleted keys again and again.
//
// Badger keeps a deleted key until it merges its tables, which can take days, and its iterators read each one. This
// package remembers the gaps that iterators have found: long ranges in which all keys are deleted. Later iterators jump
// over them. Gaps are only in memory, and never change which keys an iterator returns.
package scan

import (
	"bytes"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4"
)

// The work of an iterator is counted in steps. A step reads one version of a key.
const (
	// jumpSteps is what one jump costs.
	jumpSteps = 16
	// minGapSteps is the least work for which a gap is remembered.
	minGapSteps = 128
	// partSteps is the work after which the first part of a long gap is remembered. If more than recentKeys
	// are written during a scan, later transactions get only these first parts.
	partSteps = 8192
)

// recentKeys is how many of the last written keys a Tracker has at least. A transaction from before them cannot pass
// its gaps to later ones.
const recentKeys = 16 << 10

// Tracker has the gaps of one database. Its zero value is ready for use.
type Tracker struct {
	mu      sync.Mutex
	gaps    gaps     // as the newest transaction sees them
	written int      // number of all keys that were written
	recent  []string // the last of them
}

// Begin begins a read-only transaction. written must have all keys that were set since the last call. Nothing may be
// committed during the call.
func (t *Tracker) Begin(db *badger.DB, written []string) *Txn {
	txn := &Txn{Txn: db.NewTransaction(false), tracker: t}

	t.mu.Lock()
	defer t.mu.Unlock()
	t.gaps = t.gaps.without(written)
	t.written += len(written)
	if t.recent = append(t.recent, written...); len(t.recent) > 2*recentKeys {
		t.recent = slices.Delete(t.recent, 0, len(t.recent)-recentKeys)
	}
	txn.written = t.written
	txn.gaps.Store(new(t.gaps))
	return txn
}

// Txn is a read-only transaction. Several goroutines may use it.
type Txn struct {
	*badger.Txn
	tracker *Tracker
	written int // of the tracker, when the transaction began
	gaps    atomic.Pointer[gaps]
}

// remember adds a gap to this transaction. Later ones get it without the keys that were written meanwhile.
func (txn *Txn) remember(g gap) {
	t := txn.tracker
	t.mu.Lock()
	defer t.mu.Unlock()
	txn.gaps.Store(new(txn.gaps.Load().with(g)))
	if meanwhile := t.written - txn.written; meanwhile <= len(t.recent) {
		t.gaps = t.gaps.with(gaps{g}.without(t.recent[len(t.recent)-meanwhile:])...)
	}
}

// Iterator reads the keys with a prefix in ascending order. Its methods are those of a badger.Iterator.
type Iterator struct {
	*badger.Iterator // over all versions, because only then it shows deleted keys

	txn   *Txn
	key   []byte // buffer
	steps int
}

// Scan returns an iterator. Call Rewind or Seek first, and Close at the end.
func (txn *Txn) Scan(prefix []byte) *Iterator {
	return &Iterator{Iterator: txn.NewIterator(badger.IteratorOptions{Prefix: prefix, AllVersions: true}), txn: txn}
}

// Rewind moves to the first key.
func (it *Iterator) Rewind() { it.Seek(nil) }

// Seek moves to a key, or to the next one if it does not exist.
func (it *Iterator) Seek(key []byte) {
	it.Iterator.Seek(key)
	it.skipDeleted()
}

// Next moves to the next key.
func (it *Iterator) Next() {
	it.skipVersions()
	it.skipDeleted()
}

// skipVersions moves to the newest version of the next key, which may be a deleted one.
func (it *Iterator) skipVersions() {
	it.key = append(it.key[:0], it.Item().Key()...)
	for range jumpSteps {
		it.steps++
		if it.Iterator.Next(); !it.Valid() || !bytes.Equal(it.Item().Key(), it.key) {
			return
		}
	}
	it.jump(after(string(it.key)))
}

func (it *Iterator) jump(to string) {
	it.steps += jumpSteps
	it.Iterator.Seek([]byte(to))
}

// skipDeleted moves to the next key that exists, unless the iterator is at one.
func (it *Iterator) skipDeleted() {
	var found gap
	rememberedAt := it.steps
	for it.Valid() && it.Item().IsDeletedOrExpired() {
		key := string(it.Item().Key())
		if found.from == "" {
			found.from = key
		}
		known := *it.txn.gaps.Load()
		if i, inside := known.find(key); inside {
			found.to = known[i].to
			it.jump(found.to)
		} else {
			found.to = after(key)
			it.skipVersions()
		}

		if it.steps-rememberedAt >= partSteps {
			it.txn.remember(found)
			rememberedAt = it.steps
		}
	}
	if it.steps-rememberedAt >= minGapSteps {
		it.txn.remember(found)
	}
}
