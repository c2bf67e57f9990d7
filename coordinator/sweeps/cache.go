package sweeps

import (
	"errors"
	"slices"
	"sync"

	"consort/coordinator/state"
)

// maxCachedRows limits the rows of all sweeps in memory. A row of a sheet needs about 1 kB.
const maxCachedRows = 300_000

// cache has the sweeps that were used last.
type cache struct {
	mu      sync.Mutex
	entries []*cachedSweep // the least recently used first
}

type cachedSweep struct {
	id   string
	rows int

	mu      sync.Mutex
	outline *outline
	sheet   *Sheet // can be older than outline
	// next is the plan that this node has stored last, so that it need not read it again.
	next       *plan
	nextSHA256 string
}

func (c *cache) entry(id string, rows int) *cachedSweep {
	const leastRows = 1000 // as which a small sweep counts, so that the list stays short
	c.mu.Lock()
	defer c.mu.Unlock()
	e := &cachedSweep{id: id}
	if i := slices.IndexFunc(c.entries, func(other *cachedSweep) bool { return other.id == id }); i >= 0 {
		e = c.entries[i]
		c.entries = slices.Delete(c.entries, i, i+1)
	}
	e.rows, c.entries = max(rows, leastRows), append(c.entries, e)

	total := 0
	for i, other := range slices.Backward(c.entries) {
		if total += other.rows; total > maxCachedRows {
			c.entries = slices.Delete(c.entries, 0, i+1)
			break
		}
	}
	return e
}

// outline returns a visible sweep as this node has it now.
func (s *Service) outline(id string) (o *outline, err error) {
	err = s.useCached(id, func(_ *state.View, e *cachedSweep) error {
		o = e.outline
		return nil
	})
	return o, err
}

// sheet is outline with the jobs.
func (s *Service) sheet(id string) (sheet *Sheet, err error) {
	err = s.useCached(id, func(v *state.View, e *cachedSweep) error {
		if sheet = e.sheet; sheet == nil || sheet.outline != e.outline {
			if sheet, err = sheet.refreshed(v, e.outline); err != nil {
				return err
			}
		}
		e.sheet = sheet
		return nil
	})
	return sheet, err
}

// useCached locks the entry of a sweep, and calls use when its outline is that of v.
func (s *Service) useCached(id string, use func(v *state.View, e *cachedSweep) error) error {
	var e *cachedSweep
	err := s.viewVisible(id, func(_ *state.View, record *state.Sweep) error {
		e = s.cache.entry(id, int(record.Rows))
		return nil
	})
	if err != nil {
		return err
	}

	e.mu.Lock() // before the view begins, which could otherwise be older than the outline
	defer e.mu.Unlock()
	return s.viewVisible(id, func(v *state.View, record *state.Sweep) error {
		if e.outline == nil || e.outline.Record.Version < record.Version {
			next, err := s.refreshOutline(v, e, record)
			if err != nil {
				return err
			}
			e.outline = next
		}
		return use(v, e)
	})
}

func (s *Service) viewVisible(id string, use func(*state.View, *state.Sweep) error) error {
	return s.cfg.State.View(func(v *state.View) error {
		record, err := v.Sweep(id)
		if errors.Is(err, state.ErrNotFound) || err == nil && !record.IsVisible() {
			return errNoSweep(id)
		}
		if err != nil {
			return err
		}
		return use(v, record)
	})
}
