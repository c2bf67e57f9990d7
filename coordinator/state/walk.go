package state

import (
	"bytes"

	"github.com/dgraph-io/badger/v4"

	"consort/coordinator/state/scan"
)

// InOrder calls fn with a view that is faster for the records of many jobs, if fn reads them in the order of their ids.
// Otherwise each read looks for its block anew, and decompresses it again once Badger's cache is full.
func (v *View) InOrder(fn func(*View) error) error {
	v.walker = &walker{txn: v.txn, cursors: map[byte]*cursor{}}
	defer func() {
		for _, c := range v.walker.cursors {
			c.Close()
		}
		v.walker = nil
	}()
	return fn(v)
}

// walker gets single records with one iterator for each tag.
type walker struct {
	txn     *scan.Txn
	cursors map[byte]*cursor
}

// cursor is at the first key that is not below wanted.
type cursor struct {
	*scan.Iterator
	wanted []byte
}

// Get returns an item that is valid until the next call.
func (w *walker) Get(k []byte) (*badger.Item, error) {
	const nearKeys = 16 // a seek costs about as much as these steps
	c := w.cursors[k[0]]
	isBefore := func() bool { return c.Valid() && bytes.Compare(c.Item().Key(), k) < 0 }
	switch {
	case c == nil:
		c = &cursor{Iterator: w.txn.Scan([]byte{k[0]})}
		w.cursors[k[0]] = c
		c.Seek(k)
	case bytes.Compare(k, c.wanted) < 0:
		return w.txn.Get(k)
	default:
		for step := 0; step < nearKeys && isBefore(); step++ {
			c.Next()
		}
		if isBefore() {
			c.Seek(k)
		}
	}

	c.wanted = append(c.wanted[:0], k...)
	if !c.Valid() || !bytes.Equal(c.Item().Key(), k) {
		return nil, badger.ErrKeyNotFound
	}
	return c.Item(), nil
}
