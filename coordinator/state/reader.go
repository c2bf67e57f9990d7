package state

import (
	"sync"
	"sync/atomic"

	"consort/coordinator/state/scan"
)

// reader is the read-only transaction that all queries of one applied index share. Badger allows that: reads do not
// change such a transaction, and its iterators are counted atomically.
//
// A query does not open its own transaction, because Badger would first wait for all commits in progress.
type reader struct {
	*scan.Txn
	db    *database
	group *sync.WaitGroup // see database.sinceErase
	users atomic.Int64    // queries and snapshots, and the store while the reader is the current one
}

// newReader returns a reader of everything that is committed. It has one user, the caller. written are the keys
// that were set since the last reader.
func (db *database) newReader(written []string) *reader {
	db.readers.Add(1)
	r := &reader{Txn: db.gaps.Begin(db.DB, written), db: db, group: db.sinceErase}
	r.group.Add(1)
	r.users.Store(1)
	return r
}

// release ends one use. After the last one Badger can remove old data, and the database can be closed.
func (r *reader) release() {
	if r.users.Add(-1) == 0 {
		r.Discard()
		r.group.Done()
		r.db.readers.Done()
	}
}

// showCommitted lets queries see what is committed in db. written are the keys that were set. update changes
// the fields that Store.mu guards, so that readers see them and the database at the same applied index. The caller
// holds applying.
func (s *Store) showCommitted(db *database, written []string, update func()) {
	next := db.newReader(written)
	s.mu.Lock()
	previous := s.reader
	s.reader = next
	update()
	s.mu.Unlock()
	if previous != nil {
		previous.release()
	}
}

// useReader returns the current reader. The caller holds mu, and releases the reader later.
func (s *Store) useReader() (*reader, error) {
	if s.closed {
		return nil, ErrClosed
	}
	s.reader.users.Add(1)
	return s.reader, nil
}
