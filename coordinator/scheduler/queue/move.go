package queue

import (
	"slices"
	"time"

	"consort/coordinator/shape"
	"consort/shared/ids"
	"consort/shared/siteapi"
)

// A move has two steps. First the old site is asked to return the job, while the new site keeps room for it. Then the
// job is in the queue, where only the new site can get it. A step that takes too long ends the move, and the job is
// then like any other.

const (
	// ReturnWithin is how long a site keeps room for a job that another site has to return.
	ReturnWithin = time.Minute
	// TakeWithin is how long a returned job waits for the site to which it moves.
	TakeWithin = 10 * time.Second
	// overduePause is how long a site keeps its jobs after it has not returned one in time. Otherwise its further jobs
	// would keep the other site's room unused.
	overduePause = 10 * time.Minute
)

// move is a job on its way between two sites.
type move struct {
	ref        siteapi.AttemptRef // at the old site
	owner      string
	room       siteapi.Capacity
	from, to   *site // to is nil if any other site may get the job
	isReturned bool
	until      time.Time
	kind       *kind // with needs, if the new site was free
	needs      *shape.Needs
}

// moving is the part of a site that concerns moves.
type moving struct {
	waiters     map[string]*waiter // by job
	leaving     int                // moves from this site
	overdue     string             // a job that the site has not returned in time
	pausedUntil time.Time          // it gets no more recalls until then, or until that job has left

	arriving []*move
	promised siteapi.Capacity            // for arriving jobs
	private  map[string]siteapi.Capacity // the same by owner, if the room is kept only from that owner's jobs

	trials map[string]struct{} // jobs that were moved here, and have not started
	doubt  doubt
}

// promisedFor returns the room that an owner's job must leave to arriving jobs.
func (s *site) promisedFor(owner string) siteapi.Capacity { return s.promised.Plus(s.private[owner]) }

// isPrivate reports whether the room for a job is kept only from its owner's jobs. A personal site could announce jobs
// and never return them, so its jobs take no room from other users.
func (m *move) isPrivate() bool { return isPrivateMove(m.from, m.to) }

func isPrivateMove(from, to *site) bool { return ids.IsPersonal(from.Name) && !ids.IsPersonal(to.Name) }

// sumPromises adds up the room of the arriving jobs.
func (s *site) sumPromises() {
	s.promised = siteapi.Capacity{}
	clear(s.private)
	for _, m := range s.arriving {
		if m.isPrivate() {
			s.private[m.owner] = s.private[m.owner].Plus(m.room)
		} else {
			s.promised = s.promised.Plus(m.room)
		}
	}
}

func (q *Queue) addMove(m *move) {
	q.moves[m.ref.Job] = m
	if m.to == nil {
		return
	}

	m.from.leaving++
	m.to.arriving = append(m.to.arriving, m)
	m.to.sumPromises()
}

// endMove forgets the move of a job, if there is one.
func (q *Queue) endMove(job string) {
	m := q.moves[job]
	if m == nil {
		return
	}
	delete(q.moves, job)
	if m.to == nil {
		return
	}

	m.from.leaving--
	m.to.arriving = slices.DeleteFunc(m.to.arriving, func(other *move) bool { return other == m })
	m.to.sumPromises()
	q.deferred[m.to.Name] = struct{}{}
	clear(q.freest)
}

// Moved notes that a site has returned a job for a move, and ends the job's run. Put or Remove must follow.
func (q *Queue) Moved(job, from string, at time.Time) {
	m := q.moves[job]
	if m == nil || !m.isReturned && m.hasLostTarget(at) { // nil: an earlier leader began the move, or it took long
		q.endMove(job)
		m = &move{ref: siteapi.AttemptRef{Job: job}, from: q.site(from)}
		q.addMove(m)
	}
	m.isReturned = true
	m.until = at.Add(TakeWithin)
	q.EndRun(job, at)
}

// hasLostTarget reports whether the new site has gone, or has become full, since the move began.
func (m *move) hasLostTarget(now time.Time) bool {
	if m.to.isSilent(now) || m.to.Poll.Drain {
		return true
	}
	if m.kind == nil {
		return false
	}

	b := m.to.batchQueue(m.kind)
	if b == nil {
		return true
	}
	idle, soon := b.Places(m.needs.Demand(), m.needs.RunLimit)
	return idle+soon == 0
}

// endRecall ends the move of a job that has not come back: its code has started, or its attempt has ended otherwise.
func (q *Queue) endRecall(job string) {
	if m := q.moves[job]; m != nil && !m.isReturned {
		q.endMove(job)
	}
}

// allows reports whether a site may get the job. m is nil for a job that does not move.
func (m *move) allows(s *site) bool {
	return m == nil || m.to == s || m.to == nil && m.from != s
}

// nextArrival returns a job that has been returned for a site, and that the site can get now; or nil.
func (q *Queue) nextArrival(s *site) *entry {
	for _, m := range s.arriving {
		if e := q.jobs[m.ref.Job]; e != nil && s.canReceive(e) {
			return e
		}
	}
	return nil
}

// canReceive reports whether the site can get a job for which it has kept room.
func (s *site) canReceive(e *entry) bool {
	k := e.line.kind
	return !s.stale && !k.blocked && s.accepts(k) && k.room.Fits(s.free, s.Poll.Total) && !e.lacksHours(s)
}

// EndLateMoves ends the moves that take too long, or whose new site has gone. It returns the queued jobs that any
// site may get now.
func (q *Queue) EndLateMoves(now time.Time) (released []string) {
	for job, m := range q.moves {
		if !m.isReturned && m.to.isSilent(now) {
			q.endMove(job)
		}
		if now.Before(m.until) {
			continue
		}

		q.endMove(job)
		if !m.isReturned {
			m.from.overdue = job
			m.from.pausedUntil = now.Add(overduePause)
		}
		if e := q.jobs[job]; e != nil {
			q.dequeue(e)
			q.enqueue(e)
			released = append(released, job)
		}
	}
	return released
}

// Recalls returns the attempts that sites should return for a move, with the names of these sites.
func (q *Queue) Recalls() map[siteapi.AttemptRef]string {
	recalls := map[siteapi.AttemptRef]string{}
	for _, m := range q.moves {
		if !m.isReturned {
			recalls[m.ref] = m.from.Name
		}
	}
	return recalls
}

// HasMoves reports whether a job is on its way between two sites.
func (q *Queue) HasMoves() bool { return len(q.moves) > 0 }
