package state

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/siteapi"
	"consort/shared/usertext"
	"consort/shared/uws"
)

// States of an attempt. It is open in the states up to AttemptUploading, and ends with one of the others.
const (
	AttemptLeased    = "leased"
	AttemptStaging   = "staging"
	AttemptSubmitted = "submitted"
	AttemptRunning   = "running"
	AttemptSuspended = "suspended"
	AttemptUploading = "uploading"
	AttemptCommitted = "committed"
	AttemptFailed    = "failed"
	AttemptLost      = "lost"
	AttemptCancelled = "cancelled"
	AttemptReturned  = "returned" // its code never started
	AttemptStopped   = "stopped"  // a part of a job with checkpoints
)

// progressOf orders the open states. An attempt never goes back, but running and suspended may alternate.
func progressOf(state string) int {
	switch state {
	case AttemptLeased:
		return 1
	case AttemptStaging:
		return 2
	case AttemptSubmitted:
		return 3
	case AttemptRunning, AttemptSuspended:
		return 4
	case AttemptUploading:
		return 5
	}
	return 0 // ended or unknown
}

// hasStarted reports whether the code runs or has run in an open state.
func hasStarted(state string) bool { return progressOf(state) >= progressOf(AttemptRunning) }

func (a *Attempt) isOpen() bool { return a.ClosedUs == 0 }

// setPhase changes the phase of a job. The caller checks that the change is allowed, and saves the job.
func setPhase(j *Job, p uws.Phase) { j.Phase = string(p) }

// findAttempt returns a job and its attempt for a command of an agent. It refuses attempts of other sites.
func (t *tx) findAttempt(job string, epoch uint64, site string) (*Job, *Attempt, *command.Result) {
	j, a := t.job(job), new(Attempt)
	if j == nil {
		return nil, nil, refuseNoJob(job)
	}
	if !t.get(keyAttempt(job, epoch), a) || a.Site != site {
		return nil, nil, refuseJob(j, command.Result_STALE_EPOCH, "attempt %d was not given to this site", epoch)
	}
	return j, a, nil
}

// findOrResumeAttempt is findAttempt for commands which prove that the site still has the attempt. An attempt that was
// given up continues, if it can.
func (t *tx) findOrResumeAttempt(job string, epoch uint64, site string) (*Job, *Attempt, *command.Result) {
	j, a, refusal := t.findAttempt(job, epoch, site)
	if refusal == nil && CanResume(j, a) {
		j = t.resumeAttempt(j, a)
	}
	return j, a, refusal
}

// CanResume reports whether an attempt that was given up because its site was silent can continue: there is no newer
// attempt, and the job has not ended.
func CanResume(j *Job, a *Attempt) bool {
	return a.State == AttemptLost && a.MayResume && a.Epoch == j.Epoch && !j.AttemptOpen && !isFinal(j) && !j.Deleted
}

// resumeAttempt opens a lost attempt again and returns the changed job. Its staged manifest may have been purged.
func (t *tx) resumeAttempt(j *Job, a *Attempt) *Job {
	before, after := j, proto.CloneOf(j)
	after.AttemptOpen, after.Site, after.Reason, after.Failure, after.NotBeforeUs = true, a.Site, "", nil, 0
	after.PurgedEpoch = min(after.PurgedEpoch, a.Epoch-1)
	a.ClosedUs, a.Class, a.Message, a.MayResume = 0, "", "", false
	a.Code = ""
	if a.RunningUs > 0 { // the site does not report a second time that the code runs
		a.State = AttemptRunning
		setPhase(after, uws.Executing)
	} else {
		a.State = AttemptLeased
		setPhase(after, uws.Queued)
	}
	t.put(keyAttempt(a.Job, a.Epoch), a)
	t.saveJob(before, after)
	return after
}

func refuseEnded(j *Job, epoch uint64) *command.Result {
	return refuseJob(j, command.Result_STALE_EPOCH, "attempt %d has ended", epoch)
}

