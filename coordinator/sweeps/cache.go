package sweeps

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/meter"
)

// maxCached limits the memory of the cache, in bytes.
const maxCached = 256 << 20

// memoryOf returns about how many bytes the sheet of a sweep needs, without the values and results of its jobs.
func memoryOf(plan *command.File, rows, withJobs int) int {
	const least = 1 << 20 // as which a small sweep counts, so that the cache's list stays short
	return max(least, int(plan.GetSize())+100*rows+400*withJobs)
}

// Memory returns about how many bytes a sweep with its rows needs, without their results.
func Memory(r *state.Sweep) int {
	return memoryOf(r.Plan, int(r.Rows), int(r.Rows)-int(r.WithoutJob()))
}

// cache has the sweeps that were used last.
type cache struct {
	mu      sync.Mutex
	entries []*cachedSweep // the least recently used first
}

type cachedSweep struct {
	id   string
	size int // bytes; the cache's mutex guards it

	// These have the generations of outline and sheet, for callers that must not wait for mu.
	outlined, sheeted atomic.Uint64
	resultMemory      atomic.Int64 // of sheet; only its jobs show it

	mu      sync.Mutex
	outline *outline
	sheet   *Sheet // can be older than outline
	// next is the plan that this node has stored last, so that it need not read it again.
	next       *plan
	nextSHA256 string
}

func (c *cache) entry(id string, size int) *cachedSweep {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := &cachedSweep{id: id}
	if i := slices.IndexFunc(c.entries, func(other *cachedSweep) bool { return other.id == id }); i >= 0 {
		e = c.entries[i]
		c.entries = slices.Delete(c.entries, i, i+1)
	}
	e.size, c.entries = size+int(e.resultMemory.Load()), append(c.entries, e)

	total := 0
	for i, other := range slices.Backward(c.entries) {
		if total += other.size; total > maxCached && other != e {
			c.entries = slices.Delete(c.entries, 0, i+1)
			break
		}
	}
	return e
}

// has reports whether the cache has the outline, and the sheet, of the present plan of a sweep.
func (c *cache) has(r *state.Sweep) (outline, sheet bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.entries {
		if e.id == r.Id {
			return e.outlined.Load() >= r.Generation, e.sheeted.Load() > 0
		}
	}
	return false, false
}

// openOutline is outline for a request.
func (s *Service) openOutline(ctx context.Context, r *state.Sweep) (*outline, error) {
	isCached, _ := s.cache.has(r)
	return load(ctx, r, isCached, s.outline)
}

// openSheet is sheet for a request.
func (s *Service) openSheet(ctx context.Context, r *state.Sweep) (*Sheet, error) {
	hasOutline, hasSheet := s.cache.has(r)
	return load(ctx, r, hasOutline && hasSheet, s.sheet)
}

// load makes a request wait until there is memory to read a sweep. Afterwards the cache counts that memory.
func load[T any](ctx context.Context, r *state.Sweep, isCached bool, read func(id string) (*T, error)) (*T, error) {
	if counted := meter.From(ctx); !isCached {
		bytes := min(Memory(r), meter.MaxMemory/4) // that is enough to need the turn
		if err := counted.Take(bytes); err != nil {
			return nil, err
		}
		defer counted.Release(bytes)
	}
	return read(r.Id)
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
			if sheet, err = sheet.refreshed(v, e.outline, s.cfg.Definitions); err != nil {
				return err
			}
		}
		e.sheet = sheet
		e.resultMemory.Store(int64(sheet.resultMemory))
		e.sheeted.Store(sheet.Record.Generation)
		return nil
	})
	return sheet, err
}

// useCached locks the entry of a sweep, and calls use when its outline is that of v.
func (s *Service) useCached(id string, use func(v *state.View, e *cachedSweep) error) error {
	var e *cachedSweep
	err := s.viewVisible(id, func(_ *state.View, record *state.Sweep) error {
		e = s.cache.entry(id, Memory(record))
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
			e.outlined.Store(record.Generation)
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
