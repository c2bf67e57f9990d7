package queue

import (
	"iter"
	"maps"

	"consort/shared/ids"
)

// freeHours is what an owner with a monthly limit of core hours may still give to jobs at shared sites. A job can start
// while something is free, and takes its cores for its whole run limit.
type freeHours struct {
	isLimited bool
	ms        int64
}

func (h freeHours) isSpent() bool { return h.isLimited && h.ms <= 0 }

// SetFreeHours sets how many core milliseconds an owner has free, before the jobs of unrecorded that have a site.
// These may be of any owner. It reports whether the owner's jobs can start again.
func (q *Queue) SetFreeHours(ownerName string, ms int64, unrecorded iter.Seq[string]) (isReleased bool) {
	o := q.owner(ownerName)
	wasSpent := o.hours.isSpent()
	o.hours = freeHours{isLimited: true, ms: ms}
	for job := range unrecorded {
		if r := q.runs[job]; r != nil && r.owner == o {
			o.hours.ms -= r.reservedMs()
		}
	}
	return wasSpent && !o.hours.isSpent()
}

// UnlimitHours removes the limit of an owner. It reports whether the owner's jobs can start again.
func (q *Queue) UnlimitHours(ownerName string) (isReleased bool) {
	o := q.owners[ownerName]
	if o == nil {
		return false
	}
	isReleased = o.hours.isSpent()
	o.hours = freeHours{}
	return isReleased
}

// Owners returns the owners who have or had jobs.
func (q *Queue) Owners() iter.Seq[string] { return maps.Keys(q.owners) }

// reservedMs returns the core time that a run takes from its owner's free hours.
func (r *run) reservedMs() int64 {
	if ids.IsPersonal(r.site.Name) {
		return 0
	}
	return int64(max(1, r.room.Cores)) * r.limit * 1000
}

// lacksHours reports whether a job cannot start at a site, because its owner has no free core hours.
func (e *entry) lacksHours(s *site) bool { return e.owner.hours.isSpent() && !ids.IsPersonal(s.Name) }
