package state

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/dgraph-io/badger/v4"

	"consort/shared/ids"
	"consort/shared/uws"
)

// IsVisible reports whether a sweep exists for users.
func (s *Sweep) IsVisible() bool { return s.GetGeneration() > 0 && !s.Deleted }

// WithoutJob returns the number of rows that wait for a job.
func (s *Sweep) WithoutJob() uint32 {
	c := s.Counts
	return s.Rows - c.GetQueued() - c.GetRunning() - c.GetHeld() - c.GetCompleted() - c.GetFailed() - c.GetAborted()
}

// RowPhases are the phases in which the rows of a sweep are counted, those that have ended first.
var RowPhases = []uws.Phase{uws.Completed, uws.Error, uws.Aborted, uws.Held, uws.Executing, uws.Queued}

// RowsIn returns how many rows users see in a phase. Rows without a job wait, and suspended ones count as running.
func (s *Sweep) RowsIn(p uws.Phase) int {
	if s.Counts == nil || !slices.Contains(RowPhases, p) {
		return 0
	}
	rows := *s.Counts.counter(string(p))
	if p == uws.Queued {
		rows += s.WithoutJob()
	}
	return int(rows)
}

// HasWork reports whether a sweep has rows that wait, run or may be outdated. If it has none,
// its counts and rows are up to date.
func (s *Sweep) HasWork() bool {
	return s.IsVisible() &&
		(s.Unsettled || s.Counts.GetQueued()+s.Counts.GetRunning() > 0 || s.WithoutJob() > 0 && !s.HasStopped())
}

// Phase returns the phase of a sweep as a whole.
func (s *Sweep) Phase() uws.Phase {
	switch c := s.Counts; {
	case s.HasWork() && s.WithoutJob()+c.GetQueued() == s.Rows:
		return uws.Queued
	case s.HasWork():
		return uws.Executing
	case c.GetHeld() > 0:
		return uws.Held
	case c.GetFailed() > 0, s.IsVisible() && s.WithoutJob() > 0:
		return uws.Error
	case c.GetAborted() > 0:
		return uws.Aborted
	}
	return uws.Completed
}

// Sweep returns a sweep by its id, also one that is not visible.
func (v *View) Sweep(id string) (*Sweep, error) { return readOne(v, keySweep(id), new(Sweep)) }

// SweepNamed returns the sweep of an owner with a name, also one that only holds files so far.
func (v *View) SweepNamed(owner, name string) (*Sweep, error) {
	id, err := v.readText(keySweepName(owner, name))
	if err != nil {
		return nil, err
	}
	return v.Sweep(id)
}

// SweepsOf returns up to limit sweeps of an owner that were created before a time, the newest first. 0 is any time.
func (v *View) SweepsOf(owner string, beforeUs int64, limit int) ([]*Sweep, error) {
	return v.sweepsBefore(prefixSweeps(owner), beforeUs, limit)
}

// SweepsSharedWith is SweepsOf for those that a user or group may read.
func (v *View) SweepsSharedWith(r Reader, beforeUs int64, limit int) ([]*Sweep, error) {
	return v.sweepsBefore(prefixSharedSweeps(r), beforeUs, limit)
}

func (v *View) sweepsBefore(prefix key, us int64, limit int) ([]*Sweep, error) {
	var start key
	if us > 0 {
		start = append(key(nil), prefix...).newest(us - 1)
	}
	return v.listedSweeps(prefix, start, limit)
}

// OpenSweeps returns the sweeps for which the leader has work, or that have rows without a job.
func (v *View) OpenSweeps() ([]*Sweep, error) {
	return v.listedSweeps(sweepKey(sweepOpen), nil, math.MaxInt)
}

// DependentSweeps returns the sweeps that take inputs from a sweep, row by row.
func (v *View) DependentSweeps(id string) ([]*Sweep, error) {
	return v.listedSweeps(prefixDependents(id), nil, math.MaxInt)
}

// ExpiringSweeps returns the sweeps whose files are released next, the earliest first.
func (v *View) ExpiringSweeps(limit int) ([]*Sweep, error) {
	return v.listedSweeps(sweepKey(sweepExpiring), nil, limit)
}

// listedSweeps reads the sweeps of an index whose keys end with their ids.
func (v *View) listedSweeps(prefix, start key, limit int) (found []*Sweep, err error) {
	err = v.forEach(prefix, start, func(item *badger.Item) (bool, error) {
		s, err := v.Sweep(lastID(item.Key()))
		found = append(found, s)
		return len(found) < limit, err
	})
	return found, err
}

func lastID(k []byte) string { return string(k[len(k)-ids.JobLen:]) }

// JobsOfSweep returns the ids of all jobs of a sweep, also of those that retries have replaced.
func (v *View) JobsOfSweep(id string) (jobs []string, err error) {
	prefix := prefixSweepJobs(id)
	err = v.forEach(prefix, prefix, func(item *badger.Item) (bool, error) {
		jobs = append(jobs, lastID(item.Key()))
		return true, nil
	})
	return jobs, err
}

// SweepRows returns the records of all rows of a sweep that have one, in their order.
func (v *View) SweepRows(id string) ([]*SweepRow, error) { return readAll[SweepRow](v, prefixRows(id)) }

// ChangedRows returns the records of the rows that have changed after a version of their sweep.
func (v *View) ChangedRows(id string, version uint64) (rows []*SweepRow, err error) {
	if version == 0 {
		return v.SweepRows(id)
	}
	err = v.forEach(prefixRowChanges(id), prefixRowChanges(id).u64(version+1), func(item *badger.Item) (bool, error) {
		index := binary.BigEndian.Uint32(item.Key()[len(item.Key())-4:])
		row, err := readOne(v, prefixRows(id).u32(index), new(SweepRow))
		rows = append(rows, row)
		return true, err
	})
	return rows, err
}

// SweepHolds reports whether a sweep keeps a file for its rows.
func (v *View) SweepHolds(id, sha string) (found bool, err error) {
	err = v.forEach(keyReference(sha, sweepHolder(id, heldInput)), nil, func(*badger.Item) (bool, error) {
		found = true
		return false, nil
	})
	return found, err
}