// reportAttempt stores the progress of an attempt and moves the job's phase.
func (t *tx) reportAttempt(c *command.ReportAttempt) *command.Result {
	j, a, refusal := t.findOrResumeAttempt(c.Job, c.Epoch, c.Site)
	if refusal != nil {
		return refusal
	}
	if !a.isOpen() {
		return refuseEnded(j, c.Epoch)
	}
	if refusal := checkFacts(j, c.Facts); refusal != nil {
		return refusal
	}

	oldState := a.State
	if progressOf(c.State) >= progressOf(oldState) {
		a.State = c.State
	}
	before, after := j, proto.CloneOf(j)
	t.mergeFacts(after, a, c.Facts)
	if hasStarted(a.State) {
		t.setStartTimes(after, a)
		if a.RunningUs == 0 {
			a.RunningUs = t.now
		}
	}
	t.put(keyAttempt(c.Job, c.Epoch), a)
	if a.Cancelling || isFinal(j) {
		return jobResult(j) // the job has ended; the agent sees its phase and stops
	}

	before, after = t.followAttempt(before, after, a.State)
	if c.Facts != nil && a.State == c.State { // an empty reason replaces the earlier one: what it waited for is over
		after.Reason = usertext.Clip(c.Facts.Reason, maxReason)
	}
	if a.State != oldState || !proto.Equal(before, after) {
		t.saveJob(before, after)
	}
	return jobResult(after)
}

// followAttempt sets the phase of a job whose attempt runs or is suspended. It returns the job as it was saved last,
// and with the changes since. A queued job cannot become SUSPENDED directly, so it is saved as EXECUTING first.
func (t *tx) followAttempt(before, after *Job, state string) (*Job, *Job) {
	if !hasStarted(state) {
		return before, after
	}
	target := uws.Executing
	if state == AttemptSuspended {
		target = uws.Suspended
	}
	if after.StartedUs == 0 {
		after.StartedUs = t.now
	}
	if phase(after) == target {
		return before, after
	}
	after.Reason = ""
	if !phase(after).CanBecome(target) {
		setPhase(after, uws.Executing)
		t.saveJob(before, after)
		before, after = after, proto.CloneOf(after)
	}
	setPhase(after, target)
	return before, after
}

// commit ends an attempt that completed: its outputs become the job's results.
func (t *tx) commit(c *command.Commit) *command.Result {
	j, a, refusal := t.findOrResumeAttempt(c.Job, c.Epoch, c.Site)
	if refusal != nil {
		return refusal
	}
	if j.ResultsEpoch == c.Epoch && a.State == AttemptCommitted {
		return jobResult(j) // repeated
	}
	if !a.isOpen() || a.Cancelling || isFinal(j) || c.Epoch != j.Epoch {
		return refuseEnded(j, c.Epoch)
	}
	if refusal := checkFacts(j, c.Facts); refusal != nil {
		return refusal
	}
	if refusal := t.checkManifest(j, a, c.Manifest); refusal != nil {
		return refusal
	}

	before, after := j, proto.CloneOf(j)
	t.storeReport(after, a, c.Facts, c.Fragment)
	t.publishResults(after, a, t.beginStays(a, c.Manifest), false)
	t.endJob(after, uws.Completed, "")
	after.Failure = nil
	usesOwn := ids.IsPersonal(a.Site) && a.Facts.CodedNotes().Has(siteapi.NoteUsedSite)
	if !usesOwn && !hasStays(c.Manifest.GetOutputs()) { // the only copy belongs to one job
		after.Request = t.requestDigestOf(after, a.Facts)
	}
	t.shareMemoryWithSweep(after)
	t.endAttempt(after, a, AttemptCommitted)
	t.saveJob(before, after)
	return jobResult(after)
}

