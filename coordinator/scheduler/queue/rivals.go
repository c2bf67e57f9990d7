package queue

import "time"

// rivals are the waiters that compete with the jobs in the queue for the room of a free site, during one Match.
type rivals struct {
	queue *Queue
	site  *site
	now   time.Time
	turns *turns // nil until a job of the queue wants the room

	accepted map[*kind]bool
}

func (q *Queue) newRivals(s *site, now time.Time) *rivals {
	return &rivals{queue: q, site: s, now: now}
}

// decide is given the job of the queue that the site would get next, and returns the job that it gets. That is nil if the
// turn has gone to a waiter, whose move has begun.
func (r *rivals) decide(next *entry) *entry {
	_, isFree := r.queue.starting[r.site]
	hasWaitedLong := next.owner.late == next || r.site.holds == next
	if !isFree || r.queue.source == nil || next.line.move != nil || hasWaitedLong {
		return next
	}
	if r.turns == nil {
		r.accepted = map[*kind]bool{}
		r.turns = r.queue.newTurns(r.find(), r.now)
	}

	r.turns.next = nil // the last lease has changed the ranks
	for w := r.turns.first(); w != nil && r.turns.precedes(w, next); w = r.turns.first() {
		own := r.queue.firstFitting(r.site, &w.run.owner.lines, r.now)
		if own != nil && !r.turns.precedes(w, own) {
			return own
		}

		isMoving := r.tryMove(w)
		r.turns.remove(w, isMoving)
		if isMoving {
			return nil
		}
	}
	return next
}

// find returns the waiters that the site would accept, as far as PlanMoves has read them.
func (r *rivals) find() (found []*waiter) {
	for s := range r.queue.busy {
		if s == r.site || !s.mayReturnJobs(r.now) || isPrivateMove(s, r.site) {
			continue
		}
		for job, w := range s.waiters {
			if w.job != nil && r.isAccepted(w) && r.queue.moves[job] == nil {
				found = append(found, w)
			}
		}
	}
	return found
}

func (r *rivals) isAccepted(w *waiter) bool {
	isAccepted, isKnown := r.accepted[w.kind]
	if !isKnown {
		isAccepted = !w.kind.blocked && r.site.isAlternative(w.kind, r.now) && r.site.hasRoom(w.kind.room)
		r.accepted[w.kind] = isAccepted
	}
	return isAccepted
}

func (r *rivals) tryMove(w *waiter) (isMoving bool) {
	if !r.isWorthMove(w) {
		return false
	}
	r.queue.readWaiter(w, r.now) // the job or its owner's rights may have changed
	if w.job == nil || !r.isAccepted(w) || !r.isWorthMove(w) {
		return false
	}
	r.queue.beginMove(w, r.site, r.now)
	return true
}

// isWorthMove counts the site as free since it first had room for the waiter. It has only looked full in between, because
// other jobs took that room.
func (r *rivals) isWorthMove(w *waiter) bool {
	t, isTarget := r.site.asTarget(&w.job.Job, w.kind, r.now)
	if !isTarget || t.freeSince.IsZero() || !r.queue.hasRoomToMove(w, r.site) {
		return false
	}

	if w.passed == nil {
		w.passed = map[*site]time.Time{}
	}
	if w.passed[r.site].IsZero() {
		w.passed[r.site] = r.now
	}
	t.freeSince = w.passed[r.site]
	return t.isWorthMove(w, r.now)
}
