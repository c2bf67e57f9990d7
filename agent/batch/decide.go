package batch

import (
	"cmp"
	"fmt"
	"syscall"
	"time"
)

// Verdict is what is true of a job, as far as it can be known.
type Verdict struct {
	Status        // of a live job
	Record Record // how the job ended, if Record.Ended

	// Forgotten means that the batch system has lost the job soon after the submit, and that it never started. It may be
	// submitted again. Otherwise it ends like any job that is missing.
	Forgotten bool
	// WaitsForRoom means that the wrapper cannot write its files, because the disk or the quota is full.
	WaitsForRoom bool
}

// evidence is everything that is known about a job.
type evidence struct {
	trusted   bool     // the batch system knows everything about the jobs that it lists
	parallel  bool     // the job has several tasks
	started   *Started // file of the wrapper; nil: it is not there
	exit      *Exit    // file of the wrapper; nil: it is not there
	status    Status   // in the queue's last answer; without a State, the job was missing there
	record    Record   // in the accounting
	unended   bool     // the accounting has the job, but no end. After a crash, that can stay so for ever
	cancelled bool     // the agent has requested the end of the job
	requeued  bool     // the job waits in the queue again, although its wrapper had started before
	removed   bool     // it waited in an array, and then the queue listed only other members
	unsaved   bool     // this process has submitted it; the queue has listed it only as waiting, before stateDelay
	suspended bool     // the queue has listed it as suspended
	neverRuns string   // why the job would wait for ever; empty: it would not

	isScript      bool // see decideScript
	waitsAgain    bool // replaces requeued for such a job, until its next start
	hasMemoryKill bool // see memoryKillFile
	waitsInVain   bool // as in Status
	earlier       earlierRuns

	withdrawn  bool // see Job.Withdraw
	neverLeft  bool // it was withdrawn before the batch system or a runner got it
	cancelSent bool // a cancel command has named a batch job that was certainly this job's

	noAccounting bool // the site seems to have none: each query has failed, and at once

	exitFor time.Duration // from when the file exit was found to the queue's last answer
	// goneFor is from when the queue's answers showed that the job is not alive to the last look for its files. 0: it is
	// alive, or is too new to be listed.
	goneFor time.Duration

	// Limits, see TrackerConfig.
	queryGap, fileDelay, maxMissing time.Duration
}

// decide decides what is true of a job. The first matching row counts.
//
//	it has never left the agent           | cancelled
//	a trusted system lists the job        | as it says
//	file exit says                        | ended that way; accounting is not needed
//	  but by TERM or KILL                 | the queue or the accounting know who sent it
//	  but a parallel job failed           | the queue or the accounting know whether a task was stopped
//	the queue lists the job as alive      | as listed; a job whose wrapper has started runs
//	the job is gone                       |
//	  the agent wanted that               | ended for the agent's reason
//	  it never started                    | ended as the queue or the accounting say
//	  somebody else cancelled it          | ended; the file exit would hardly say more, so the wait for it is short
//	  it left an array while it waited    | wait for the file started; without it, somebody else cancelled the job
//	  it was new and left no trace        | wait for the file started; without it, the job was forgotten
//	  otherwise                           | wait for the file exit, then as the queue or the accounting say
//	  none of them knows                  | ended for an unknown reason, after maxMissing
func decide(e evidence) Verdict {
	if e.isScript && !e.neverLeft {
		if v, isDecided := e.decideScript(); isDecided {
			return v
		}
	}

	switch {
	case e.neverLeft:
		return e.ended(Cancelled, "")
	case e.trusted && e.status.State != "":
		return Verdict{Status: e.status, Record: e.record}
	case e.exit != nil:
		return e.byExitFile()
	case e.goneFor == 0:
		return e.alive()
	case e.isExpected():
		return e.ended(e.ownCause(), e.neverRuns)
	}

	cause, reason := e.knownCause()
	neverStarted := e.neverStarted()
	fileDelay := e.fileDelay
	if cause == Cancelled {
		fileDelay = min(e.queryGap, fileDelay)
	}
	switch {
	case cause != "" && (neverStarted || e.goneFor >= fileDelay):
		return e.ended(cause, reason)
	case e.removed && neverStarted && e.goneFor < fileDelay:
		return e.alive()
	case e.removed && neverStarted:
		return e.ended(Cancelled, "")
	case e.goneFor >= e.maxMissing:
		return e.ended(Unknown, e.missingReason())
	case neverStarted:
		v := e.alive()
		v.Forgotten = e.unsaved && !e.cancelled && e.goneFor >= fileDelay
		return v
	}

	v := e.alive()
	v.State = Ending
	return v
}

func (e evidence) neverStarted() bool {
	return e.started == nil && e.status.Start.IsZero() && e.record.Start.IsZero()
}

// missingReason explains the end of a job that only disappeared.
func (e evidence) missingReason() string {
	const reason = "the batch system does not list the job any more"
	if e.unended {
		return reason + ", but its accounting does not show how the job ended"
	}
	return reason
}

// noteRemoval is called with each answer of the queue, before status is replaced. If a person cancels a waiting member
// of an array, Slurm keeps no trace of it, not even in the accounting.
func (e *evidence) noteRemoval(isListed, isArrayListed bool) {
	e.removed = !isListed && (e.removed || e.status.Index > 0 && e.status.State.waits() && isArrayListed)
}