// failAttempt ends an attempt that failed, was preempted or is lost.
func (t *tx) failAttempt(c *command.FailAttempt) *command.Result {
	ended, find := AttemptFailed, t.findOrResumeAttempt
	if definition.Class(c.Class) == definition.ClassLost {
		ended, find = AttemptLost, t.findAttempt
	} else if c.Stop != nil {
		ended = AttemptStopped
	}
	j, a, refusal := find(c.Job, c.Epoch, c.Site)
	if refusal != nil {
		return refusal
	}
	if !a.isOpen() {
		if a.State == ended || a.Cancelling {
			return jobResult(j) // repeated
		}
		return refuseEnded(j, c.Epoch)
	}
	if refusal := checkFacts(j, c.Facts); refusal != nil {
		return refusal
	}
	if c.RetryAfterSeconds < 0 {
		return refuseJob(j, command.Result_INVALID, "the delay before a retry is negative")
	}
	if refusal := t.checkStop(j, a, c.Stop); refusal != nil {
		return refusal
	}
	if c.Incomplete != nil {
		if refusal := t.checkManifest(j, a, c.Incomplete); refusal != nil {
			return refusal
		}
	}

	before, after := j, proto.CloneOf(j)
	t.storeReport(after, a, c.Facts, c.Fragment)
	a.Class, a.Message, a.MayResume = usertext.Clip(c.Class, maxReason), usertext.Clip(c.Message, maxReason), c.MayResume
	a.Code = c.Code
	if a.Cancelling || isFinal(j) {
		ended = AttemptCancelled
	} else if ended == AttemptStopped {
		t.stopPart(after, a, c.Stop.Checkpoint)
	} else {
		t.retryHoldOrEnd(after, c)
	}
	t.publishIncomplete(after, a, cmp.Or(c.Incomplete, c.Stop.GetCheckpoint().GetResults()))
	t.endAttempt(after, a, ended)
	t.queuePurge(after, a)
	t.saveJob(before, after)
	t.holdBackAfterAttempt(after)
	return jobResult(after)
}

// retryHoldOrEnd decides what happens to a job whose attempt failed: it is queued for a retry, waits for its user, or
// ends.
func (t *tx) retryHoldOrEnd(j *Job, c *command.FailAttempt) {
	retry := t.spec(j.Id).Retry
	class, message := definition.Class(usertext.Clip(c.Class, maxReason)), usertext.Clip(c.Message, maxReason)
	failure := &Failure{Class: string(class), Code: c.Code, Message: message}
	triesElsewhere := c.TryElsewhere && IsFaultOfSite(class) && j.MayTryElsewhere(c.Site)
	if IsFaultOfSite(class) {
		j.FailedSites = addFailedSite(j.FailedSites, c.Site)
	}
	if name := c.LinkedCredential; ids.ValidName(name) && !slices.Contains(j.LinkedCredentials, name) &&
		len(j.LinkedCredentials) < maxCredentials {
		j.LinkedCredentials, triesElsewhere = append(j.LinkedCredentials, name), c.TryElsewhere
	}
	needsUser := class == definition.ClassQuota || class == definition.ClassCredential ||
		class == definition.ClassLost && retry.GetLost() != "stop"

	switch {
	case class == definition.ClassRunLimit:
		t.endJob(j, uws.Aborted, message)
		j.OverRunLimit = true
	case c.RaisedMemory != nil:
		t.retryWithMoreMemory(j, c.RaisedMemory, message)
	case triesElsewhere, AllowsRetry(retry, class, j.FailedAttempts):
		if !triesElsewhere && class != definition.ClassPreempted && class != definition.ClassLost {
			j.FailedAttempts++
		}
		if phase(j) != uws.Queued {
			setPhase(j, uws.Queued)
			j.QueuedUs = t.now
		}
		j.Reason, j.NotBeforeUs = message, addSeconds(t.now, c.RetryAfterSeconds)
	case needsUser && phase(j).CanBecome(uws.Held):
		holdJob(j, message)
		j.Failure = failure
	default:
		t.endJob(j, uws.Error, message)
		j.Failure = failure
	}
}

// AllowsRetry reports whether the retry policy allows another attempt. Preempted attempts do not count. After a lost
// attempt only the policy for lost attempts counts, because the code may still run.
func AllowsRetry(r *command.Retry, class definition.Class, failed int32) bool {
	if class == definition.ClassLost {
		return r.GetLost() == "requeue"
	}
	return slices.Contains(r.GetOn(), string(class)) && (class == definition.ClassPreempted || failed < r.GetMax())
}

// holdJob makes a job wait until its user acts.
func holdJob(j *Job, reason string) {
	setPhase(j, uws.Held)
	j.Reason = usertext.Clip(reason, maxReason)
}

