package queue

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// turns is the order in which waiters get the room of a free site: by fair share, like the jobs in the queue. A job that
// waits at a busy site does not count as use here. Otherwise an owner would lose each turn for having to wait.
type turns struct {
	queue   *Queue
	at      float64
	waiting map[*use]*use // the part of an owner's or a group's use that only waits

	byOwner map[*owner][]*waiter // each in its order
	next    *owner               // whose turn it is; nil: not known
}

func (q *Queue) newTurns(waiters []*waiter, now time.Time) *turns {
	t := &turns{queue: q, at: seconds(now), waiting: map[*use]*use{}, byOwner: map[*owner][]*waiter{}}
	if len(waiters) == 0 {
		return t
	}

	for s := range q.busy {
		for job, w := range s.waiters {
			if q.moves[job] == nil {
				t.countAsWaiting(w, 1)
			}
		}
	}
	for _, w := range waiters {
		t.byOwner[w.run.owner] = append(t.byOwner[w.run.owner], w)
	}
	for _, own := range t.byOwner {
		slices.SortFunc(own, compareOwnWaiters)
	}
	return t
}

func (t *turns) countAsWaiting(w *waiter, sign float64) {
	for _, whole := range []*use{&w.run.owner.use, &w.run.owner.group.use} {
		if t.waiting[whole] == nil {
			t.waiting[whole] = &use{}
		}
		t.waiting[whole].add(w.run.use(), sign)
	}
}

// rank is use.rank without the waiting jobs. It is rounded, because sums of floats depend on their order.
func (t *turns) rank(whole *use) float64 {
	u := *whole
	if waiting := t.waiting[whole]; waiting != nil {
		u.add(*waiting, -1)
	}
	return math.Round(u.rank(t.at, t.queue.isFreshTurn())*u.share) / u.share
}

func (t *turns) compareOwners(x, y *owner) int {
	return cmp.Or(
		cmp.Compare(t.rank(&x.group.use), t.rank(&y.group.use)),
		cmp.Compare(t.rank(&x.use), t.rank(&y.use)),
	)
}

// first returns the waiter whose turn it is, or nil.
func (t *turns) first() *waiter {
	if t.next != nil {
		return t.byOwner[t.next][0]
	}

	var best *waiter
	for o, own := range t.byOwner {
		if best == nil || t.compare(own[0], best) < 0 {
			best, t.next = own[0], o
		}
	}
	return best
}

func (t *turns) compare(a, b *waiter) int {
	x, y := a.run.owner, b.run.owner
	return cmp.Or(
		trueFirst(a.isFirst(), b.isFirst()),
		t.compareOwners(x, y),
		cmp.Compare(x.cores, y.cores), // who has more places in batch queues has more chances there
		cmp.Compare(x.name, y.name),
	)
}

// remove removes the waiter that first has returned. If it moves, it counts as use from now on.
func (t *turns) remove(w *waiter, isMoving bool) {
	o := w.run.owner
	t.byOwner[o] = t.byOwner[o][1:]
	if isMoving {
		t.countAsWaiting(w, -1)
	}
	if len(t.byOwner[o]) == 0 {
		delete(t.byOwner, o)
	}
	if isMoving || w.isFirst() || t.byOwner[o] == nil {
		t.next = nil
	}
}

// precedes reports whether a waiter has its turn before a job of the queue. Among one owner's jobs of equal priority,
// those without a site go first.
func (t *turns) precedes(w *waiter, e *entry) bool {
	if w.isFirst() != e.First {
		return w.isFirst()
	}
	if w.run.owner == e.owner {
		return w.job.Priority > e.Priority
	}
	return cmp.Or(t.compareOwners(w.run.owner, e.owner), cmp.Compare(w.job.Place, e.Place)) < 0
}

func (w *waiter) isFirst() bool { return w.job != nil && w.job.First }

// compareOwnWaiters has the order of an owner's lines, but puts the newest attempts first: they lose the least.
func compareOwnWaiters(a, b *waiter) int {
	return cmp.Or(
		trueFirst(a.job.First, b.job.First),
		trueFirst(!a.isNext, !b.isNext), // a job that is about to start gains the least
		cmp.Compare(b.job.ownRank(), a.job.ownRank()),
		cmp.Compare(b.run.leased, a.run.leased),
		cmp.Compare(b.job.Place, a.job.Place),
		cmp.Compare(b.job.ID, a.job.ID),
	)
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
