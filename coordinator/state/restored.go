package state

import (
	"fmt"

	"github.com/dgraph-io/badger/v4"
)

// UsedFiles calls fn with each file that has a reference in the snapshot.
func (s *Snapshot) UsedFiles(fn func(sha string, size int64)) error {
	v := &View{txn: s.reader.Txn}
	return v.EachUsedFile("", func(sha string, size int64) bool { fn(sha, size); return true })
}

// MarkRestored deletes all nodes and their invitations, and notes that the state may lack the newest changes. This is
// no command, so a new log must begin after it. Nodes that join then get a copy of the state.
func (s *Store) MarkRestored() error {
	s.applying.Lock()
	defer s.applying.Unlock()
	if err := s.checkWritable(); err != nil {
		return err
	}
	record := encodeRecord(&Nodes{Restored: true})
	if err := s.current.Update(func(txn *badger.Txn) error { return txn.Set(keyNodes(), record) }); err != nil {
		return fmt.Errorf("delete the records of the nodes: %w", err)
	}
	s.showCommitted(s.current, []string{string(keyNodes())}, func() {})
	return nil
}
