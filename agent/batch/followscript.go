package batch

import (
	"cmp"
	"strings"
	"time"

	"consort/shared/wake"
)

const (
	// endQueries is how many early queries of the queue the end of a job script can cause.
	endQueries = 4
	// fewJobs is up to how many followed jobs the rows of a sweep cause such queries, too.
	fewJobs = 10
	// rowQueryGap is the shortest time from any query to one that the rows share if there are more jobs.
	rowQueryGap = 2 * time.Second
)

// decideScript comes before the table of decide for a JobScript. Slurm can requeue such a job after its wrapper has
// written the file exit, so only Slurm knows the end. The first matching row counts.
//
//	it waits again after a start         | suspended
//	the queue lists it as alive          | as listed
//	its files were not read since        | ending
//	Slurm has ended it                   | ended for Slurm's reason
//	the accounting may still know more   | ending
//	Slurm is silent about an OOM kill    | out of memory
//	otherwise                            | not decided here
func (e evidence) decideScript() (v Verdict, isDecided bool) {
	v = e.alive()
	v.Ran = 0 // the coordinators would compare it with a limit that only Slurm knows

	cause, reason := e.status.Cause, e.status.Reason
	if cause == "" {
		cause = e.record.Cause
		reason = e.record.Reason
	}

	switch {
	case e.waitsAgain:
		v.State = Suspended
		v.Reason = "Slurm has requeued the job" + suffix(": ", e.status.Reason)
		return v, true
	case e.goneFor <= 1: // see between
		return v, true
	case cause != "" && cause != Exited:
		return e.endedBySlurm(cause, reason), true
	}
	awaitsAccounting := cause == "" && !e.noAccounting && e.goneFor < 3*e.queryGap
	isOutOfMemory := e.hasMemoryKill && e.exit.Cause == Exited && !e.cancelled
	if cause == "" && !awaitsAccounting && isOutOfMemory {
		return e.endedBySlurm(OutOfMemory, ""), true
	}
	return v, awaitsAccounting && e.exit != nil
}

func (e evidence) endedBySlurm(cause Cause, reason string) Verdict {
	v := e.ended(cause, reason)
	v.Record.TimeLimit = e.status.TimeLimit
	if e.exit != nil {
		v.Record.Start = e.exit.Start
		v.Record.End = e.exit.End
		v.Record.CPUSeconds = e.exit.CPU.Seconds()
		v.Record.Node = e.exit.Host
	}
	return v
}

// noteScriptExit stores the file exit of a job script, which a requeued job removes again. The caller holds mu.
func (j *Job) noteScriptExit(exit *Exit) {
	isNew := exit != nil && (j.evidence.exit == nil || !exit.End.Equal(j.evidence.exit.End))
	j.evidence.exit = exit
	note(&j.exitSince, exit != nil)

	t := j.tracker
	script := j.spec.JobScript
	switch {
	case !isNew, script.Task != "" && t.hasActiveTask(script.Sweep):
		return
	case script.Sweep == "" || script.Task != "" || len(t.jobs) <= fewJobs:
		j.earlyQueries = endQueries
	default:
		t.rowQueries = min(t.rowQueries+1, endQueries)
	}
	wake.Up(t.queryWanted)
}

// hasActiveTask reports whether a task of a sweep still waits or runs. Slurm starts the next tasks by itself, so only the
// end of the whole array is urgent. The caller holds mu.
func (t *Tracker) hasActiveTask(sweep string) bool {
	for _, j := range t.jobs {
		script := j.spec.JobScript
		if script != nil && script.Sweep == sweep && j.evidence.exit == nil && !j.verdict.Record.Ended && !j.closed {
			return true
		}
	}
	return false
}

// awaitsFinalEnd reports whether a job script has ended, and the queue must say what follows. The caller holds mu.
func (j *Job) awaitsFinalEnd() bool {
	e := &j.evidence
	return e.isScript && e.exit != nil && !e.waitsAgain && j.goneSince.IsZero()
}

// needsRowQuery reports whether ended scripts wait for the queue, and have not used up their shared queries.
func (t *Tracker) needsRowQuery() bool {
	t.mu.Lock()
	isWanted := t.othersWanted.After(t.lastQuery)
	t.mu.Unlock()
	return isWanted || len(t.all(func(j *Job) bool { return t.rowQueries > 0 && j.awaitsFinalEnd() })) > 0
}

// claimRowQuery is needsRowQuery, and counts the query.
func (t *Tracker) claimRowQuery() bool {
	if !t.needsRowQuery() {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.rowQueries = max(0, t.rowQueries-1)
	return true
}

// findByID finds a job script whose command is not its wrapper, because the centre's sbatch submits a copy. The
// directory guards against an id that Slurm has used again after a crash. The caller holds mu.
func (j *Job) findByID(listed map[string]Status) []Status {
	if s, isListed := listed[j.ref.ID]; isListed && s.Dir == j.spec.JobScript.StartDir {
		return []Status{s}
	}
	return nil
}

// noteTaskRemoval is noteRemoval for a task, whose owner may cancel it before the queue has ever listed it. arrays has
// the ids of the listed arrays. The caller holds mu.
func (j *Job) noteTaskRemoval(isListed bool, arrays map[string]bool) {
	array, _, _ := strings.Cut(j.ref.ID, "_")
	j.evidence.removed = !isListed && (j.evidence.removed || arrays[array])
}

// busyKey identifies the jobs that wait together while the batch system takes none of them. The Placement of a job
// script has only defaults, so it says nothing about other scripts.
func (s Spec) busyKey() string {
	if s.JobScript == nil {
		return s.Placement.Key()
	}
	return "script " + cmp.Or(s.JobScript.Sweep, s.Name)
}

// Warning returns what the submit command has printed about the accepted job, or "".
func (j *Job) Warning() string {
	j.tracker.mu.Lock()
	defer j.tracker.mu.Unlock()
	return j.warning
}
