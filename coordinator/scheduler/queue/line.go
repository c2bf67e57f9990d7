package queue

import (
	"cmp"
	"math/bits"
	"slices"
	"time"
)

// entry is a job in the queue.
type entry struct {
	Job
	rank  rank
	owner *owner
	lines *lines
	line  *line
	index int   // in the line
	held  *site // that keeps room for the job

	waited map[*site]struct{} // that kept room for it in vain
	failed time.Time          // since when it prefers other sites than those where it failed
}

// rank decides which of two jobs in the same lines is first.
type rank struct {
	priority int
	place    int64
}

// before orders jobs by priority, then by age.
func (r rank) before(other rank) bool {
	return r.priority > other.priority || r.priority == other.priority && r.place < other.place
}

func (e *entry) before(other *entry) bool {
	return e.rank.before(other.rank) || e.rank == other.rank && e.ID < other.ID
}

// compare is before, in the form that package slices needs.
func compare(a, b *entry) int {
	return cmp.Or(
		cmp.Compare(b.rank.priority, a.rank.priority), cmp.Compare(a.rank.place, b.rank.place), cmp.Compare(a.ID, b.ID),
	)
}

func (e *entry) setIndex(i int) { e.index = i }

// line has jobs of one owner that are the same to every site. The next one is the first.
type line struct {
	lineKey
	rank  rank // of the first job
	jobs  heap[*entry]
	index int // among the lines
}

// lineKey identifies a line.
type lineKey struct {
	kind   *kind
	failed string // sites where the jobs failed, one per line, while they prefer others
	move   *move  // a job that is on its way to another site has a line of its own
	owner  *owner // in the lines that owners share, so that one without core hours holds up no other
}

func (l *line) before(other *line) bool {
	return l.rank.before(other.rank) || l.rank == other.rank && l.jobs[0].ID < other.jobs[0].ID
}

func (l *line) setIndex(i int) { l.index = i }

// lines are jobs that a site looks through in one order.
type lines struct {
	byKey  map[lineKey]*line
	byKind map[*kind][]*line // the same
	order  heap[*line]
	sizes  [65]int32 // number of lines by the length in bits of their cores
}

// hasUpTo reports whether some jobs may need no more than a number of cores. It spares the choice most owners: small jobs
// start soon, so after some days the queue has mostly large ones.
func (ls *lines) hasUpTo(cores int) bool {
	for _, n := range ls.sizes[:bits.Len(uint(cores))+1] {
		if n > 0 {
			return true
		}
	}
	return false
}

func (l *line) size() int { return bits.Len(uint(l.kind.room.Cores)) }

func (ls *lines) add(e *entry, key lineKey) {
	l := ls.byKey[key]
	if l == nil {
		if ls.byKey == nil {
			ls.byKey, ls.byKind = map[lineKey]*line{}, map[*kind][]*line{}
		}
		l = &line{lineKey: key, rank: e.rank}
		ls.byKey[key] = l
		ls.byKind[key.kind] = append(ls.byKind[key.kind], l)
		ls.sizes[l.size()]++
		key.kind.lines++
		l.jobs.push(e)
		ls.order.push(l)
	} else {
		l.jobs.push(e)
		ls.reorder(l)
	}
	e.lines, e.line = ls, l
}

func (ls *lines) remove(e *entry) {
	l := e.line
	if len(l.jobs) == 1 { // its rank is needed to remove it
		ls.order.remove(l.index)
		ls.forget(l)
		return
	}
	l.jobs.remove(e.index)
	ls.reorder(l)
}

// forget removes a line without jobs.
func (ls *lines) forget(l *line) {
	delete(ls.byKey, l.lineKey)
	ls.sizes[l.size()]--
	others := slices.DeleteFunc(ls.byKind[l.kind], func(other *line) bool { return other == l })
	ls.byKind[l.kind] = others
	if len(others) == 0 {
		delete(ls.byKind, l.kind)
	}
	l.kind.lines--
}

// reorder moves a line to its place after a change of its jobs.
func (ls *lines) reorder(l *line) {
	l.rank = l.jobs[0].rank
	ls.order.fix(l.index)
}

// first returns the next job; nil if there is none.
func (ls *lines) first() *entry {
	if len(ls.order) == 0 {
		return nil
	}
	return ls.order[0].jobs[0]
}

// firstOf returns the first line of some kinds that suits; nil if there is none. has reports whether a kind is one of them.
// If there are more lines than kinds, it looks up those of each kind. So a user with very many different jobs that no site
// accepts does not make the choice slow.
func (ls *lines) firstOf(kinds func() []*kind, has func(*kind) bool, suits func(*line) bool) (first *line) {
	if len(ls.order) == 0 {
		return nil
	}
	if next := ls.order[0]; has(next.kind) && suits(next) {
		return next
	}
	choose := func(l *line) {
		if (first == nil || l.before(first)) && suits(l) {
			first = l
		}
	}
	if len(ls.order) <= fewLines || len(ls.order) <= len(kinds()) {
		for _, l := range ls.order {
			if has(l.kind) {
				choose(l)
			}
		}
		return first
	}
	for _, k := range kinds() {
		for _, l := range ls.byKind[k] {
			choose(l)
		}
	}
	return first
}

// fewLines is the greatest number of lines for which it is not worth while to list kinds.
const fewLines = 100
