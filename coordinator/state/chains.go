package state

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dgraph-io/badger/v4"

	"consort/coordinator/command"
	"consort/shared/ids"
	"consort/shared/uws"
)

// A source is a job or sweep that a job names in an AWAITED input. That job is a follower of the source. The end of a
// source writes nothing for its followers, however many there are: the leader finds them by the keys of tagFollower.

// The kinds of tagFollower.
const (
	followerDraft   = 'd'
	followerWaiting = 'w'
	followerPast    = 'p' // it has waited, and gets a new job if its source gets one
)

func prefixFollowers(source string) key { return newKey(tagFollower).raw(source) }
func prefixGathered(job string) key     { return newKey(tagGathered).raw(job) }

func isSource(id string) bool { return ids.ValidJob(id) || ids.ValidSweep(id) }

// followerKeys returns the keys of tagFollower for a job that is neither archived nor deleted.
func followerKeys(j *Job) (keys []key) {
	kind, sources := byte(followerPast), j.Awaits
	switch {
	case phase(j) == uws.Pending:
		kind = followerDraft
	case j.Waiting:
		kind = followerWaiting
		if len(sources) == 0 { // it waits only for the leader, which must find it
			sources = []string{j.Id}
		}
	case !j.FollowsSources():
		return nil
	}
	for _, source := range sources {
		keys = append(keys, append(prefixFollowers(source), kind).raw(j.Id))
	}
	return keys
}

// FollowsSources reports whether a job has waited for its sources, and gets a new job if they are made again.
func (j *Job) FollowsSources() bool {
	isGivenUp := phase(j) == uws.Aborted && !j.OverRunLimit
	return len(j.Awaits) > 0 && isListed(j) && phase(j) != uws.Pending && !j.Waiting && j.ReplacedBy == "" && !isGivenUp
}

// AwaitsRetry reports whether a job has failed only because of a source, and has no new job yet.
func (j *Job) AwaitsRetry() bool { return j.FailedBy != "" && j.ReplacedBy == "" && isListed(j) }

// awaitedSources returns the sources of inputs and dependencies, each once.
func awaitedSources(inputs []*command.Input, after *command.After) (sources []string) {
	for _, d := range after.Targets() {
		if !slices.Contains(sources, d.Source) {
			sources = append(sources, d.Source)
		}
	}
	for _, in := range inputs {
		if id := in.Awaits(); id != "" && !slices.Contains(sources, id) {
			sources = append(sources, id)
		}
	}
	return sources
}

// WaitReason returns the reason of a job that waits for the sources of some inputs.
func WaitReason(pending []*command.Input) string {
	const shown = 3
	var names []string
	for _, in := range pending {
		name := in.FromJob
		if in.Gathering != nil {
			name = "sweep " + in.Gathering.Name
		}
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	switch {
	case len(names) == 0:
		return "its inputs are being collected"
	case len(names) > shown:
		return fmt.Sprintf("waits for %s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return "waits for " + strings.Join(names, ", ")
}

// HasEnded reports whether a sweep will get no more results unless its owner asks for them.
func (s *Sweep) HasEnded() bool {
	return !s.HasWork() && s.GetCounts().GetHeld() == 0 && (!s.IsVisible() || s.WithoutJob() == 0)
}

// Followers returns the jobs that wait, or have waited, for some sources. Without sources, it returns those of all.
func (v *View) Followers(sources ...string) []string {
	if len(sources) == 0 {
		sources = []string{""}
	}
	return v.followers(sources, followerDraft)
}

// followers returns the followers of sources, except those of one kind. A job can be there more than once.
func (v *View) followers(sources []string, except byte) (found []string) {
	it := v.txn.Scan(newKey(tagFollower))
	defer it.Close()
	for _, source := range sources {
		prefix := prefixFollowers(source)
		for it.Seek(prefix); it.ValidForPrefix(prefix); it.Next() {
			if k := it.Item().Key(); k[1+ids.JobLen] != except {
				found = append(found, lastID(k))
			}
		}
	}
	return found
}

// Downstream returns the jobs and sweeps that cannot end before a job or sweep has ended, and that one itself.
func (v *View) Downstream(id string) (map[string]bool, error) {
	found := map[string]bool{id: true}
	for level := []string{id}; len(level) > 0; {
		next := v.followers(level, followerPast)
		for _, id := range level {
			sweeps, err := v.sweepsAfter(id)
			if err != nil {
				return nil, err
			}
			next = append(next, sweeps...)
		}
		level = nil
		for _, id := range next {
			if !found[id] {
				found[id], level = true, append(level, id)
			}
		}
	}
	return found, nil
}

// sweepsAfter returns the sweep of a job, or the sweeps that take inputs from a sweep row by row.
func (v *View) sweepsAfter(id string) (sweeps []string, err error) {
	if ids.ValidSweep(id) {
		err = v.forEach(prefixDependents(id), nil, func(item *badger.Item) (bool, error) {
			sweeps = append(sweeps, lastID(item.Key()))
			return true, nil
		})
		return sweeps, err
	}
	j, err := v.Job(id)
	if errors.Is(err, ErrNotFound) || err == nil && j.Sweep == "" {
		return nil, nil
	}
	return []string{j.GetSweep()}, err
}

// RowOf returns the row in which a job is or was.
func (v *View) RowOf(j *Job) (*SweepRow, error) { return v.Row(j.Sweep, j.RowIndex) }

// Row returns a row of a sweep. A row that never had a job may have no record.
func (v *View) Row(sweep string, index uint32) (*SweepRow, error) {
	return readOne(v, prefixRows(sweep).u32(index), new(SweepRow))
}

// Gathered returns the results of rows that are in the GATHERED inputs of a job, in their order.
func (v *View) Gathered(id string, spec *Spec) ([]*command.Input, error) {
	return gatheredResults(id, spec, v.getRecord)
}

func gatheredResults(id string, spec *Spec, get recordReader) (results []*command.Input, err error) {
	if !slices.ContainsFunc(spec.Inputs, func(in *command.Input) bool { return in.Source == command.Input_GATHERED }) {
		return nil, nil
	}
	for n := uint32(0); ; n++ {
		part := new(GatheredPart)
		if found, err := get(prefixGathered(id).u32(n), part); !found {
			return results, err
		}
		results = append(results, part.Results...)
	}
}

// Needed has, for each sweep with rows that have no job yet, the jobs and sweeps from which it takes inputs.
type Needed []map[string]bool

// Has reports whether such rows will use the files of a job. They can name a job that it has replaced.
func (n Needed) Has(v *View, j *Job) bool {
	if len(n) == 0 || j.ReplacedBy != "" {
		return false
	}
	for err := error(nil); err == nil; j, err = v.JobOrDeleted(j.Replaces) {
		if slices.ContainsFunc(n, func(sources map[string]bool) bool { return sources[j.Id] || sources[j.Sweep] }) {
			return true
		}
	}
	return false
}
