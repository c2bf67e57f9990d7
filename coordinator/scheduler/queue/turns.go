package queue

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// lineup has waiters by their owners. It is kept from one PlanMoves to the next, so some of them may have left.
type lineup struct {
	byOwner map[*owner][]*waiter // each in its order
	waiting map[*use]*use        // the part of an owner's or a group's use that only waits
}

func (q *Queue) newLineup(waiters []*waiter) *lineup {
	l := &lineup{byOwner: map[*owner][]*waiter{}, waiting: map[*use]*use{}}
	if len(waiters) == 0 {
		return l
	}

	for s := range q.busy {
		for job, w := range s.waiters {
			if q.moves[job] == nil {
				l.countAsWaiting(w, 1)
			}
		}
	}
	for _, w := range waiters {
		l.byOwner[w.run.owner] = append(l.byOwner[w.run.owner], w)
	}
	for _, own := range l.byOwner {
		slices.SortFunc(own, compareOwnWaiters)
	}
	return l
}

func (l *lineup) countAsWaiting(w *waiter, sign float64) {
	for _, whole := range []*use{&w.run.owner.use, &w.run.owner.group.use} {
		if l.waiting[whole] == nil {
			l.waiting[whole] = &use{}
		}
		l.waiting[whole].add(w.run.use(), sign)
	}
}

// turns is the order in which waiters get the room of a free site: by fair share, like the jobs in the queue. A job that
// waits at a busy site does not count as use here. Otherwise an owner would lose each turn for having to wait.
type turns struct {
	*lineup
	queue *Queue
	at    float64
	order heap[*turn]
}

// turn is an owner with the waiters that have not had their turn.
type turn struct {
	owner   *owner
	waiters []*waiter
	share   share
}

// share has the ranks of a group and of its member.
type share [2]float64

func (s share) compare(other share) int { return slices.Compare(s[:], other[:]) }

func (t *turn) before(other *turn) bool {
	return cmp.Or(
		trueFirst(t.waiters[0].isFirst(), other.waiters[0].isFirst()),
		t.share.compare(other.share),
		cmp.Compare(t.owner.cores, other.owner.cores), // who has more places in batch queues has more chances there
		cmp.Compare(t.owner.name, other.owner.name),
	) < 0
}

func (t *turn) setIndex(int) {}

func (q *Queue) newTurns(l *lineup, now time.Time) *turns {
	t := &turns{lineup: l, queue: q, at: seconds(now)}
	for o, waiters := range l.byOwner {
		t.order = append(t.order, &turn{owner: o, waiters: waiters})
	}
	t.reorder()
	return t
}

// reorder must follow each lease and each move.
func (t *turns) reorder() {
	for _, turn := range t.order {
		turn.share = t.shareOf(turn.owner)
	}
	t.order.order()
}

func (t *turns) shareOf(o *owner) share { return share{t.rank(&o.group.use), t.rank(&o.use)} }

// rank is use.rank without the waiting jobs. It is rounded, because sums of floats depend on their order.
func (t *turns) rank(whole *use) float64 {
	u := *whole
	if waiting := t.waiting[whole]; waiting != nil {
		u.add(*waiting, -1)
	}
	return math.Round(u.rank(t.at, t.queue.isFreshTurn())*u.share) / u.share
}

// first returns the waiter whose turn it is, or nil.
func (t *turns) first() *waiter {
	if len(t.order) == 0 {
		return nil
	}
	return t.order[0].waiters[0]
}

// remove removes the waiter that first has returned. If it moves, it counts as use from now on.
func (t *turns) remove(w *waiter, isMoving bool) {
	turn := t.order[0]
	if len(turn.waiters) == 1 {
		t.order.remove(0)
	} else {
		turn.waiters = turn.waiters[1:]
	}

	if isMoving {
		t.countAsWaiting(w, -1)
	}
	if isMoving || w.isFirst() {
		t.reorder()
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
	return cmp.Or(t.shareOf(w.run.owner).compare(t.shareOf(e.owner)), cmp.Compare(w.job.Place, e.Place)) < 0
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
