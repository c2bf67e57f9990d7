package queue

import (
	"maps"
	"slices"
	"time"

	"consort/shared/siteapi"
)

// PreferFree is how long a busy site leaves a new job to a site that would start it. Without this time, the busy site
// would get the job whenever the other site is between two polls.
const PreferFree = 2 * time.Second

// reportLife is how long a report counts. A site that is not silent sends the next one earlier.
const reportLife = siteapi.MaxPollWait + 10*time.Second

// report is what a site has observed in its batch system.
type report struct {
	queues  []siteapi.BatchQueue
	at      time.Time
	offered siteapi.Capacity
	leased  siteapi.Capacity // since the report
	starts  uint64           // in all batch queues
}

// SetReport stores what a poll, which arrived at a time, says about the site's batch queues and waiting attempts.
func (q *Queue) SetReport(name string, p *siteapi.PollRequest, arrived time.Time) {
	s := q.site(name)
	next := report{queues: p.Queues, at: arrived, offered: p.Free}

	clear(q.freest)
	delete(q.starting, s)
	for _, b := range p.Queues {
		next.starts += b.StartCount
		if len(b.Idle)+len(b.Turnover) > 0 {
			q.starting[s] = struct{}{}
		}
	}
	if next.starts > s.report.starts && !s.report.at.IsZero() { // very short jobs report only their end
		s.doubt = doubt{}
		s.addProofs(int(min(next.starts-s.report.starts, MaxMoves)), arrived)
	}

	s.report = next
	q.noteWaits(s, p.Attempts, arrived)
}

func (s *site) isSilent(now time.Time) bool { return s.offline || now.Sub(s.report.at) > reportLife }

// batchQueue returns the report about the batch queue in which jobs of a kind would wait, or nil.
func (s *site) batchQueue(k *kind) *siteapi.BatchQueue {
	if len(s.report.queues) == 0 {
		return nil
	}

	index, isKnown := s.queueOf[k]
	if !isKnown {
		index = k.shape.QueueIndex(s.Poll)
		s.queueOf[k] = index
	}
	if index < 0 || index >= len(s.report.queues) {
		return nil
	}
	return &s.report.queues[index]
}

// prospect is when a job would start at a site. A greater value is better.
type prospect int

const (
	mustWait  prospect = iota
	uncertain          // the site does not know, or is not believed
	startsSoon
	startsNow
)

// prospectOf returns when one more job would start at the site.
func (s *site) prospectOf(j *Job, k *kind) prospect {
	claim := s.claimFor(j, k)
	if claim > uncertain && s.doubt.appliesTo(j.size()) {
		return uncertain
	}
	return claim
}

// claimFor is prospectOf by the site's report alone.
func (s *site) claimFor(j *Job, k *kind) prospect {
	b := s.batchQueue(k)
	if b == nil {
		return uncertain
	}

	if len(b.Idle)+len(b.Turnover) == 0 && !b.IsIdleUnknown {
		return mustWait
	}

	// Partitions can share their nodes, so each new job counts for all of them.
	taken := s.report.leased.Plus(s.promisedFor(j.Owner))
	cores := max(1, k.room.Cores) // a job for Slurm takes no room
	ahead := (taken.Cores + cores - 1) / cores
	now, soon := b.Places(j.Needs.Demand(), j.Needs.RunLimit)

	switch {
	case ahead >= now+soon && b.IsIdleUnknown && b.Waiting == 0:
		return uncertain
	case ahead >= now+soon:
		return mustWait
	case ahead >= now:
		return startsSoon
	}
	return startsNow
}

// backlogOf ranks sites at which a job must wait; less is better. It grows with each job that a site gets, so jobs
// are spread over all busy sites, and have places in whichever batch queue advances first.
func (s *site) backlogOf(k *kind) float64 {
	b := s.batchQueue(k)
	wait := siteapi.Soon.Seconds() + float64(max(b.UsualWaitSeconds, b.LongestWaitSeconds))
	ahead := (b.Waiting + s.report.leased.Slots + 1) * k.room.Cores
	return wait * (1 + float64(ahead)/float64(max(1, b.Cores)))
}

// waitsForFreeSite reports whether a site leaves a new job to another site, which would start it earlier.
func (q *Queue) waitsForFreeSite(e *entry, s *site, now time.Time) bool {
	if len(q.starting) == 0 || now.Sub(time.UnixMicro(max(e.Place, e.Since))) >= PreferFree {
		return false
	}
	here := s.prospectOf(&e.Job, e.line.kind)
	if here == startsNow || q.bestProspect(e, now) <= max(here, uncertain) {
		return false
	}
	q.deferred[s.Name] = struct{}{}
	return true
}

// bestProspect returns when a job would start at the best site that reports room. It remembers that site, because each
// busy site asks for the same jobs.
func (q *Queue) bestProspect(e *entry, now time.Time) prospect {
	k := e.line.kind
	at := func(s *site) prospect {
		if !s.isAlternative(k, now) || !s.hasOffered(&e.Job) || !e.line.move.allows(s) || e.Needs.FailedAt(s.Name) {
			return mustWait
		}
		return s.prospectOf(&e.Job, k)
	}

	d := demand{e.line.lineKey, e.Needs.RunLimit}
	best, isKnown := q.freest[d]
	if isKnown && (best.site == nil || at(best.site) == best.prospect) {
		return best.prospect
	}

	best = option{}
	for s := range q.starting {
		if found := at(s); found > best.prospect && !q.waitsForData(e, s, now) {
			best = option{site: s, prospect: found}
		}
		if best.prospect == startsNow {
			break
		}
	}
	q.freest[d] = best
	return best.prospect
}

// isAlternative reports whether the site accepts jobs of a kind now, and nothing speaks against sending them there.
func (s *site) isAlternative(k *kind, now time.Time) bool {
	if s.stale || s.holds != nil || !s.accepts(k) || s.isSilent(now) {
		return false
	}
	return !s.FailsTest(k.shape.Code()) && !k.shape.EnvironmentAt(&s.Site).Paused
}

// hasOffered reports whether the site's last poll has room left for a job, even if that poll has ended.
func (s *site) hasOffered(j *Job) bool {
	left := s.report.offered.Minus(s.report.leased).Minus(s.promisedFor(j.Owner))
	return j.Needs.Capacity().Fits(left, s.Poll.Total)
}

// HasDeferred reports whether TakeDeferred would return a site.
func (q *Queue) HasDeferred() bool { return len(q.deferred) > 0 }

// TakeDeferred returns the sites that need another Match although they have made no new offer. They have left jobs to
// other sites, or had kept room for a move that did not happen.
func (q *Queue) TakeDeferred() []string {
	names := slices.Sorted(maps.Keys(q.deferred))
	clear(q.deferred)
	return names
}
