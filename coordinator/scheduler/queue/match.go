package queue

import (
	"slices"
	"strings"
	"time"

	"consort/shared/siteapi"
)

// SetRoom sets the free room that a site offers.
func (q *Queue) SetRoom(name string, free siteapi.Capacity) {
	s := q.sites[name]
	if s == nil {
		return
	}
	s.free, s.ended = free, siteapi.Capacity{}
	q.open[s] = struct{}{}
}

// Match gives jobs to a site until no more fit, at most limit. Where fair share gives the turn to a job that waits at
// another site, Match begins its move instead; see AllowMoves.
func (q *Queue) Match(name string, limit int, now time.Time) []Lease {
	q.age(now)
	s := q.sites[name]
	if s == nil || s.stale {
		return nil
	}
	var leases []Lease
	rivals := q.newRivals(s, now)
	for len(leases) < limit {
		e := q.next(s, now)
		if e == nil {
			break
		}
		if e = rivals.decide(e); e != nil {
			leases = append(leases, q.lease(e, s, now))
		}
	}
	return leases
}

// next returns the job that a site gets next; nil if none fits.
func (q *Queue) next(s *site, now time.Time) *entry {
	if q.takesNoJob(s) {
		return nil
	}
	if e := q.nextArrival(s); e != nil {
		return e
	}
	if !s.plan(now) {
		s.release()
	}
	if s.holds != nil && s.hasRoom(s.holds.Needs.Capacity()) {
		return s.holds
	}
	if !q.markFitting(s, now) {
		return nil
	}
	for _, ls := range []*lines{&q.first, &q.late} {
		if e := q.firstFitting(s, ls, now); e != nil {
			return e
		}
	}
	for o := range q.inTurn(now) {
		if e := q.firstFitting(s, &o.lines, now); e != nil {
			return e
		}
	}
	return nil
}

// accepted has the kinds with jobs that a site accepts.
type accepted struct {
	by    *site
	at    uint64 // Queue.changes when the list was made
	kinds []*kind
}

// acceptedBy returns the kinds with jobs that a site accepts. The list is kept until it changes, or is needed for another
// site. Some of its kinds may have no jobs any more.
func (q *Queue) acceptedBy(s *site) []*kind {
	a := &q.accepted
	if a.by == s && a.at == q.changes {
		return a.kinds
	}
	a.by, a.at, a.kinds = s, q.changes, a.kinds[:0]
	for _, k := range q.numbered {
		if k.lines > 0 && !k.blocked && s.accepts(k) {
			a.kinds = append(a.kinds, k)
		}
	}
	return a.kinds
}

// markFitting marks the kinds of which a site may be able to start a job now. It reports whether there is one.
func (q *Queue) markFitting(s *site, now time.Time) (found bool) {
	q.choice++
	q.fitting = q.fitting[:0]
	for _, k := range q.acceptedBy(s) {
		if k.lines > 0 && s.hasRoom(k.room) && s.leavesRoom(k.room, k.shortest, now) {
			k.fits = q.choice
			q.fitting = append(q.fitting, k)
		}
	}
	return len(q.fitting) > 0
}

// firstFitting returns the first job in some lines that a site can start now.
func (q *Queue) firstFitting(s *site, ls *lines, now time.Time) *entry {
	if s.Poll.Total.Cores > 0 && !ls.hasUpTo(s.free.Cores) {
		return nil
	}
	kinds := func() []*kind { return q.fitting }
	fits := func(k *kind) bool { return k.fits == q.choice }
	l := ls.firstOf(kinds, fits, func(l *line) bool {
		return s.leavesRoom(l.kind.room, l.jobs[0].Needs.RunLimit, now) && !q.prefersOther(l.jobs[0], s, now)
	})
	if l == nil {
		return nil
	}
	return l.jobs[0]
}

// prefersOther reports whether a job waits for another site or for core hours, although this site has room for it.
func (q *Queue) prefersOther(e *entry, s *site, now time.Time) bool {
	return e.lacksHours(s) || !e.line.move.allows(s) || q.failedAt(s, e.line.lineKey) || q.waitsForData(e, s, now) ||
		q.waitsForFreeSite(e, s, now)
}

// failedAt reports whether jobs, their packages or their test failed at a site, while a better site accepts them.
func (q *Queue) failedAt(s *site, key lineKey) bool {
	if key.failed == "" && len(s.FailedTests) == 0 && !key.kind.shape.EnvironmentAt(&s.Site).Paused {
		return false
	}
	failed, code := strings.Split(key.failed, "\n"), key.kind.shape.Code()
	doubt := func(s *site) int {
		switch {
		case s.FailsTest(code), key.kind.shape.EnvironmentAt(&s.Site).Paused:
			return 2
		case slices.Contains(failed, s.Name):
			return 1
		}
		return 0
	}
	here := doubt(s)
	if here == 0 {
		return false
	}
	for _, other := range q.sites {
		if !other.offline && other.accepts(key.kind) && doubt(other) < here {
			return true
		}
	}
	return false
}

// lease moves a job from the queue to a site.
func (q *Queue) lease(e *entry, s *site, now time.Time) Lease {
	q.passOthers(e, s, now)
	l := Lease{Job: e.Job, Site: s.Name, passed: q.passed[e], late: e.owner.late == e, failed: e.failed, move: e.line.move}
	q.Remove(e.ID)
	if l.move == nil { // a move has had its turn when it began
		q.countTurn(s)
	}
	s.free = s.free.Minus(e.Needs.Capacity())
	s.report.leased = s.report.leased.Plus(e.Needs.Capacity())
	if q.takesNoJob(s) {
		delete(q.open, s)
	}
	s.inputs.add(e.Inputs)
	q.SetRun(Run{
		Job: e.ID, Owner: e.Owner, Site: s.Name, Room: e.Needs.Capacity(), RunLimit: e.Needs.RunLimit, Leased: now,
	})
	e.owner.hours.ms -= q.runs[e.ID].reservedMs()
	if l.move != nil && l.move.to == s {
		s.trials[e.ID] = struct{}{}
	}
	return l
}
