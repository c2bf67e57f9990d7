package state

import (
	"cmp"
	"maps"
	"slices"
	"unique"

	"github.com/dgraph-io/badger/v4"
	"google.golang.org/protobuf/proto"

	"consort/coordinator/state/scan"
	"consort/shared/uws"
)

// ActiveJob is a job that has not ended, as the job index in memory has it. It never changes: a change of the job
// creates a new ActiveJob.
type ActiveJob struct {
	ID              string
	Owner           string
	Definition      string
	Version         string // of the definition
	Phase           uws.Phase
	CreatedUs       int64
	QueuedUs        int64
	PlaceUs         int64 // when it was first queued; a retry keeps its place
	Priority        int32 // among the jobs of its owner, greater is earlier
	First           bool  // an operator has put it before the jobs of all owners
	Waiting         bool  // for other jobs, so it is not in the queue
	IsRow           bool  // of a sweep
	NotBeforeUs     int64 // a retry waits until then
	Epoch           uint64
	AttemptOpen     bool
	Site            string // of the current attempt
	RunLimitSeconds int64  // 0: unlimited
}

// OpenAttempt is an attempt that has not ended.
type OpenAttempt struct {
	Job             string
	Epoch           uint64
	Site            string
	Sweep           string // of its job, while Waiting
	Cancelling      bool   // the job has ended; the attempt waits to be closed
	Waiting         bool   // the site has not reported yet that the code runs
	RunLimitSeconds int64  // 0: unlimited
}

// jobIndex indexes the jobs that have not ended, in memory. It is built when a database is opened.
// Lists in Badger would be slower: the short phases would leave long runs of deleted keys. Guarded by Store.mu.
type jobIndex struct {
	byID         map[string]*ActiveJob
	byCreation   map[phaseOf]*timeline
	byQueueTime  timeline                           // jobs that wait for a site
	openAttempts map[string]map[string]*OpenAttempt // by site and job
	counts       phaseCounts                        // of all jobs that are neither archived nor deleted
	listed       phaseCounts                        // see CountListed
}

// phaseOf selects the jobs in a phase: of one owner, or of all.
type phaseOf struct {
	phase     uws.Phase
	allOwners bool
	owner     string // empty for all owners, and for anonymous jobs
}

func phasesOf(p uws.Phase, owner string) [2]phaseOf {
	return [2]phaseOf{{phase: p, allOwners: true}, {phase: p, owner: owner}}
}

// inPhase returns the jobs of the query's owner, or of all, in a phase.
func (q *ListQuery) inPhase(p uws.Phase) phaseOf {
	if q.AllOwners {
		return phaseOf{phase: p, allOwners: true}
	}
	return phaseOf{phase: p, owner: q.Owner}
}

func newJobIndex() *jobIndex {
	return &jobIndex{byID: map[string]*ActiveJob{}, byCreation: map[phaseOf]*timeline{},
		openAttempts: map[string]map[string]*OpenAttempt{}, counts: phaseCounts{}, listed: phaseCounts{}}
}

// buildJobIndex reads the records that apply_jobindex.go writes.
func buildJobIndex(txn *scan.Txn) (*jobIndex, error) {
	x, v := newJobIndex(), &View{txn: txn}
	counted, err := readAll[EndedJobs](v, newKey(tagEnded))
	if err != nil {
		return nil, err
	}
	for _, ended := range counted {
		x.count(&Job{Owner: ended.Owner, Phase: ended.Phase}, int(ended.Count))
	}
	if err := x.replaceJobsByRows(v, counted); err != nil {
		return nil, err
	}

	var active []*ActiveJob
	j := new(Job)
	err = v.forEach(newKey(tagActive), nil, func(item *badger.Item) (bool, error) {
		if err := item.Value(func(data []byte) error { return proto.Unmarshal(data, j) }); err != nil {
			return false, corruptRecord(item.Key(), err)
		}
		j.Id = string(item.Key()[1:])
		x.setOpenAttempt(j)
		if a := activeOf(j); a != nil {
			x.count(j, 1)
			active = append(active, a)
		}
		return true, nil
	})
	if err != nil {
		return nil, err
	}
	x.byID = make(map[string]*ActiveJob, len(active))

	// Adding a job at the end of a timeline is fast.
	slices.SortFunc(active, func(a, b *ActiveJob) int { return cmp.Compare(a.CreatedUs, b.CreatedUs) })
	for _, a := range active {
		x.add(a)
	}
	slices.SortFunc(active, func(a, b *ActiveJob) int { return cmp.Compare(a.QueuedUs, b.QueuedUs) })
	for _, a := range active {
		x.enqueue(a)
	}
	return x, nil
}

// activeOf returns nil for a job that has ended. After a start, it gets only the fields that indexedPart has stored.
func activeOf(j *Job) *ActiveJob {
	if j == nil || j.Deleted || isFinal(j) {
		return nil
	}
	return &ActiveJob{
		ID: j.Id, Owner: intern(j.Owner), Definition: intern(j.Definition), Version: intern(j.DefinitionVersion),
		Phase: uws.Phase(intern(j.Phase)), CreatedUs: j.CreatedUs, QueuedUs: j.QueuedUs, NotBeforeUs: j.NotBeforeUs,
		Epoch: j.Epoch, AttemptOpen: j.AttemptOpen, Site: intern(j.Site), RunLimitSeconds: j.RunLimitSeconds,
		PlaceUs: j.PlaceUs, Priority: j.Priority, First: j.First, Waiting: j.Waiting, IsRow: j.Sweep != "",
	}
}

