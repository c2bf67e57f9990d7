package state

import (
	"github.com/dgraph-io/badger/v4"

	"consort/shared/uws"
)

// A list with sweeps shows their rows in place of the jobs of these rows. The two differ: a row can wait without a job,
// and a job can have lost its row to a pause or a retry. So the job index has counts of its own for such a list.

// CountListed is CountJobs for a list with sweeps: it counts the jobs that belong to no sweep, and the rows of sweeps.
func (v *View) CountListed(q ListQuery) map[string]int {
	v.store.mu.RLock()
	defer v.store.mu.RUnlock()
	return v.store.active.listed.of(q)
}

// phaseCounts has no entries of 0.
type phaseCounts map[phaseOf]int

func (c phaseCounts) add(p uws.Phase, owner string, n int) {
	for _, k := range phasesOf(uws.Phase(intern(string(p))), intern(owner)) {
		if c[k] += n; c[k] == 0 {
			delete(c, k)
		}
	}
}

// of returns the counts of the query's owner, or of all, by phase.
func (c phaseCounts) of(q ListQuery) map[string]int {
	found := map[string]int{}
	for _, p := range uws.Phases {
		if n := c[q.inPhase(p)]; n > 0 {
			found[string(p)] = n
		}
	}
	return found
}

// rowChange is a change of the number of an owner's rows in a phase.
type rowChange struct {
	owner string
	phase uws.Phase
	rows  int
}

// rowChanges returns what the change of a sweep means for the counts. before is nil for a new sweep.
func rowChanges(before, after *Sweep) (changes []rowChange) {
	for _, p := range RowPhases {
		if n := after.listedRows(p) - before.listedRows(p); n != 0 {
			changes = append(changes, rowChange{after.Owner, p, n})
		}
	}
	return changes
}

func (s *Sweep) listedRows(p uws.Phase) int {
	if !s.IsVisible() {
		return 0
	}
	return s.RowsIn(p)
}

func (x *jobIndex) countRows(changes []rowChange) {
	for _, c := range changes {
		x.listed.add(c.phase, c.owner, c.rows)
	}
}

// replaceJobsByRows corrects counts that were made from EndedJobs, which include the jobs of rows. It reads only the keys
// of these jobs.
func (x *jobIndex) replaceJobsByRows(v *View, counted []*EndedJobs) error {
	for _, ended := range counted {
		list, jobs := prefixPhase(ListQuery{Owner: ended.Owner}, ended.Phase), 0
		err := v.forEach(partOfList(list, true), nil, func(*badger.Item) (bool, error) {
			jobs++
			return true, nil
		})
		if err != nil {
			return err
		}
		x.listed.add(uws.Phase(ended.Phase), ended.Owner, -jobs)
	}

	return v.forEach(sweepKey(sweepListedAll), nil, func(item *badger.Item) (bool, error) {
		s, err := v.Sweep(lastID(item.Key()))
		if err != nil {
			return false, err
		}
		x.countRows(rowChanges(nil, s))
		return true, nil
	})
}
