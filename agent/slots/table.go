// Package slots keeps a site within its limits. A slot is the right to have one job in the batch system, with that
// job's cores, GPUs and memory. Each attempt tells its Slot what happens, and the site's Table decides whose turn it is
// and how much room the polls offer.
//
// Nothing here is stored. After a restart, the agent adds all its attempts again before it runs any of them.
package slots

import (
	"slices"
	"sync"

	"consort/agent/batch"
	"consort/shared/siteapi"
	"consort/shared/wake"
)

const (
	// attemptsPerSlot limits the attempts at this site, for each slot. Attempts count that wait for slow inputs, and
	// those whose results are not uploaded yet. So a site without a network connection does not fill its disk.
	attemptsPerSlot = 4
	// maxServerWaits is how many attempts that wait for the server of an input do not count towards attemptsPerSlot.
	// Without a limit, a site would take all jobs of a long queue, and send their requests to an overloaded server.
	maxServerWaits = 100
)

// ShortJobs are the running jobs that can pass their slot to a successor; see successors.go in package batch.
type ShortJobs = map[siteapi.AttemptRef]batch.ShortJob

// Table has the slots of a site. Its functions must be set before it is used, and only Updated may use the table.
type Table struct {
	Total     func() siteapi.Capacity // the site's limits
	ShortJobs func() ShortJobs
	Updated   func() // called after each Update, because Free may have changed

	mu    sync.Mutex
	slots []*Slot
}

// Add returns the handle of an attempt. In the phase Leased the attempt waits for a slot; later it has one already.
// Add grants nothing, because after a restart further slots may be in use.
func (t *Table) Add(ref siteapi.AttemptRef, needs siteapi.Resources, phase Phase) *Slot {
	s := &Slot{table: t, ref: ref, needs: needs, phase: phase, news: make(chan struct{}, 1)}
	if phase == Leased {
		s.enqueue()
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	t.slots = append(t.slots, s)
	return s
}

// Free returns the room that the site offers: what no attempt uses, and room for a successor of each short job.
func (t *Table) Free() siteapi.Capacity { return t.freeWith(t.ShortJobs()) }

// Unused returns the slots, cores, GPUs and memory that no attempt uses or waits for.
func (t *Table) Unused() siteapi.Capacity { return t.freeWith(nil) }

func (t *Table) freeWith(short ShortJobs) siteapi.Capacity {
	total := t.Total()
	t.mu.Lock()
	defer t.mu.Unlock()

	free, unfinished, waiting := total, 0, 0
	for _, s := range t.slots {
		if s.phase != Done {
			unfinished++
		}
		if s.occupies() && !short[s.ref].NeedsSuccessor {
			free = free.Minus(s.size())
		} else if s.serverWaits > 0 {
			waiting++
		}
	}
	unfinished -= min(waiting, maxServerWaits)
	free.Slots = max(0, min(free.Slots, attemptsPerSlot*total.Slots-unfinished))
	return free
}

// Update gives free slots to the attempts that wait for one. A Slot calls it after its own changes. The agent must call
// it from time to time, because Total and ShortJobs change without notice.
func (t *Table) Update() {
	t.mu.Lock()
	total := t.Total()
	if waiting := t.grant(total); len(waiting) > 0 {
		t.choosePredecessors(waiting, total)
	}
	t.mu.Unlock()

	t.Updated()
}

// grant returns the attempts that must still wait, the oldest first. The caller holds mu.
func (t *Table) grant(total siteapi.Capacity) (waiting []*Slot) {
	free := total
	var queue []*Slot
	for _, s := range t.slots {
		if s.isAwaited() && s.predecessor != nil && !s.predecessor.isHeld() {
			s.take() // its code may have started already
		}
		if s.isHeld() {
			free = free.Minus(s.size())
		} else if s.isAwaited() {
			queue = append(queue, s)
		}
	}

	slices.SortStableFunc(queue, oldestFirst)
	for _, s := range queue {
		isAlone := free == total && total.Slots > 0 // a job must not wait forever at a site that has shrunk
		if isAlone || s.size().Fits(free, total) {
			s.take()
		} else {
			waiting = append(waiting, s)
		}
		free = free.Minus(s.size()) // also if it waits, so that smaller jobs do not starve it
	}
	return waiting
}

// choosePredecessors gives waiting attempts a short job of their own size, whose slot they will inherit. It stops at
// the first attempt without one: that attempt needs the slots that later ones would inherit. The caller holds mu.
func (t *Table) choosePredecessors(waiting []*Slot, total siteapi.Capacity) {
	// The start of a successor can be seen before the end of its predecessor. The slot must not be passed on twice.
	successor := map[*Slot]*Slot{}
	for _, s := range t.slots {
		successor[s.predecessor] = s
	}

	short := t.ShortJobs()
	var used siteapi.Capacity
	var candidates []*Slot
	for _, s := range t.slots {
		next := successor[s]
		if s.isHeld() && (next == nil || next.isAwaited()) {
			used = used.Plus(s.size())
		}
		if _, isShort := short[s.ref]; isShort && s.isHeld() && next == nil {
			candidates = append(candidates, s)
		}
	}
	if !used.Fits(total, total) { // successors would keep the site above its limits
		return
	}

	slices.SortStableFunc(candidates, oldestFirst)
	for _, s := range waiting {
		if s.predecessor != nil {
			continue
		}
		i := slices.IndexFunc(candidates, func(c *Slot) bool { return c.size() == s.size() })
		if i < 0 {
			return
		}
		s.predecessor = candidates[i]
		wake.Up(s.news)
		candidates = slices.Delete(candidates, i, i+1)
	}
}

func oldestFirst(x, y *Slot) int { return x.since.Compare(y.since) }