// intern makes equal strings share their memory.
func intern(s string) string { return unique.Make(s).Value() }

// update applies one change of a job.
func (x *jobIndex) update(before, after *Job) {
	x.setOpenAttempt(after)
	x.count(before, -1)
	x.count(after, 1)

	old, fresh := x.byID[after.Id], activeOf(after)
	if old != nil {
		x.byQueueTime.remove(old.QueuedUs, old.ID)
		if fresh == nil || fresh.Phase != old.Phase {
			x.remove(old)
		}
	}
	if fresh != nil {
		x.add(fresh)
		x.enqueue(fresh)
	}
}

// count adds n to the numbers of jobs in the phase of j.
func (x *jobIndex) count(j *Job, n int) {
	if !isListed(j) {
		return
	}
	x.counts.add(phase(j), j.Owner, n)
	if j.Sweep == "" {
		x.listed.add(phase(j), j.Owner, n)
	}
}

func (x *jobIndex) add(a *ActiveJob) {
	x.byID[a.ID] = a
	for _, k := range phasesOf(a.Phase, a.Owner) {
		line := x.byCreation[k]
		if line == nil {
			line = new(timeline)
			x.byCreation[k] = line
		}
		line.put(a.CreatedUs, a)
	}
}

func (x *jobIndex) remove(a *ActiveJob) {
	delete(x.byID, a.ID)
	for _, k := range phasesOf(a.Phase, a.Owner) {
		line := x.byCreation[k]
		line.remove(a.CreatedUs, a.ID)
		if line.len() == 0 {
			delete(x.byCreation, k)
		}
	}
}

func (x *jobIndex) enqueue(a *ActiveJob) {
	if a.Phase == uws.Queued && !a.AttemptOpen && !a.Waiting {
		x.byQueueTime.put(a.QueuedUs, a)
	}
}

// setOpenAttempt adds the job's open attempt, or removes it if the job has none.
func (x *jobIndex) setOpenAttempt(j *Job) {
	if !j.AttemptOpen {
		if atSite := x.openAttempts[j.Site]; atSite != nil {
			delete(atSite, j.Id)
			if len(atSite) == 0 {
				delete(x.openAttempts, j.Site)
			}
		}
		return
	}
	atSite := x.openAttempts[j.Site]
	if atSite == nil {
		atSite = map[string]*OpenAttempt{}
		x.openAttempts[j.Site] = atSite
	}
	atSite[j.Id] = &OpenAttempt{Job: j.Id, Epoch: j.Epoch, Site: j.Site, Cancelling: isFinal(j),
		Waiting: phase(j) == uws.Queued, RunLimitSeconds: j.RunLimitSeconds}
	if atSite[j.Id].Waiting {
		atSite[j.Id].Sweep = j.Sweep
	}
}

// list returns the jobs that match the query, are in a phase, and were created before a time, newest first. With a
// limit of 0 it returns all.
func (x *jobIndex) list(q ListQuery, from int64, p uws.Phase, limit int) memorySource {
	line := x.byCreation[q.inPhase(p)]
	if line == nil {
		return nil
	}
	var found memorySource
	for a := range line.newest(from) {
		if a.CreatedUs <= q.AfterUs || limit > 0 && len(found) == limit {
			break
		}
		if q.hasDefinition(a.Definition) && !(a.IsRow && q.WithoutRows) {
			found = append(found, a)
		}
	}
	return found
}

// CountJobs returns how many jobs of the query's owner, or of all, are in each phase, without archived and deleted
// ones. It ignores the other fields of the query. Like List, it reads the newest state.
func (v *View) CountJobs(q ListQuery) map[string]int {
	v.store.mu.RLock()
	defer v.store.mu.RUnlock()
	return v.store.active.counts.of(q)
}

// Active returns a job that has not ended; nil if it has ended or does not exist.
func (s *Store) Active(id string) *ActiveJob {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.active.byID[id]
}

// Queued returns up to limit jobs that wait for a site, those that wait longest first. It begins after the queue time
// afterUs: pass the QueuedUs of the last job to continue. Retries are included before their time (NotBeforeUs).
func (s *Store) Queued(afterUs int64, limit int) []*ActiveJob {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.active.byQueueTime.oldest(afterUs, limit)
}

// BusySites returns the names of the sites with open attempts.
func (s *Store) BusySites() []string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.Sorted(maps.Keys(s.active.openAttempts))
}

// OpenAttempts returns the open attempts at a site, or at all sites if it is empty, by job id.
func (s *Store) OpenAttempts(site string) []OpenAttempt {
	s.mu.RLock()
	defer s.mu.RUnlock()
	sites := s.active.openAttempts
	if site != "" {
		sites = map[string]map[string]*OpenAttempt{site: sites[site]}
	}
	var found []OpenAttempt
	for _, attempts := range sites {
		for _, a := range attempts {
			found = append(found, *a)
		}
	}
	slices.SortFunc(found, func(a, b OpenAttempt) int { return cmp.Compare(a.Job, b.Job) })
	return found
}
