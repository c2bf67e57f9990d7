// Package queue has the jobs that wait for a site, in memory, and chooses which job a site gets next.
//
// Jobs that are the same to every site form a kind. Whether a site accepts a kind is decided once for each policy. An
// owner has one line of jobs for each kind, so that a choice looks at lines and never at all jobs.
//
// The package has no clock, no goroutines and no storage. Package scheduler fills it from the replicated state, and
// scripts/simulate fills it with invented jobs.
package queue

import (
	"reflect"
	"strings"
	"time"

	"consort/coordinator/shape"
	"consort/shared/siteapi"
)

// Job is a job that waits for a site.
type Job struct {
	ID       string
	Owner    string
	Needs    *shape.Needs
	Place    int64  // when it was first queued, in microseconds; a retry keeps it
	Since    int64  // when it last came into the queue, in microseconds; 0: at Place
	Priority int    // among the jobs of its owner; the greatest is first
	IsRow    bool   // of a sweep: it follows the single jobs of its owner that have the same priority
	First    bool   // an operator has put it before the jobs of all owners
	Inputs   string // SHA-256 of its large inputs, one per line
}

func (j *Job) size() siteapi.JobSize { return j.Needs.Demand().Size(j.Needs.RunLimit) }

// ownRank orders the jobs of one owner; the greatest is first.
func (j *Job) ownRank() int {
	if j.IsRow {
		return 2*j.Priority - 1
	}
	return 2 * j.Priority
}

// Lease is a job that a site gets.
type Lease struct {
	Job  Job
	Site string

	// For Return.
	passed time.Time
	late   bool
	failed time.Time
	move   *move
}

// Queue has the jobs that wait and the room of the sites. It is not safe for concurrent use.
type Queue struct {
	rules    shape.Rules
	kinds    map[shape.Shape]*kind
	numbered []*kind // the same, by number
	changes  uint64  // of what sites accept
	accepted accepted
	choice   uint64  // number of the present choice, see markFitting
	fitting  []*kind // in the present choice
	blocked  map[shape.Code]bool
	stale    bool

	jobs    map[string]*entry
	first   lines // jobs that an operator put before all others
	late    lines // large jobs that others have passed for long, at most one of each owner
	groupOf func(owner string) (group string, share int)
	owners  map[string]*owner
	groups  map[string]*group
	runs    map[string]*run
	week    int64 // since when past use counts in full

	sites map[string]*site
	open  map[*site]struct{} // sites with free room

	starting    map[*site]struct{}  // sites that report room for some job
	freest      map[demand]option   // the best of them, until their room grows
	busy        map[*site]struct{}  // sites with jobs that wait in their batch queues
	deferred    map[string]struct{} // see TakeDeferred
	moves       map[string]*move    // by job
	rivals      *lineup             // of all waiters; nil until Match needs it
	source      MoveSource          // nil: no job moves
	lastTargets map[demand][]target // of the last PlanMoves

	leases uint64               // so far
	passed map[*entry]time.Time // jobs that were too large when it was their turn, and since when
	failed map[*entry]struct{}  // jobs that prefer other sites than those where they failed
}

// kind is a shape that jobs in the queue have.
type kind struct {
	shape    shape.Shape
	number   int // in the memory of the sites
	room     siteapi.Capacity
	lines    int
	blocked  bool
	shortest int64  // run limit of its jobs, in seconds; 0: none has one
	fits     uint64 // the last choice for which it was marked
}

// New returns an empty Queue. groupOf returns the group for which the jobs of an owner count, and its share.
func New(groupOf func(owner string) (group string, share int)) *Queue {
	return &Queue{
		groupOf: groupOf, blocked: map[shape.Code]bool{},
		kinds: map[shape.Shape]*kind{}, jobs: map[string]*entry{}, owners: map[string]*owner{}, groups: map[string]*group{},
		runs: map[string]*run{}, sites: map[string]*site{}, open: map[*site]struct{}{},
		passed: map[*entry]time.Time{}, failed: map[*entry]struct{}{},
		starting: map[*site]struct{}{}, busy: map[*site]struct{}{}, deferred: map[string]struct{}{}, moves: map[string]*move{},
		freest: map[demand]option{},
	}
}

// Len returns how many jobs wait.
func (q *Queue) Len() int { return len(q.jobs) }

