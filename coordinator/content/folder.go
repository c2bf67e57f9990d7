package content

import (
	"os"
	"path/filepath"
	"sync"

	"golang.org/x/sync/errgroup"

	"consort/shared/atomicfile"
	"consort/shared/ids"
)

// syncWorkers is how many files or folders are synced at the same time. The file system writes their metadata together.
const syncWorkers = 32

// folder is one of the 256 folders with stored files. It is synced only if it has new ones.
type folder struct {
	path string

	mu     sync.Mutex
	synced bool // false at first: the last process may have been killed before its sync
}

func (f *folder) moveIn(from, name string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.synced = false
	return os.Rename(from, filepath.Join(f.path, name))
}

func (f *folder) sync() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.synced {
		return nil
	}
	err := atomicfile.SyncDir(f.path)
	f.synced = err == nil
	return err
}

// SyncFolders makes the names of stored files durable.
func (s *Store) SyncFolders(sums []string) error {
	var syncs errgroup.Group
	syncs.SetLimit(syncWorkers)
	begun := map[*folder]bool{}
	for _, sum := range sums {
		if ids.ValidSHA256(sum) && !begun[s.folder(sum)] {
			begun[s.folder(sum)] = true
			syncs.Go(s.folder(sum).sync)
		}
	}
	return syncs.Wait()
}