func (s State) waits() bool { return s == Queued || s == Held || s == Stuck }

// secondStart is the exit code of a wrapper that the batch system has started again.
const secondStart = 75

// byExitFile returns how the wrapper says that the code ended. Outputs are complete then.
func (e evidence) byExitFile() Verdict {
	cause, reason := e.exit.Cause, e.exit.Problem()
	if e.mayBeStopped() {
		known, knownReason := e.knownCause()
		switch {
		case e.cancelled && e.exit.Status == 0:
			cause = Exited // it had ended before the cancel
		case e.cancelled || e.requeued:
			cause = e.ownCause()
		case !e.isScript && e.record.ExitCode == secondStart && e.exit.Status != secondStart:
			cause = Preempted
		case known == Exited:
			cause = Exited
		case known != "":
			cause, reason = known, cmp.Or(knownReason, reason)
		case e.mayLearnCause():
			v := e.alive()
			v.State = Ending
			return v
		case cause == Cancelled: // perhaps its node was switched off
			cause, reason = Unknown, "it received the signal TERM"
		}
	}

	v := e.ended(cause, reason)
	r := &v.Record
	r.Start, r.End, r.CPUSeconds, r.Node = e.exit.Start, e.exit.End, e.exit.CPU.Seconds(), e.exit.Host
	if cause == Exited {
		r.ExitCode, r.Signal = e.exit.Code(), e.exit.Signal()
	}
	return v
}

// mayBeStopped reports whether the batch system may have ended the code, by the file exit. It signals one process after
// the other, so the wrapper can report before it gets its own signal. A launcher can report the signal of a task as any
// failure.
func (e evidence) mayBeStopped() bool {
	if e.exit.Cause != Exited {
		return e.exit.Cause == Cancelled
	}
	signal := syscall.Signal(e.exit.Signal())
	return signal == syscall.SIGKILL || signal == syscall.SIGTERM || e.parallel && e.exit.Status != 0
}

// mayLearnCause reports whether the batch system may still say why the code has ended. Some say that only after the job
// has left the queue, and their accounting can be minutes late.
func (e evidence) mayLearnCause() bool {
	if e.goneFor == 0 {
		return e.exitFor < e.maxMissing
	}
	limit := 3 * e.queryGap
	if !e.noAccounting {
		limit = max(limit, e.maxMissing)
	}
	return min(e.exitFor, e.goneFor) < limit
}

// alive returns the status of a job that has not ended. The queue can list it as ended before its files were read.
func (e evidence) alive() Verdict {
	s := e.status
	switch {
	case s.State == "", s.State == Ended && e.neverStarted():
		s.State = Queued
	case s.State == Ended:
		s.State = Ending
	}
	if e.started.isComplete() && !e.requeued && s.State.waits() {
		s.State, s.Reason = Running, "" // the queue's answer is older than the start
	}
	if e.started.isComplete() {
		s.Node = cmp.Or(s.Node, e.started.Host)
	}
	return Verdict{Status: s}
}

// isExpected reports whether a job is gone because the agent wanted that. If the batch system has never listed it, a
// second answer or the accounting must confirm that.
func (e evidence) isExpected() bool {
	if e.withdrawn && e.cancelSent {
		return true
	}
	return e.mustEnd() && (e.status.State == Ended || e.record.Ended || e.goneFor >= e.queryGap)
}

// mustEnd reports whether the agent wants the end of the job.
func (e evidence) mustEnd() bool { return e.cancelled || e.requeued || e.neverRuns != "" }

// ownCause returns why the agent ended the job.
func (e evidence) ownCause() Cause {
	switch {
	case e.requeued:
		return Preempted
	case e.neverRuns != "" && !e.cancelled:
		return NeverStarts
	}
	return Cancelled
}

// knownCause returns why the job ended by the queue or by the accounting. It is empty if neither knows. Only the
// wrapper knows how a code ended by itself.
func (e evidence) knownCause() (cause Cause, reason string) {
	cause, reason = e.status.Cause, e.status.Reason
	if cause == "" && e.record.Ended {
		cause, reason = e.record.Cause, e.record.Reason
	}
	if cause == OverRunLimit && e.suspended && e.exit == nil { // at the run limit, the wrapper would have reported
		return Preempted, "its wall time ran out while it was suspended"
	}
	if cause == Exited && e.exit == nil {
		return Unknown, fmt.Sprintf("its start script ended without recording an exit status%s", suffix(": ", reason))
	}
	return cause, reason
}

func (e evidence) ended(cause Cause, reason string) Verdict {
	r := e.record
	r.Ended, r.Cause, r.Reason, r.ExitCode, r.Signal = true, cause, reason, 0, 0
	r.ID, r.Node = cmp.Or(r.ID, e.status.ID), cmp.Or(r.Node, e.status.Node)
	if r.Start.IsZero() {
		r.Start = e.status.Start
	}
	s := e.status
	s.State, s.Cause, s.Ran = Ended, cause, 0
	return Verdict{Status: s, Record: r}
}

// suffix returns text after a separator, or nothing if there is no text.
func suffix(separator, text string) string {
	if text == "" {
		return ""
	}
	return separator + text
}
