package queue

import "time"

// maxRivals is how many waiters one Match looks at.
const maxRivals = 1000

// rivals are the waiters that compete with the jobs in the queue for the room of a free site, during one Match.
type rivals struct {
	queue *Queue
	site  *site
	now   time.Time
	turns *turns // nil until a job of the queue wants the room
	looks int
}

func (q *Queue) newRivals(s *site, now time.Time) *rivals {
	return &rivals{queue: q, site: s, now: now}
}

// decide is given the job of the queue that the site would get next, and returns the job that it gets. That is nil if the
// turn has gone to a waiter: its move has begun, or the site keeps its room until the next offer.
func (r *rivals) decide(next *entry) *entry {
	q := r.queue
	_, isFree := q.starting[r.site]
	hasWaitedLong := next.owner.late == next || r.site.holds == next
	if !isFree || q.source == nil || len(q.busy) == 0 || next.line.move != nil || hasWaitedLong {
		return next
	}
	if r.turns == nil {
		r.turns = q.newTurns(q.allRivals(), r.now)
	} else {
		r.turns.reorder()
	}

	for w := r.turns.first(); w != nil && r.looks < maxRivals; w = r.turns.first() {
		if !r.isCandidate(w) {
			r.turns.remove(w, false)
			continue
		}
		if !r.turns.precedes(w, next) {
			break
		}
		r.looks++
		if own := q.firstFitting(r.site, &w.run.owner.lines, r.now); own != nil && !r.turns.precedes(w, own) {
			return own
		}
		if r.keepsRoom(w, next) {
			q.Withdraw(r.site.Name)
			return nil
		}

		isMoving := r.tryMove(w)
		r.turns.remove(w, isMoving)
		if isMoving {
			return nil
		}
	}
	return next
}

// allRivals returns the waiters that PlanMoves has read.
func (q *Queue) allRivals() *lineup {
	if q.rivals != nil {
		return q.rivals
	}
	var all []*waiter
	for s := range q.busy {
		for _, w := range s.waiters {
			if w.job != nil {
				all = append(all, w)
			}
		}
	}
	q.rivals = q.newLineup(all)
	return q.rivals
}

// isCandidate reports whether a job still waits, and the site would accept it.
func (r *rivals) isCandidate(w *waiter) bool {
	from, job := w.run.site, w.ref.Job
	if w.job == nil || from == r.site || w.kind.blocked || !r.site.isAlternative(w.kind, r.now) {
		return false
	}
	return from.waiters[job] == w && r.queue.moves[job] == nil && from.mayReturnJobs(r.now) && !isPrivateMove(from, r.site)
}

// keepsRoom reports whether the site leaves its room unused, because smaller jobs have passed a waiter for long, and the
// next one would delay it further. The times are those of KeepRoom.
func (r *rivals) keepsRoom(w *waiter, next *entry) bool {
	p := w.passingAt(r.site)
	if r.site.hasRoom(w.kind.room) {
		p.withoutRoom, p.keepsUntil = time.Time{}, 0
		return false
	}
	if p.withoutRoom.IsZero() {
		p.withoutRoom = r.now
	}
	if r.now.Sub(p.withoutRoom) < Patience {
		return false
	}

	at, spare, isPossible := r.site.roomFor(w.kind.room, r.now)
	if p.keepsUntil == 0 {
		p.keepsUntil = at + MaxDelay.Microseconds()
	}
	if !isPossible || r.now.UnixMicro() > p.keepsUntil {
		p.withoutRoom, p.keepsUntil = r.now, 0
		return false
	}
	if p.withRoom.IsZero() {
		p.withRoom = p.withoutRoom // the room must not stay unused any longer when it is complete
	}
	return !kept{at: at, spare: spare}.admits(next.line.kind.room, next.Needs.RunLimit, r.site.Poll.Total, r.now)
}

func (r *rivals) tryMove(w *waiter) (isMoving bool) {
	if !r.isWorthMove(w) {
		return false
	}
	r.queue.readWaiter(w, r.now) // the job or its owner's rights may have changed
	if !r.isCandidate(w) || !r.isWorthMove(w) {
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

	p := w.passingAt(r.site)
	if p.withRoom.IsZero() {
		p.withRoom = r.now
	}
	t.freeSince = p.withRoom
	return t.isWorthMove(w, r.now)
}
