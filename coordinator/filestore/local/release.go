package local

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"consort/coordinator/content"
	"consort/coordinator/replica"
)

// releaseMemory is how long a further Release of the same node trusts the checks of an unfinished one.
const releaseMemory = 24 * time.Hour

// release is the progress of a Release. Reading a large store takes longer than one call may.
type release struct {
	remaining []replica.Member
	begun     time.Time
	checked   sync.Map // by SHA-256
}

func (r *release) markChecked(files []content.File) {
	for _, f := range files {
		r.checked.Store(f.SHA256, nil)
	}
}

// continueRelease returns the unfinished release after which the same nodes remain, or a new one.
func (s *Store) continueRelease(remaining []replica.Member) *release {
	r := s.release.Load()
	if r == nil || !slices.Equal(r.remaining, remaining) || time.Since(r.begun) > releaseMemory {
		r = &release{remaining: remaining, begun: time.Now()}
		s.release.Store(r)
	}
	return r
}

// Release makes all files safe without a node. Two remaining nodes read their copies of each file that the node has,
// and fetch those that are missing or damaged. If the leaving node does not answer, it may have any file, and one
// intact copy of each is enough: the repair makes more after the removal. If ctx ends, the next call continues.
func (s *Store) Release(ctx context.Context, node string) error {
	r := s.continueRelease(slices.DeleteFunc(s.voters(), func(m replica.Member) bool { return m.ID == node }))
	onlyThere := 0
	err := s.cfg.Records.EachPage(ctx, func(page []content.File) error {
		page = slices.DeleteFunc(slices.Clone(page), func(f content.File) bool {
			_, checked := r.checked.Load(f.SHA256)
			return checked
		})
		if len(page) == 0 {
			return nil
		}
		found, p := s.search(ctx, sumsOf(page), math.MaxInt), plan{}
		isSilent := slices.Contains(found.silent, node)
		for i, holders := range found.holders {
			switch {
			case isSilent && len(holders) == 0:
				onlyThere++
			case isSilent, slices.Contains(holders, node):
				p.add(page[i], s.order(page[i].SHA256, r.remaining, holders...))
			}
		}
		if !isSilent {
			return s.carryOut(ctx, p, SafeCopies, content.Ordinary, r.markChecked)
		}
		if err := s.carryOut(ctx, p, 1, content.Ordinary, r.markChecked); err != nil {
			return fmt.Errorf("the node does not answer, and no other node has an intact copy of some files: %w", err)
		}
		return nil
	})
	if ctx.Err() != nil {
		return ctx.Err()
	}
	s.release.Store(nil)
	if err == nil && onlyThere > 0 {
		err = fmt.Errorf("the node does not answer, and may have the last copy of %d of the files", onlyThere)
	}
	return err
}
