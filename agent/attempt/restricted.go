package attempt

import (
	"context"
	"errors"

	"consort/agent/attempt/job"
	"consort/shared/definition"
	"consort/shared/wake"
)

// A job's sandbox is fixed when the job is prepared. If the policy restricts a data folder afterwards, a waiting job is
// given back, so that it is prepared again, and a running job is stopped.

var errAccessChanged = errors.New("the site has changed which codes get its data directories")

// hasOldAccess reports whether the job was prepared to see data that the policy now closes to it.
func (a *Attempt) hasOldAccess() bool {
	r := a.record()
	return r.mayRun() && r.End == nil && !a.rt.AccessHolds(r.Access)
}

// CheckAccess takes the job out of the batch system if it could see data that the policy now closes to it.
func (a *Attempt) CheckAccess() {
	if !a.hasOldAccess() {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.isRecallable() && isBeforeStart(a.stage()) {
		a.returnReason = errAccessChanged.Error()
		a.beginRecall()
	} else if a.record().EndedByAgent == nil {
		wake.Up(a.wake) // see stopForAccess
	}
}

// accessFailure ends a job that cannot be given back. Like a preempted job, it is not at fault, and neither is its node.
func (a *Attempt) accessFailure() *job.Failure {
	return job.Failf(definition.ClassPreempted, "site %s stopped the job, because %v", a.rt.Site, errAccessChanged)
}

// leaveForAccess takes the place of the submit of a job with an old access.
func (a *Attempt) leaveForAccess(ctx context.Context) error {
	if a.record().Recall == recallRefused {
		return a.accessFailure()
	}
	return a.giveBack(ctx, errAccessChanged)
}

// stopForAccess cancels a submitted job with an old access that cannot be given back any more.
func (a *Attempt) stopForAccess() error {
	a.mu.Lock()
	mayReturn := a.isRecallable()
	a.mu.Unlock()
	if mayReturn || a.stoppedForAccess || a.isRecalling() || !a.hasOldAccess() {
		return nil
	}

	if a.record().EndedByAgent == nil {
		a.job.Logger.Warn("cancelling the job, because its sandbox shows data that the policy now restricts")
		if err := a.save(a.stage(), a.rt.Journal.Put, func(r *record) { r.EndedByAgent = a.accessFailure() }); err != nil {
			return err
		}
	}
	a.batchJob().Cancel()
	a.stoppedForAccess = true
	return nil
}
