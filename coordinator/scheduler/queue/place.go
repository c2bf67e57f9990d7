package queue

import (
	"slices"
	"time"

	"consort/shared/siteapi"
)

// Place gives jobs that have just come into the queue to sites with free room. Without it, they would wait until a site
// reports again. Among themselves, the jobs have the same order as in Match.
func (q *Queue) Place(ids []string, now time.Time) []Lease {
	q.age(now)
	fresh := q.byLines(ids)
	var leases []Lease
	tried := map[demand]bool{} // no site has room for these
	for len(fresh) > 0 && len(q.open) > 0 {
		ls := q.nextOf(fresh, now)
		for started := false; !started; {
			e := fresh[ls][0]
			fresh[ls] = fresh[ls][1:]
			d := demand{e.line.lineKey, e.Needs.RunLimit}
			if e.owner.hours.isSpent() { // the same jobs of other owners may start
				d.owner = e.owner
			}
			if !tried[d] {
				if s := q.siteFor(e, now); s != nil {
					leases = append(leases, q.lease(e, s, now))
					started = true // this changes whose turn it is
				}
				tried[d] = !started
			}
			if len(fresh[ls]) == 0 {
				delete(fresh, ls)
				break
			}
		}
	}
	return leases
}

// demand is all that decides where a job can start.
type demand struct {
	lineKey
	runLimit int64
}

// byLines sorts jobs by their lines, each in its order.
func (q *Queue) byLines(ids []string) map[*lines][]*entry {
	found := map[*lines][]*entry{}
	for _, id := range ids {
		if e := q.jobs[id]; e != nil {
			found[e.lines] = append(found[e.lines], e)
		}
	}
	for ls, jobs := range found {
		slices.SortFunc(jobs, compare)
		found[ls] = slices.Compact(jobs)
	}
	return found
}

// nextOf returns the lines of some jobs whose turn it is.
func (q *Queue) nextOf(jobs map[*lines][]*entry, now time.Time) *lines {
	for _, ls := range []*lines{&q.first, &q.late} {
		if len(jobs[ls]) > 0 {
			return ls
		}
	}
	for o := range q.inTurn(now) {
		if len(jobs[&o.lines]) > 0 {
			return &o.lines
		}
	}
	return nil
}

// siteFor returns the site that suits a job best; nil if it can start at none now.
func (q *Queue) siteFor(e *entry, now time.Time) *site {
	if m := e.line.move; m != nil && m.to != nil {
		if m.to.canReceive(e) {
			return m.to
		}
		return nil
	}

	var best option
	for s := range q.open {
		if !s.hasRoom(e.line.kind.room) {
			continue
		}
		if r := s.optionFor(&e.Job, e.line.kind); r.isBetter(best, &e.Job, e.line.kind) && q.canStart(e, s, now) {
			best = r
		}
	}
	return best.site
}

func (q *Queue) canStart(e *entry, s *site, now time.Time) bool {
	k := e.line.kind
	if s.stale || k.blocked || !s.hasRoom(k.room) || !s.accepts(k) || q.prefersOther(e, s, now) {
		return false
	}
	return !s.plan(now) || s.holds == e || s.leavesRoom(k.room, e.Needs.RunLimit, now)
}

// option is a site with the wait that a job can expect there. The zero value is worse than any site.
type option struct {
	*site
	prospect prospect
	backlog  float64 // only if the job must wait
}

func (s *site) optionFor(j *Job, k *kind) option {
	r := option{site: s, prospect: s.prospectOf(j, k)}
	if r.prospect == mustWait {
		r.backlog = s.backlogOf(k)
	}
	return r
}

// isBetter reports whether a site suits a job better than another one: it has more inputs in data folders, would start
// the job earlier, has the packages of the code, more of the large inputs in its cache, or more room.
func (s option) isBetter(other option, j *Job, k *kind) bool {
	if other.site == nil {
		return true
	}
	if mine, its := k.shape.DataAt(&s.Site), k.shape.DataAt(&other.Site); mine != its {
		return mine > its
	}
	if s.prospect != other.prospect {
		return s.prospect > other.prospect
	}
	if s.backlog != other.backlog {
		return s.backlog < other.backlog
	}
	if mine, its := s.readiness(k), other.readiness(k); mine != its {
		return mine > its
	}
	if mine, its := s.inputs.count(j.Inputs), other.inputs.count(j.Inputs); mine != its {
		return mine > its
	}
	if s.free.Slots != other.free.Slots {
		return s.free.Slots > other.free.Slots
	}
	return s.Name < other.Name
}

// readiness grows as a site gets the packages of some jobs.
func (s *site) readiness(k *kind) int {
	return slices.Index([]string{siteapi.Installing, siteapi.Installed}, k.shape.EnvironmentAt(&s.Site).State)
}
