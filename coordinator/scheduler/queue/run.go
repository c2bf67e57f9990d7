package queue

import (
	"slices"
	"time"

	"consort/shared/ids"
	"consort/shared/siteapi"
)

// Run is a job that has a site.
type Run struct {
	Job, Owner, Site string
	Room             siteapi.Capacity
	RunLimit         int64 // seconds; 0: none
	Leased           time.Time
}

// run is a Run with what the queue knows about it.
type run struct {
	room    siteapi.Capacity
	owner   *owner
	site    *site
	leased  float64
	started float64 // 0: its code has not started
	limit   int64   // seconds; 0: none
	full    bool    // it has been there for its run limit, so that its use does not grow any more
	ends    int64   // at its run limit, in microseconds, if it has started
}

func (r *run) size() siteapi.JobSize { return siteapi.Demand{Total: r.room}.Size(r.limit) }

// SetRun adds a job that has a site.
func (q *Queue) SetRun(r Run) {
	q.dropRun(r.Job)
	known := &run{
		room: r.Room, owner: q.owner(r.Owner), site: q.site(r.Site), leased: seconds(r.Leased), limit: r.RunLimit,
	}
	q.runs[r.Job] = known
	known.count(1)
	known.site.runs[known] = struct{}{}
	known.site.cores += r.Room.Cores
}

// HasRun reports whether a job has a site.
func (q *Queue) HasRun(job string) bool { return q.runs[job] != nil }

// StartRun notes when the code of a job started. Before, the job may have waited at its site.
func (q *Queue) StartRun(job string, at time.Time) {
	if r := q.runs[job]; r != nil {
		if r.started == 0 {
			r.site.noteStart(r, at)
		}
		r.started = seconds(at)
		r.ends = at.UnixMicro() + r.limit*1e6
		q.stopWaiting(job, r)
	}
}

// overtime is when a run that has exceeded its run limit is expected to end, from now.
const overtime = 10 * time.Minute

// endsBy returns when a run with a run limit ends at the latest, in microseconds. One that has not started may wait for
// any time in the queue of its site: it counts as if it started now.
func (r *run) endsBy(now int64) int64 {
	switch {
	case r.started == 0:
		return now + r.limit*1e6
	case r.ends <= now:
		return now + overtime.Microseconds()
	}
	return r.ends
}

// atMost limits the seconds of a run to its run limit. The rest is silence of the site, or the upload. The state counts
// in the same way.
func (r *run) atMost(seconds float64) float64 {
	if r.limit > 0 {
		return min(seconds, float64(r.limit))
	}
	return seconds
}

// limitUse stops the use of runs from growing when they have been at their sites for their run limit.
func (q *Queue) limitUse(now time.Time) {
	var full []string
	for id, r := range q.runs {
		if have := seconds(now) - r.leased; !r.full && r.atMost(have) < have {
			full = append(full, id)
		}
	}
	slices.Sort(full) // sums of floats depend on the order
	for _, id := range full {
		r := q.runs[id]
		r.count(-1)
		r.full = true
		r.count(1)
	}
}

// EndRun ends a run. What its code used counts for the owner.
func (q *Queue) EndRun(job string, now time.Time) {
	r := q.dropRun(job)
	if r == nil {
		return
	}
	r.site.ended = r.site.ended.Plus(r.room)
	if r.started == 0 {
		return
	}
	r.site.addProofs(1, now)
	r.site.proven = r.size()

	used := use{past: max(0, r.weight()*r.atMost(seconds(now)-r.started))}
	r.owner.use.add(used, 1)
	r.owner.group.use.add(used, 1)
}

// dropRun forgets a run, as if it had not been.
func (q *Queue) dropRun(job string) *run {
	r := q.runs[job]
	if r == nil {
		return nil
	}
	delete(q.runs, job)
	r.count(-1)
	delete(r.site.runs, r)
	r.site.cores -= r.room.Cores
	if r.started != 0 {
		r.site.running -= r.room.Cores
	}
	q.stopWaiting(job, r)
	return r
}

// count adds a run to what its owner has now, or subtracts it.
func (r *run) count(sign float64) {
	r.owner.use.add(r.use(), sign)
	r.owner.group.use.add(r.use(), sign)
}

func (r *run) use() use {
	cores := r.weight()
	if r.full {
		return use{cores: cores, since: -cores * (float64(r.limit) + expected)}
	}
	return use{cores: cores, growing: cores, since: cores * r.leased}
}

// Return puts a job back that could not be given to its site. It is again before the jobs before which it was.
func (q *Queue) Return(l Lease) {
	if r := q.dropRun(l.Job.ID); r != nil {
		r.owner.hours.ms += r.reservedMs()
	}
	s := q.site(l.Site)
	s.report.leased = s.report.leased.Minus(l.Job.Needs.Capacity())
	clear(q.freest)
	if l.move != nil {
		q.addMove(l.move)
	}

	q.Put(l.Job)
	e := q.jobs[l.Job.ID]
	e.failed = l.failed
	if !l.passed.IsZero() {
		q.passed[e] = l.passed
	}
	if l.late {
		q.setLate(e, true)
	}
}

// weight returns as how many cores a run counts for the shares. One at a personal site takes nothing from others.
func (r *run) weight() float64 {
	if ids.IsPersonal(r.site.Name) {
		return 0
	}
	return weight(r.room.Cores, r.room.GPUs)
}
