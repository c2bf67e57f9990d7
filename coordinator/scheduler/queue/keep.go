package queue

import (
	"cmp"
	"slices"
	"time"

	"consort/shared/siteapi"
)

// Patience is how long others may pass a large job before a site keeps room for it.
const Patience = time.Hour

// kept is the room that a site keeps for a large job. Others may use it if they end before the job can start.
type kept struct {
	holds *entry
	at    int64            // when the job has room at the latest, in microseconds
	spare siteapi.Capacity // what remains at that time
	until int64            // when the site gives the room up
}

// MaxDelay is how long after the first promised time a site still keeps room for a job.
const MaxDelay = time.Hour

// passOthers notes which jobs are too large for a site that now gets another one, though it is their turn.
func (q *Queue) passOthers(leased *entry, s *site, now time.Time) {
	q.passNext(&q.first, s, now)
	if leased.lines != &leased.owner.lines {
		return
	}
	for o := range q.inTurn(now) {
		q.passNext(&o.lines, s, now)
		if o == leased.owner {
			return
		}
	}
}

// passNext notes that the next one of some jobs is too large for a site. Jobs that may not start there do not count. An
// owner with a late job has to wait until it starts: otherwise large jobs would get more than their share.
func (q *Queue) passNext(ls *lines, s *site, now time.Time) {
	kinds := func() []*kind { return q.acceptedBy(s) }
	mayStart := func(k *kind) bool { return !k.blocked && s.accepts(k) }
	l := ls.firstOf(kinds, mayStart, func(l *line) bool { return !l.jobs[0].lacksHours(s) })
	if l == nil {
		return
	}
	e := l.jobs[0]
	if _, known := q.passed[e]; !known && !s.hasRoom(l.kind.room) && (e.First || e.owner.late == nil) {
		q.passed[e] = now
	}
}

// KeepRoom makes sites keep room for large jobs that others have passed for long. It is called from time to time.
func (q *Queue) KeepRoom(now time.Time) {
	q.limitUse(now)
	q.retryAnywhere(now)
	q.giveUpRoom(now)
	for _, e := range q.passedLong(now) {
		switch {
		case !q.isPossible(e):
			q.setLate(e, false)
			continue
		case !e.First && e.owner.late == nil:
			q.setLate(e, true)
		case !e.First && e.owner.late != e:
			delete(q.passed, e)
			continue
		}
		if e.held == nil {
			q.keepRoomFor(e, now)
		}
	}
}

// passedLong returns the jobs that others have passed for long, those first for which this began first.
func (q *Queue) passedLong(now time.Time) []*entry {
	var found []*entry
	for e, since := range q.passed {
		if now.Sub(since) >= Patience {
			found = append(found, e)
		}
	}
	slices.SortFunc(found, func(a, b *entry) int {
		return cmp.Or(q.passed[a].Compare(q.passed[b]), cmp.Compare(a.Place, b.Place), cmp.Compare(a.ID, b.ID))
	})
	return found
}

// isPossible reports whether a job may start at some site.
func (q *Queue) isPossible(e *entry) bool {
	if e.line.kind.blocked {
		return false
	}
	for _, s := range q.sites {
		if !s.offline && s.accepts(e.line.kind) && !e.lacksHours(s) {
			return true
		}
	}
	return false
}

// setLate puts a job before those of all owners, or back. A late job gets any room that is large enough.
func (q *Queue) setLate(e *entry, late bool) {
	if late == (e.owner.late == e) {
		return
	}
	q.dequeue(e)
	e.owner.late = nil
	if late {
		e.owner.late = e
	}
	q.enqueue(e)
}

// giveUpRoom releases the room that sites keep in vain. The job gets room at another site, if there is one.
func (q *Queue) giveUpRoom(now time.Time) {
	for _, s := range q.sites {
		e := s.holds
		switch {
		case e == nil:
		case !s.plan(now):
			s.release()
		case now.UnixMicro() >= s.until && !s.hasRoom(e.line.kind.room):
			s.release()
			if e.waited == nil {
				e.waited = map[*site]struct{}{}
			}
			e.waited[s] = struct{}{}
		}
	}
}

