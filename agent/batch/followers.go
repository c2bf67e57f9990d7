package batch

import (
	"slices"
	"time"

	"consort/shared/siteapi"
)

// This file protects the job scripts that wait for a withdrawn one. Slurm takes the cancel for the end of that job, and
// would start them or fail them, although the job will run later under another id. So they leave the queue first.

// followerPatience is how long a cancel waits for a follower that does not leave.
const followerPatience = 10 * time.Second

// CutOff says that a job script waits for a job that is about to leave Slurm's queue without having run.
type CutOff struct {
	// Failed is set if the script's own --dependency has the id of that job, and so cannot follow the job to its next id.
	Failed *DependencyError
	// MustReturn is set if the coordinators know the dependency, and can wait in Slurm's place.
	MustReturn bool
}

// mayRunLater reports whether the cancel of a withdrawn script is due, and would mislead Slurm. If a dependency of the
// script has failed, the cancel is its real end. The caller holds mu.
func (j *Job) mayRunLater() bool {
	e := &j.evidence
	if !e.isScript || !e.withdrawn || e.cancelSent || j.ref.ID == "" {
		return false
	}
	return !e.waitsInVain || j.spec.JobScript.After == nil
}

// cutOffFollowers tells the followers of such scripts to leave, and notes whether cancels must wait for them.
func (t *Tracker) cutOffFollowers() {
	leaving := map[string]bool{} // by the ids of jobs and sweeps
	var batchIDs []string
	t.mu.Lock()
	for _, j := range t.jobs {
		if j.mayRunLater() {
			leaving[j.spec.Job] = true
			leaving[j.spec.JobScript.Sweep] = true
			batchIDs = append(batchIDs, j.ref.ID)
		}
	}
	t.mu.Unlock()
	t.noteWithdrawn(batchIDs)

	t.mu.Lock()
	defer t.mu.Unlock()
	t.handed.awaitsFollowers = false
	if len(t.handed.withdrawn) == 0 { // it has the id of each script that is leaving
		return
	}
	for _, j := range t.jobs {
		e := &j.evidence
		isWaiting := e.isScript && (j.submitted || j.submitting) && e.started == nil && !j.verdict.Record.Ended
		if !isWaiting || e.withdrawn || e.cancelSent {
			continue
		}
		if e.cutOff == (CutOff{}) {
			e.cutOff = t.cutOffOf(j.spec.JobScript, leaving)
			j.cutOffAt = time.Now()
		}
		if e.cutOff != (CutOff{}) && time.Since(j.cutOffAt) < followerPatience {
			t.handed.awaitsFollowers = true
		}
	}
}

// cutOffOf returns the zero value if a script can stay in the queue. The caller holds mu.
func (t *Tracker) cutOffOf(s *JobScript, leaving map[string]bool) CutOff {
	if failed := t.namesWithdrawn(s); failed != nil {
		return CutOff{Failed: failed}
	}
	isLeaving := func(d siteapi.Dependency) bool { return leaving[d.Source] }
	return CutOff{MustReturn: slices.ContainsFunc(slices.Concat(s.After...), isLeaving)}
}

// awaitsFollowers reports whether the cancel of a withdrawn script must wait for them. The caller holds mu.
func (j *Job) awaitsFollowers() bool { return j.tracker.handed.awaitsFollowers && j.mayRunLater() }
