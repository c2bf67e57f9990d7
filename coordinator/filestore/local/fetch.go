package local

import (
	"context"
	"maps"
	"slices"

	"consort/coordinator/content"
	"consort/coordinator/replica"
	"consort/shared/failpoint"
)

// failures has the reasons why files are not on this node's disk, by SHA-256.
type failures map[string]error

// fetch is the work on some files, for which several callers can wait.
type fetch struct {
	done   chan struct{}
	failed failures
}

// origin says for whom files are fetched. It is zero in a repair.
type origin struct {
	node string // is asked first
	kind content.Kind
}

// keep returns when files are checked and durable on this node's disk. It fetches those that are not there.
func (s *Store) keep(ctx context.Context, sums []string, source origin) failures {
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
func (s *Store) joinFetches(sums []string, source origin) (joined []*fetch) {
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

func (s *Store) renewOrFetch(ctx context.Context, sums []string, source origin) failures {
	lacking := failures{}
	for _, sum := range sums {
		if err := s.cfg.Disk.Renew(ctx, sum); err != nil {
			lacking[sum] = err
		}
	}
	for _, m := range s.order(sums[0], s.cfg.Replica.Others(), source.node) {
		if len(lacking) == 0 {
			break
		}
		if err := s.fetchFrom(ctx, m, lacking, source); err != nil {
			for sum := range lacking {
				lacking[sum] = err
			}
		}
	}
	if source.node == "" {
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
func (s *Store) fetchFrom(ctx context.Context, m replica.Member, lacking failures, source origin) error {
	sums := slices.Sorted(maps.Keys(lacking))
	d, err := s.beginDownload(ctx, m, wish{Sums: sums})
	if err != nil {
		return err
	}
	defer d.Close()
	defer context.AfterFunc(ctx, func() { d.Close() })()

	copies, broken := s.receive(ctx, d, sums, source)
	if err := s.cfg.Disk.StoreCopies(slices.Collect(maps.Values(copies))); err != nil {
		return err
	}
	maps.DeleteFunc(lacking, func(sum string, _ error) bool { return copies[sum] != nil })
	return broken
}

// receive returns the intact files of a download by their SHA-256, also if it breaks off.
func (s *Store) receive(ctx context.Context, d *download, sums []string, source origin) (map[string]*content.Copy, error) {
	copies := map[string]*content.Copy{}
	for _, sum := range sums {
		var c *content.Copy
		size, err := d.next()
		if err == nil {
			s.held.giveToCopy(source.node, size)
			c, err = s.cfg.Disk.ReceiveCopy(ctx, d, content.File{SHA256: sum, Size: size}, source.kind)
		}
		if err == nil {
			copies[sum] = c
		} else if !content.IsUnreadable(err) {
			return copies, err
		}
	}
	return copies, nil
}