// returnLease ends an attempt whose code never started. The job keeps its place in the queue, and no retry is counted.
// If the code was reported as running, the attempt counts as lost instead, because the code may still run.
func (t *tx) returnLease(c *command.ReturnLease) *command.Result {
	j, a, refusal := t.findAttempt(c.Job, c.Epoch, c.Site)
	if refusal != nil {
		return refusal
	}
	if !a.isOpen() {
		if a.State == AttemptReturned {
			return jobResult(j) // repeated
		}
		return refuseEnded(j, c.Epoch)
	}
	if a.RunningUs > 0 && !isFinal(j) {
		return t.failAttempt(&command.FailAttempt{Job: c.Job, Epoch: c.Epoch, Site: c.Site,
			Class: string(definition.ClassLost), Message: c.Reason})
	}
	if why := t.countReturned(j, a, c.Moved); why != "" {
		return t.failAttempt(&command.FailAttempt{Job: c.Job, Epoch: c.Epoch, Site: c.Site,
			Class: string(definition.ClassUser), Message: why})
	}

	before, after := j, proto.CloneOf(j)
	ended := AttemptReturned
	switch {
	case a.Cancelling || isFinal(j):
		ended = AttemptCancelled
	case c.Hold:
		holdJob(after, c.Reason)
	default:
		after.Reason = usertext.Clip(c.Reason, maxReason)
		a.Moved = c.Moved
	}
	a.Message = usertext.Clip(c.Reason, maxReason)
	t.endAttempt(after, a, ended)
	t.queuePurge(after, a)
	t.takeFromSlurm(after, c)
	t.saveJob(before, after)
	if c.ArrayRefused {
		t.restoreOrderOfRows(after)
	}
	t.holdBackAfterAttempt(t.job(after.Id))
	return jobResult(after)
}

// closeAttempt ends an attempt that was cancelled because its job ended.
func (t *tx) closeAttempt(c *command.CloseAttempt) *command.Result {
	j, a, refusal := t.findAttempt(c.Job, c.Epoch, c.Site)
	if refusal != nil {
		return refusal
	}
	if !a.isOpen() {
		if a.Cancelling {
			return jobResult(j) // repeated
		}
		return refuseEnded(j, c.Epoch)
	}
	if !a.Cancelling {
		return refuseJob(j, command.Result_ILLEGAL_PHASE, "attempt %d is not being cancelled", c.Epoch)
	}
	if refusal := checkFacts(j, c.Facts); refusal != nil {
		return refusal
	}
	if c.Incomplete != nil {
		if refusal := t.checkManifest(j, a, c.Incomplete); refusal != nil {
			return refusal
		}
	}

	before, after := j, proto.CloneOf(j)
	t.storeReport(after, a, c.Facts, c.Fragment)
	t.publishIncomplete(after, a, c.Incomplete)
	t.endAttempt(after, a, AttemptCancelled)
	t.queuePurge(after, a)
	t.saveJob(before, after)
	return jobResult(after)
}

// endAttempt ends the current attempt of a job. The caller saves the job.
func (t *tx) endAttempt(j *Job, a *Attempt, state string) {
	a.State, a.ClosedUs = state, t.now
	t.countCoreTime(j, a)
	t.countPartLogs(j, a)
	t.countUse(j, a)
	t.put(keyAttempt(a.Job, a.Epoch), a)
	if !a.MayResume { // a silent site has not reported yet what the attempt used and wrote
		t.indexAttemptEnd(j, a)
	}
	t.noteAtSite(j, a)
	j.AttemptOpen = false
	if isFinal(j) {
		t.settleCheckpoint(j)
	}
	t.events = append(t.events, Event{Kind: AttemptEvent, Definition: j.Definition, Owner: j.Owner, Attempt: a})
}

// queuePurge requests the removal of the staged manifest of an attempt without results.
func (t *tx) queuePurge(j *Job, a *Attempt) {
	if a.Parts > 0 || isArchived(j) || j.Deleted {
		t.putIndex(keyPurge(j.Id))
	}
}
