package local

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"consort/coordinator/content"
	"consort/coordinator/replica"
	"consort/shared/failpoint"
)

// syncWorkers is how many fetched files are synced while the next ones arrive.
const syncWorkers = 32

// failures has the reasons why files are not on this node's disk, by SHA-256.
type failures map[string]error

// fetch is the work on some files, for which several callers can wait.
type fetch struct {
	done   chan struct{}
	failed failures
}

// keep returns when files are checked and durable on this node's disk. It fetches those that are not there, first from
// the node source, which is "" in a repair.
func (s *Store) keep(ctx context.Context, sums []string, source string) failures {
	failed := failures{}
	for i, f := range s.joinFetches(sums, source) {
		select {
		case <-f.done:
			if err := f.failed[sums[i]]; err != nil {
				failed[sums[i]] = err
			}
		case <-ctx.Done():
			failed[sums[i]] = ctx.Err()
		case <-s.life.Done():
			failed[sums[i]] = replica.ErrStopped
		}
	}
	return failed
}

// joinFetches returns the fetch of each file. It begins one for the files that have none.
func (s *Store) joinFetches(sums []string, source string) (joined []*fetch) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := &fetch{done: make(chan struct{})}
	var own []string
	for _, sum := range sums {
		if s.fetches[sum] == nil {
			s.fetches[sum], own = f, append(own, sum)
		}
		joined = append(joined, s.fetches[sum])
	}
	if len(own) == 0 || s.life.Err() != nil {
		return joined
	}
	s.fetching.Go(func() {
		f.failed = s.renewOrFetch(s.life, own, source)
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, sum := range own {
			delete(s.fetches, sum)
		}
		close(f.done)
	})
	return joined
}

func (s *Store) stopFetches() {
	s.mu.Lock()
	s.endLife()
	s.mu.Unlock()
	s.fetching.Wait()
}

func (s *Store) renewOrFetch(ctx context.Context, sums []string, source string) failures {
	lacking := failures{}
	for _, sum := range sums {
		if err := s.cfg.Disk.Renew(ctx, sum); err != nil {
			lacking[sum] = err
		}
	}
	for _, m := range s.order(sums[0], s.cfg.Replica.Others(), source) {
		if len(lacking) == 0 {
			break
		}
		if err := s.fetchFrom(ctx, m, lacking); err != nil {
			for sum := range lacking {
				lacking[sum] = err
			}
		}
	}
	if source == "" {
		failpoint.Here("files-mid-repair")
	}
	if err := s.cfg.Disk.SyncFolders(sums); err != nil {
		for _, sum := range sums {
			lacking[sum] = err
		}
	}
	return lacking
}

// fetchFrom stores the lacking files that a node has, and deletes them from lacking.
func (s *Store) fetchFrom(ctx context.Context, m replica.Member, lacking failures) error {
	if err := s.cfg.Disk.CheckSoftLimit(); err != nil {
		return err
	}
	sums := slices.Sorted(maps.Keys(lacking))
	d, err := s.beginDownload(ctx, m, wish{Sums: sums})
	if err != nil {
		return err
	}
	defer d.Close()
	defer context.AfterFunc(ctx, func() { d.Close() })()

	var mu sync.Mutex
	var syncs errgroup.Group
	syncs.SetLimit(syncWorkers)
	for _, sum := range sums {
		finish, err := s.receive(ctx, d, sum)
		if content.IsUnreadable(err) {
			continue
		}
		if err != nil {
			return errors.Join(err, syncs.Wait())
		}
		syncs.Go(func() error {
			if err := finish(); err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			delete(lacking, sum)
			return nil
		})
	}
	return syncs.Wait()
}

func (s *Store) receive(ctx context.Context, d *download, sum string) (finish func() error, err error) {
	size, err := d.next()
	if err != nil {
		return nil, err
	}
	return s.cfg.Disk.ReceiveCopy(ctx, d, content.File{SHA256: sum, Size: size})
}
