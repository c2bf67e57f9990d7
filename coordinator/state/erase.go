package state

import (
	"context"
	"fmt"
	"sync"

	"github.com/dgraph-io/badger/v4"
)

// PurgedIndex returns the log index of the last command that purged a job, 0 if there was none.
func (s *Store) PurgedIndex() uint64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.meta.PurgedIndex
}

// Erase removes deleted and replaced records from the store's files. Badger removes them only when its memory table is
// full, which takes months on a quiet node, and when it merges tables.
//
// Queries and commands wait for about a second, while the memory table is written to disk. Then the tables are merged,
// which does not block them.
func (s *Store) Erase() error {
	earlier, err := s.renewReader()
	if err == nil {
		earlier.Wait() // Badger keeps everything that an open transaction could read
		// The flush merges tables while commands wait. After this check, it needs none of its own.
		err = s.currentCheck().repeat(context.Background())
	}
	if err == nil {
		err = s.flushMemoryTable()
	}
	if err != nil {
		return fmt.Errorf("erase deleted records of the state: %w", err)
	}

	db, err := s.useDatabase()
	if err != nil {
		return err
	}
	defer db.readers.Done()
	if err := db.Flatten(1); err != nil {
		return fmt.Errorf("merge the tables of the state: %w", err)
	}
	return nil
}

// renewReader gives queries a reader that is newer than all deletions, and returns the earlier readers.
func (s *Store) renewReader() (earlier *sync.WaitGroup, err error) {
	s.applying.Lock()
	defer s.applying.Unlock()
	if err := s.checkWritable(); err != nil {
		return nil, err
	}
	db := s.current
	if err := db.Update(func(txn *badger.Txn) error { return txn.Set(keyMeta(), encodeRecord(s.meta)) }); err != nil {
		return nil, err
	}
	earlier, db.sinceErase = db.sinceErase, new(sync.WaitGroup)
	s.showCommitted(db, nil, func() {})
	return earlier, nil
}

// useDatabase returns the current database. It stays open until the caller calls readers.Done. Unlike a reader, this
// does not keep Badger from removing old data.
func (s *Store) useDatabase() (*database, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.closed {
		return nil, ErrClosed
	}
	s.current.readers.Add(1)
	return s.current, nil
}

// flushMemoryTable makes Badger write its memory table to disk. Badger has no call for that, but it does so when a
// prefix that has keys is dropped.
func (s *Store) flushMemoryTable() error {
	s.applying.Lock()
	defer s.applying.Unlock()
	if err := s.checkWritable(); err != nil {
		return err
	}
	err := s.current.Update(func(txn *badger.Txn) error { return txn.Set(newKey(tagScratch), nil) })
	if err != nil {
		return err
	}
	return s.current.DropPrefix(newKey(tagScratch))
}
