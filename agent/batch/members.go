package batch

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"consort/shared/failpoint"
)

// A code can create any number of valid index files, of arrays that do not exist. These limits bound their cost.
const (
	maxLoadedArrays  = 10_000  // at the start of the agent
	maxLoadedMembers = 200_000 // the same
	maxArraysOfJob   = 8       // in which the accounting is searched for one job
)

// sweepGap is the time between two looks for folders of arrays that are not needed any more.
var sweepGap = failpoint.Shorten(time.Minute)

// loadArrays reads the index files that earlier runs of the agent have written.
func (t *Tracker) loadArrays() {
	loaded := 0
	for _, name := range listArrays(t.cfg.Work, maxLoadedArrays) {
		if loaded += len(t.membersOf(name)); loaded > maxLoadedMembers {
			return
		}
	}
}

// membersOf returns the members of an array, or none if it has no valid index file.
func (t *Tracker) membersOf(name string) []member {
	t.mu.Lock()
	members, isKnown := t.arrays[name]
	t.mu.Unlock()
	if isKnown {
		return members
	}

	members, err := readIndex(t.cfg.Work, name)
	if err != nil {
		return nil // perhaps the array is of another agent with the same account
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.arrays[name] = members
	return members
}

// byJob sorts the queue's answer by the names of jobs. A member of an array without a valid index file is found by its
// id, which the journal or the file started has.
func (t *Tracker) byJob(list []Status) map[string][]Status {
	byName := make(map[string][]Status, len(list))
	arrays, byID := map[string][]member{}, map[string]Status{}
	for _, s := range t.nameTasks(list, byName) {
		if t.arraySystem == nil || s.Index < 1 || !IsArrayName(s.Name) {
			byName[s.Name] = append(byName[s.Name], s)
			continue
		}
		if _, isRead := arrays[s.Name]; !isRead {
			arrays[s.Name] = t.membersOf(s.Name)
		}
		if members := arrays[s.Name]; s.Index <= len(members) {
			name := members[s.Index-1].Name
			byName[name] = append(byName[name], s)
		} else {
			byID[s.ID] = s
		}
	}

	listed := make(map[string]Status, len(list))
	for _, s := range list {
		listed[s.ID] = s
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	for name, j := range t.jobs {
		if s, found := byID[j.ref.ID]; found {
			byName[name] = append(byName[name], s)
		}
		hasID := func(s Status) bool { return s.ID == j.ref.ID }
		if j.evidence.isScript && j.ref.ID != "" && !slices.ContainsFunc(byName[name], hasID) {
			byName[name] = append(byName[name], j.findByID(listed)...)
		}
	}
	return byName
}

// history is System.History for jobs that may be members of arrays or packs. Of several batch jobs of one attempt, the
// first one to start counts: the wrapper starts a code only once.
func (t *Tracker) history(ctx context.Context, refs []Ref) (map[Ref]Record, error) {
	runnerOf := t.runnersOf(refs)
	jobOf := t.possibleRefs(slices.DeleteFunc(refs, func(job Ref) bool { return runnerOf[job].Name != "" }))
	asked := slices.Collect(maps.Keys(jobOf))
	for _, runner := range runnerOf {
		if !slices.Contains(asked[len(jobOf):], runner) {
			asked = append(asked, runner)
		}
	}

	records, err := t.system.History(ctx, asked)
	found := make(map[Ref]Record, len(records))
	for ref, r := range records {
		job, isOwn := jobOf[ref]
		if old := found[job]; isOwn && (old.Start.IsZero() || !r.Start.IsZero() && r.Start.Before(old.Start)) {
			found[job] = r
		}
	}
	for job, runner := range runnerOf {
		if r, exists := records[runner]; exists {
			found[job] = r
		}
	}
	return found, err
}

// possibleRefs maps each ref under which the batch system may know one of the jobs to that job.
func (t *Tracker) possibleRefs(jobs []Ref) map[Ref]Ref {
	jobOf, byName, count := map[Ref]Ref{}, map[string]Ref{}, map[string]int{}
	for _, job := range jobs {
		jobOf[job], byName[job.Name] = job, job
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	for name, members := range t.arrays {
		for i, m := range members {
			if job, found := byName[m.Name]; found && count[m.Name] < maxArraysOfJob {
				jobOf[Ref{ID: job.ID, Name: name, Index: i + 1, Submitted: job.Submitted}] = job
				count[m.Name]++
			}
		}
	}
	return jobOf
}

// sweepArrays removes the folder of each array after the folders of all its members.
func (t *Tracker) sweepArrays(ctx context.Context) {
	for t.cfg.Rest.Sleep(ctx, sweepGap, time.Hour) == nil {
		t.mu.Lock()
		arrays := maps.Clone(t.arrays)
		t.mu.Unlock()
		for name, members := range arrays {
			if !slices.ContainsFunc(members, t.exists) {
				t.forgetArray(name)
			}
		}
	}
}

// exists reports whether a member is followed or has a folder. An agent without its journal follows it only later.
func (t *Tracker) exists(m member) bool {
	t.mu.Lock()
	isFollowed := t.jobs[m.Name] != nil
	t.mu.Unlock()
	if isFollowed {
		return true
	}
	_, err := os.Lstat(filepath.Join(t.cfg.Work, m.Dir))
	return !errors.Is(err, fs.ErrNotExist)
}

func (t *Tracker) forgetArray(name string) {
	if err := removeArray(t.cfg.Work, name); err != nil {
		t.cfg.Logger.Warn("cannot remove the directory of a job array", "name", name, "error", err)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.arrays, name)
}
