package badgerfiles

import (
	"fmt"
	"testing"

	"github.com/dgraph-io/badger/v4"
)

func TestSyncerFollowsBadger(t *testing.T) {
	dir := t.TempDir()
	db, err := badger.Open(badger.DefaultOptions(dir).WithMemTableSize(1 << 20).WithValueThreshold(64 << 10).WithLogger(nil))
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	fullSyncs := 0
	s := NewSyncer(dir, func() error { fullSyncs++; return db.Sync() })
	defer s.Close()

	write := func(key, size int) {
		err := db.Update(func(txn *badger.Txn) error { return txn.Set(fmt.Append(nil, key), make([]byte, size)) })
		if err == nil {
			err = s.Sync()
		}
		if err != nil {
			t.Fatal(err)
		}
	}

	synced := map[string]bool{}
	for key := range 100 {
		write(key, 50<<10)
		paths, _ := listWALs(dir)
		if newest := paths[len(paths)-1]; s.wal.Name() != newest {
			t.Fatalf("%s was synced, want %s", s.wal.Name(), newest)
		}
		synced[s.wal.Name()] = true
	}
	if len(synced) < 3 || fullSyncs != 0 {
		t.Errorf("%d logs were synced, and Badger synced %d times; want several and 0", len(synced), fullSyncs)
	}

	write(0, 100<<10)
	if fullSyncs != 1 {
		t.Errorf("Badger synced %d times after a write to its value log, want 1", fullSyncs)
	}
}