// Put adds a job, or replaces the one with its id.
func (q *Queue) Put(j Job) {
	old := q.jobs[j.ID]
	if old != nil && reflect.DeepEqual(old.Job, j) {
		return
	}
	since, wasPassed := q.passed[old]
	q.removeEntry(j.ID)
	e := &entry{Job: j, owner: q.owner(j.Owner)}
	q.jobs[j.ID] = e
	q.preferOthers(e, old)
	q.enqueue(e)
	if wasPassed {
		q.passed[e] = since
	}
}

// enqueue puts an entry into its line.
func (q *Queue) enqueue(e *entry) {
	key := lineKey{kind: q.kindOf(e.Needs), move: q.moves[e.ID]}
	if _, ok := q.failed[e]; ok {
		key.failed = strings.Join(e.Needs.Failed, "\n")
	}
	if key.kind.lines == 0 {
		q.changes++
	}
	e.rank = rank{place: e.Place} // among the jobs of others, the priority does not count
	switch {
	case e.First:
		key.owner = e.owner
		q.first.add(e, key)
	case e.owner.late == e:
		key.owner = e.owner
		q.late.add(e, key)
	default:
		e.rank.priority = e.ownRank()
		e.owner.add(e, key)
	}
}

// dequeue takes an entry out of its line.
func (q *Queue) dequeue(e *entry) {
	if e.lines == &e.owner.lines {
		e.owner.remove(e)
		return
	}
	e.lines.remove(e)
}

// Remove removes a job. It does nothing if the job does not wait.
func (q *Queue) Remove(id string) {
	q.removeEntry(id)
	if m := q.moves[id]; m != nil && m.isReturned {
		q.endMove(id)
	}
}

func (q *Queue) removeEntry(id string) {
	e := q.jobs[id]
	if e == nil {
		return
	}
	q.dequeue(e)
	delete(q.jobs, id)
	delete(q.passed, e)
	delete(q.failed, e)
	if e.owner.late == e {
		e.owner.late = nil
	}
	if e.held != nil {
		e.held.release()
	}
}

func (q *Queue) kindOf(needs *shape.Needs) *kind {
	s := q.rules.Shape(needs)
	k := q.kinds[s]
	if k == nil {
		k = &kind{shape: s, number: len(q.numbered), room: needs.Capacity(), blocked: q.blocked[needs.Code()]}
		q.kinds[s] = k
		q.numbered = append(q.numbered, k)
	}
	if limit := needs.RunLimit; limit > 0 && (k.shortest == 0 || limit < k.shortest) {
		k.shortest = limit
	}
	return k
}

// Block stops the jobs of a code from starting, or ends that.
func (q *Queue) Block(code shape.Code, blocked bool) {
	if q.blocked[code] == blocked {
		return
	}
	q.blocked[code] = blocked
	q.changes++
	for _, k := range q.numbered {
		if k.shape.Code() == code {
			k.blocked = blocked
		}
	}
}

// maxUnused is how many kinds without jobs are kept.
const maxUnused = 10_000

// Stale reports whether Rebuild is needed: a new policy distinguishes jobs that were the same to all sites before, or
// the queue remembers too many kinds. Until then, the site with that policy gets no jobs.
func (q *Queue) Stale() bool { return q.stale || len(q.numbered) > 2*len(q.jobs)+len(q.runs)+maxUnused }

// Rebuild sorts all jobs into kinds again, by the rules of the sites that are online.
func (q *Queue) Rebuild() {
	q.kinds, q.numbered, q.stale = map[shape.Shape]*kind{}, nil, false
	q.first, q.late = lines{}, lines{}
	q.changes++
	q.rules = shape.Rules{}
	for _, s := range q.sites {
		s.forget()
		s.stale = false
		if !s.offline {
			q.addRules(&s.Site)
		}
	}
	for _, g := range q.groups {
		g.waiting = nil
	}
	for _, o := range q.owners {
		o.lines = lines{}
	}
	for _, e := range q.jobs {
		q.enqueue(e)
	}
	for s := range q.busy {
		for _, w := range s.waiters {
			if w.job != nil {
				w.kind = q.kindOf(w.job.Needs)
			}
		}
	}
}

// seconds returns a time in the unit in which use is counted.
func seconds(t time.Time) float64 { return float64(t.UnixMicro()) / 1e6 }
