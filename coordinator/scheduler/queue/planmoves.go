package queue

import (
	"cmp"
	"slices"
	"time"

	"consort/shared/siteapi"
)

const (
	// MaxMoves is how many jobs leave one site at the same time, and how many arrive at one.
	MaxMoves = 200
	// maxTargets is how many sites one plan considers for equal jobs.
	maxTargets = 8
	// maxReads is how many jobs one plan reads. No lease is granted meanwhile.
	maxReads = 500
	// maxLooks is how often one plan compares a job with a site. The next plans take the jobs in another order.
	maxLooks = 50_000
	// readLife is the time after which a waiting job is read again.
	readLife = time.Minute
)

// MoveSource has the facts for PlanMoves that the queue does not keep.
type MoveSource interface {
	// Movable returns the job of an attempt as it is now, or nil if the job must stay where it is.
	Movable(siteapi.AttemptRef) *Movable
	// IsOffering reports whether a site could get a lease at this moment.
	IsOffering(site string) bool
}

// movePlan is one call of PlanMoves.
type movePlan struct {
	*Queue
	now time.Time

	accepting    map[*kind][]*site
	targets      map[demand][]target
	before       map[demand][]target // of the last plan
	reads, looks int
}

// AllowMoves lets Match and PlanMoves move jobs.
func (q *Queue) AllowMoves(source MoveSource) { q.source = source }

// MayMove reports whether PlanMoves has anything to look at.
func (q *Queue) MayMove() bool { return q.source != nil && (len(q.busy) > 0 || len(q.lastTargets) > 0) }

// PlanMoves chooses jobs that wait in batch queues for the sites that can start them; see Recalls. It must follow Match
// and Place, so that these sites have nothing else to take. It reports whether time alone can lead to further moves.
func (q *Queue) PlanMoves(now time.Time) (isPending bool) {
	p := movePlan{
		Queue: q, now: now,
		accepting: map[*kind][]*site{}, targets: map[demand][]target{}, before: q.lastTargets,
	}
	q.lastTargets = map[demand][]target{}
	q.rivals = nil
	q.doubtSites(now)

	candidates := p.candidates()
	turns := q.newTurns(q.newLineup(candidates), now)
	for w := turns.first(); w != nil; w = turns.first() {
		turns.remove(w, p.tryMove(w))
	}
	return len(candidates) > 0 || p.reads >= maxReads || p.looks >= maxLooks
}

// candidates returns the waiters that another site could start.
func (p *movePlan) candidates() (found []*waiter) {
	for s := range p.busy {
		if !s.mayReturnJobs(p.now) {
			continue
		}

		isElsewhere := func(t target) bool { return t.site != s }
		for job, w := range s.waiters {
			if p.now.Sub(w.read) >= readLife && p.reads < maxReads {
				p.readJob(w)
			}
			if w.job != nil && p.moves[job] == nil && slices.ContainsFunc(p.targetsOf(w), isElsewhere) {
				found = append(found, w)
			}
		}
	}
	return found
}

// mayReturnJobs reports whether the site gets recalls.
func (s *site) mayReturnJobs(now time.Time) bool {
	return !s.isSilent(now) && !now.Before(s.pausedUntil)
}

func (p *movePlan) readJob(w *waiter) {
	p.reads++
	p.readWaiter(w, p.now)
}

func (q *Queue) readWaiter(w *waiter, now time.Time) {
	w.read = now
	w.job = q.source.Movable(w.ref)
	if w.job != nil {
		w.kind = q.kindOf(w.job.Needs)
	}
}

// tryMove begins the move of a waiter, if there is a site for it.
func (p *movePlan) tryMove(w *waiter) (isMoving bool) {
	to := p.bestTarget(w)
	if to != nil && !w.read.Equal(p.now) { // the job or its owner's rights may have changed
		p.readJob(w)
		to = p.bestTarget(w)
	}
	if to != nil {
		p.beginMove(w, to, p.now)
	}
	return to != nil
}

func (q *Queue) beginMove(w *waiter, to *site, now time.Time) {
	from := w.run.site
	if !w.isNext {
		from.failTrial(w, now)
	}
	m := &move{ref: w.ref, owner: w.job.Owner, room: w.kind.room, from: from, to: to, until: now.Add(ReturnWithin)}
	if to.claimFor(&w.job.Job, w.kind) >= startsSoon {
		m.kind = w.kind
		m.needs = w.job.Needs
	}
	q.addMove(m)
	if !m.isPrivate() {
		q.countTurn(to)
	}
}

// hasRoomToMove reports whether a site can keep room for a waiter now.
func (q *Queue) hasRoomToMove(w *waiter, to *site) bool {
	if to == w.run.site || w.run.site.leaving >= MaxMoves || to.promisedFor(w.job.Owner).Slots >= MaxMoves {
		return false
	}
	return to.hasOffered(&w.job.Job) && to.hasRoom(w.kind.room) && q.source.IsOffering(to.Name)
}

// bestTarget returns the site to which a waiter should move now, or nil.
func (p *movePlan) bestTarget(w *waiter) *site {
	if w.job == nil {
		return nil
	}

	var best option
	j := &w.job.Job
	for _, t := range p.targetsOf(w) {
		s := t.site
		if !p.hasRoomToMove(w, s) || !t.isWorthMove(w, p.now) {
			continue
		}
		if r := s.optionFor(j, w.kind); r.isBetter(best, j, w.kind) {
			best = r
		}
	}
	return best.site
}

// targetsOf returns the sites that could start jobs like that of a waiter.
func (p *movePlan) targetsOf(w *waiter) []target {
	d := demand{lineKey{kind: w.kind}, w.job.Needs.RunLimit}
	found, isKnown := p.targets[d]
	if isKnown {
		return found
	}

	if p.looks >= maxLooks {
		p.lastTargets[d] = p.before[d]
		return nil
	}

	for _, s := range p.sitesOf(w.kind) {
		p.looks++
		t, isTarget := s.asTarget(&w.job.Job, w.kind, p.now)
		if !isTarget {
			continue
		}
		for _, old := range p.before[d] {
			if old.site == s && !t.freeSince.IsZero() {
				t.freeSince = cmp.Or(old.freeSince, t.freeSince)
			}
		}
		found = append(found, t)
	}
	slices.SortFunc(found, compareTargets)
	found = slices.Clone(found[:min(len(found), maxTargets)])

	p.lastTargets[d] = found
	p.targets[d] = found
	return found
}

// sitesOf returns the sites that would take jobs of a kind.
func (p *movePlan) sitesOf(k *kind) []*site {
	found, isKnown := p.accepting[k]
	if isKnown || k.blocked {
		return found
	}

	p.looks += len(p.sites)
	for _, s := range p.sites {
		if s.isAlternative(k, p.now) {
			found = append(found, s)
		}
	}
	p.accepting[k] = found
	return found
}