// keepRoomFor chooses the site where a job can start first. After all sites have kept room in vain, it begins again.
func (q *Queue) keepRoomFor(e *entry, now time.Time) {
	best, found := q.earliest(e, now)
	if best == nil && len(e.waited) > 0 {
		e.waited = nil
		best, found = q.earliest(e, now)
	}
	if best != nil {
		found.until = found.at + MaxDelay.Microseconds()
		e.held, best.kept = best, found
	}
}

// earliest returns the site where a job can start first, of those that have not kept room for it in vain.
func (q *Queue) earliest(e *entry, now time.Time) (best *site, found kept) {
	for _, s := range q.sites {
		if s.holds != nil || s.stale || s.offline || !s.accepts(e.line.kind) || q.failedAt(s, e.line.lineKey) {
			continue
		}
		if _, waited := e.waited[s]; waited || e.lacksHours(s) {
			continue
		}
		at, spare, ok := s.roomFor(e.line.kind.room, now)
		if ok && (best == nil || at < found.at || at == found.at && s.Name < best.Name) {
			best, found = s, kept{holds: e, at: at, spare: spare}
		}
	}
	return best, found
}

// release gives up the room that the site keeps.
func (s *site) release() {
	if s.holds != nil {
		s.holds.held = nil
	}
	s.kept = kept{}
}

// plan computes again when the job for which the site keeps room can start. It is false if there is no such job, or if
// it can never start there.
func (s *site) plan(now time.Time) bool {
	if s.holds == nil {
		return false
	}
	k := s.holds.line.kind
	at, spare, ok := s.roomFor(k.room, now)
	if !ok || k.blocked || !s.accepts(k) || s.holds.lacksHours(s) {
		return false
	}
	s.at, s.spare = at, spare
	return true
}

// hasRoom reports whether the free room is enough, without the room for jobs that move to the site.
func (s *site) hasRoom(need siteapi.Capacity) bool {
	if len(s.arriving) > 0 {
		need = need.Plus(s.promised)
	}
	return need.Fits(s.free, s.Poll.Total)
}

// leavesRoom reports whether the job for which the site keeps room can start as early as without another one, which has
// a run limit in seconds.
func (s *site) leavesRoom(need siteapi.Capacity, runLimit int64, now time.Time) bool {
	return s.holds == nil || s.admits(need, runLimit, s.Poll.Total, now)
}

// admits reports whether another job ends in time, or fits beside the large one.
func (k kept) admits(need siteapi.Capacity, runLimit int64, total siteapi.Capacity, now time.Time) bool {
	return runLimit > 0 && now.UnixMicro()+runLimit*1e6 <= k.at || need.Fits(k.spare, total)
}

// roomFor returns when the site has some room at the latest, if all runs use their full time, and what remains then. It
// is false if that may never be.
func (s *site) roomFor(need siteapi.Capacity, now time.Time) (at int64, spare siteapi.Capacity, ok bool) {
	type end struct {
		at   int64
		room siteapi.Capacity
	}
	ends := make([]end, 0, len(s.runs))
	for r := range s.runs {
		if r.limit > 0 {
			ends = append(ends, end{r.endsBy(now.UnixMicro()), r.room})
		}
	}
	slices.SortFunc(ends, func(a, b end) int { return cmp.Compare(a.at, b.at) })

	at, free := now.UnixMicro(), s.free.Plus(s.ended)
	for _, e := range ends {
		if e.at > at && need.Fits(free, s.Poll.Total) {
			break
		}
		free = free.Plus(e.room)
		at = e.at
	}
	return at, free.Minus(need), need.Fits(free, s.Poll.Total)
}
