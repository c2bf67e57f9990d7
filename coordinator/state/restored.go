package state

import (
	"fmt"

	"github.com/dgraph-io/badger/v4"
	"google.golang.org/protobuf/proto"
)

// UsedFiles calls fn with each file that has a reference in the snapshot.
func (s *Snapshot) UsedFiles(fn func(sha string, size int64)) error {
	v := &View{txn: s.reader.Txn}
	return v.forEach(newKey(tagContent), nil, func(item *badger.Item) (bool, error) {
		c := new(Content)
		if err := item.Value(func(data []byte) error { return proto.Unmarshal(data, c) }); err != nil {
			return false, corruptRecord(item.Key(), err)
		}
		if c.Refs > 0 {
			fn(hexSHA(item.Key()[1:]), c.Size)
		}
		return true, nil
	})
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
