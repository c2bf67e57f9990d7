package queue

import (
	"iter"
	"slices"
	"time"

	"consort/shared/ids"
)

// HalfLife is the time after which past use counts half.
const HalfLife = 7 * 24 * time.Hour

// CoresPerGPU is as how many cores a GPU counts.
const CoresPerGPU = 16

// weight returns as how many cores some cores and GPUs count; or the same for their seconds.
func weight[N int | int64](cores, gpus N) float64 { return float64(cores) + CoresPerGPU*float64(gpus) }

// expected is what a run that has just begun counts for: otherwise all leases of a moment would go to one owner.
const expected = float64(time.Hour / time.Second)

// use is what an owner or a group has had and has of the sites. Its cores include the weight of GPUs.
type use struct {
	share   float64
	past    float64 // core-seconds of ended runs, halved every week
	cores   float64 // that run now
	growing float64 // those of them whose runs have not reached their run limit
	since   float64 // these cores times start, added up over the runs, without what the other cores have used
}

func (u *use) add(other use, sign float64) {
	u.past += sign * other.past
	u.cores += sign * other.cores
	u.growing += sign * other.growing
	u.since += sign * other.since
}

// rank decides who is next: the one with the smallest number. With fresh, only what runs now counts.
func (u *use) rank(now float64, fresh bool) float64 {
	if fresh {
		return u.cores / u.share
	}
	return (u.past + u.growing*(now+expected) - u.since) / u.share
}

// group is a group of users. They share what the group gets.
type group struct {
	use
	name    string
	waiting []*owner // who have jobs in the queue
}

// owner is a user with jobs.
type owner struct {
	use
	lines
	name  string
	group *group
	late  *entry // its job in Queue.late
	hours freeHours
}

func (o *owner) add(e *entry, key lineKey) {
	if len(o.order) == 0 {
		o.group.waiting = append(o.group.waiting, o)
	}
	o.lines.add(e, key)
}

func (o *owner) remove(e *entry) {
	o.lines.remove(e)
	if len(o.order) == 0 {
		o.leave()
	}
}

// leave removes the owner from those who wait.
func (o *owner) leave() {
	i := slices.Index(o.group.waiting, o)
	last := len(o.group.waiting) - 1
	o.group.waiting[i] = o.group.waiting[last]
	o.group.waiting = o.group.waiting[:last]
}

func (q *Queue) owner(name string) *owner {
	o := q.owners[name]
	if o == nil {
		group, share := q.groupOf(name)
		o = &owner{name: name, use: use{share: 1}, group: q.group(group)}
		o.group.share = float64(share)
		q.owners[name] = o
	}
	return o
}

func (q *Queue) group(name string) *group {
	g := q.groups[name]
	if g == nil {
		g = &group{name: name, use: use{share: 1}}
		q.groups[name] = g
	}
	return g
}

// Regroup asks again for the groups of all owners. It is needed when users, groups or shares have changed.
func (q *Queue) Regroup() {
	for _, o := range q.owners {
		name, share := q.groupOf(o.name)
		g := q.group(name)
		g.share = float64(share)
		if o.group != g {
			q.move(o, g)
		}
	}
}

// move moves an owner to a group, with all that the owner used.
func (q *Queue) move(o *owner, g *group) {
	waits := len(o.order) > 0
	if waits {
		o.leave()
	}
	o.group.use.add(o.use, -1)
	g.use.add(o.use, 1)
	o.group = g
	if waits {
		g.waiting = append(g.waiting, o)
	}
}

// SetUse sets how many seconds of cores and GPUs the ended runs of an owner count.
func (q *Queue) SetUse(ownerName string, coreSeconds, gpuSeconds int64) {
	o := q.owner(ownerName)
	change := weight(coreSeconds, gpuSeconds) - o.past
	o.past += change
	o.group.past += change
}

// age halves the past use at the end of each week. This changes no order, because it halves all.
func (q *Queue) age(now time.Time) {
	week := now.UnixMicro() / HalfLife.Microseconds()
	for ; q.week != 0 && q.week < week; q.week++ {
		for _, o := range q.owners {
			o.past /= 2
		}
		for _, g := range q.groups {
			g.past /= 2
		}
	}
	q.week = week
}

// contender is an owner or a group in the order of its rank.
type contender[T any] struct {
	rank float64
	name string
	who  T
}

func (c contender[T]) before(other contender[T]) bool {
	return c.rank < other.rank || c.rank == other.rank && c.name < other.name
}

func (c contender[T]) setIndex(int) {}

func (g *group) contender(now float64, fresh bool) contender[*group] {
	return contender[*group]{g.rank(now, fresh), g.name, g}
}

func (o *owner) contender(now float64, fresh bool) contender[*owner] {
	return contender[*owner]{o.rank(now, fresh), o.name, o}
}

// isFreshTurn reports whether the next turn goes by what runs now. Every second one does.
func (q *Queue) isFreshTurn() bool { return q.leases%2 == 1 }

// countTurn notes that a job has got room at a site.
func (q *Queue) countTurn(s *site) {
	if !ids.IsPersonal(s.Name) { // or its owner could choose the turns at other sites
		q.leases++
	}
}

// inTurn yields the owners with jobs in the queue: the groups by rank, and in each group its owners by rank.
func (q *Queue) inTurn(now time.Time) iter.Seq[*owner] {
	fresh, at := q.isFreshTurn(), seconds(now)
	return func(yield func(*owner) bool) {
		var groups heap[contender[*group]]
		for _, g := range q.groups {
			if len(g.waiting) > 0 {
				groups = append(groups, g.contender(at, fresh))
			}
		}
		groups.order()
		for ; len(groups) > 0; groups.remove(0) {
			if !groups[0].who.inTurn(at, fresh, yield) {
				return
			}
		}
	}
}

func (g *group) inTurn(at float64, fresh bool, yield func(*owner) bool) bool {
	owners := make(heap[contender[*owner]], len(g.waiting))
	for i, o := range g.waiting {
		owners[i] = o.contender(at, fresh)
	}
	owners.order()
	for ; len(owners) > 0; owners.remove(0) {
		if !yield(owners[0].who) {
			return false
		}
	}
	return true
}
