package attempt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"consort/agent/batch"
	"consort/agent/journal"
	"consort/shared/failpoint"
	"consort/shared/siteapi"
	"consort/shared/wake"
)

// A recall asks the site to give an attempt back, unless its code has started. The agent and the wrapper race to create
// the file started, and only one of them can win; see batch.HoldStart. The attempt keeps its stage during a recall, so
// it simply continues if the wrapper has won.

// errRecalled interrupts a step for a recall.
var errRecalled = errors.New("the coordinators have asked the site to give the attempt back")

// recallState is how far a recall has got. The journal stores it.
type recallState string

const (
	recallNone    recallState = ""
	recallBegun   recallState = "begun"   // the start may be blocked already
	recallBlocked recallState = "blocked" // the code has not started, and the lease will be returned
	recallRefused recallState = "refused" // the code may have started, so the attempt stays
)

// Recall makes the attempt return its lease, unless its code may have started.
func (a *Attempt) Recall() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.isRecallable() {
		a.beginRecall()
	}
}

// Move is Recall for a job that another site can start. It reports whether a recall has begun. A job that uses this
// site's own paths, modules or batch options stays, and so does a job that a person holds.
func (a *Attempt) Move() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.isRecallable() || a.queue.isBound || !a.expectsStart() {
		return false
	}
	if a.queue.isRecovered && a.followed != nil && a.followed.AwaitsFirstQuery() { // a hold is not known yet; the leader asks again
		return false
	}

	a.moveReason = a.describeWait() + ", and another site can start it"
	a.beginRecall()
	return true
}

// describeWait says how long the job has waited, and for what. The caller holds mu.
func (a *Attempt) describeWait() string {
	since := a.waitsSince()
	if since.IsZero() {
		return "the job has not started"
	}

	wait := time.Since(since)
	waited := fmt.Sprintf("the job waited %.0f s", wait.Seconds())
	if wait >= 2*time.Minute {
		waited = fmt.Sprintf("the job waited %.0f min", wait.Minutes())
	}

	slot := a.job.Slot.State()
	if !a.job.Room.WaitsSince().IsZero() {
		return waited + " for disk space"
	}
	if a.queue.readySince(slot).IsZero() {
		return waited + " for the installation of its packages"
	}
	if a.followed == nil || slot.IsAwaited {
		return waited + " for a free slot"
	}
	if reason := a.followed.WaitReason(); reason != "" {
		return waited + " in the batch queue (" + reason + ")"
	}
	return waited + " in the batch queue"
}

// beginRecall interrupts the attempt's work. The caller holds mu.
func (a *Attempt) beginRecall() {
	a.isRecalled = true
	if isBeforeStart(a.stage()) {
		a.endStep(errRecalled)
	}
	wake.Up(a.wake)
}

// isBeforeStart reports whether an attempt in this stage is on its way to the start of its code.
func isBeforeStart(stage journal.Stage) bool {
	return stage == journal.Leased || stage == journal.Submitting || stage == journal.Submitted
}

// isRecallable reports whether a recall would be new, and could succeed. The caller holds mu.
func (a *Attempt) isRecallable() bool {
	if a.isRecalled || a.record().Recall != recallNone {
		return false
	}
	if a.job.Lease.ForSlurm != nil && a.stage() != journal.Leased { // what Slurm may have accepted stays there
		return false
	}
	return isBeforeStart(a.stage()) || a.stage() == journal.Adopting
}

// isRecalling reports whether the next step belongs to a recall, in place of the work of the attempt's stage.
func (a *Attempt) isRecalling() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !isBeforeStart(a.stage()) || a.record().Recall == recallRefused {
		return false
	}
	return a.isRecalled || a.record().Recall != recallNone
}

// continueRecall does the next step of a recall.
func (a *Attempt) continueRecall(ctx context.Context) error {
	state := a.record().Recall
	if state == recallNone {
		return a.saveRecall(recallBegun)
	}
	if state == recallBegun || a.recovered {
		if stays, err := a.staysInSlurm(ctx); stays || err != nil {
			return err
		}
	}

	if state == recallBegun {
		failpoint.Here("agent-recall-before-block")
		if !a.blockStart() {
			return a.saveRecall(recallRefused)
		}
		failpoint.Here("agent-recall-after-block")
		return a.saveRecall(recallBlocked)
	}
	return a.cancelAndReturn(ctx)
}

// staysInSlurm ends the recall of a job script that a person holds or has cancelled, or for which another job waits.
func (a *Attempt) staysInSlurm(ctx context.Context) (bool, error) {
	r := a.record()
	if r.Slurm == nil || r.BatchID == "" || r.End != nil {
		return false, nil
	}
	now, err := a.batchJob().AskStanding(ctx)
	if err != nil {
		return false, err
	}

	wasVain := r.ReturnReason == siteapi.NeverSatisfied
	next := recallRefused
	switch {
	case now.IsGone && r.Recall == recallBlocked && !wasVain: // the agent has cancelled it before its restart
		return false, nil
	case now.IsGone: // a person may have cancelled it, so it must not run again
	case now.IsVain, !wasVain && !now.IsHeld && !now.IsAwaited:
		return false, nil
	case wasVain: // it is cancelled when that has become harmless again
		next = recallNone
	}

	if err := batch.ReleaseStart(a.job.Dir.Meta()); err != nil {
		return false, err
	}
	a.mu.Lock()
	a.isRecalled = false
	a.mu.Unlock()
	return true, a.saveRecall(next)
}

func (a *Attempt) saveRecall(state recallState) error {
	return a.save(a.stage(), a.rt.Journal.Put, func(r *record) {
		r.Recall = state
		r.MoveReason = cmp.Or(r.MoveReason, a.moveReason)
		r.ReturnReason = cmp.Or(r.ReturnReason, a.returnReason)
	})
}

// blockStart reports whether it is certain that the code has not started, and never will.
func (a *Attempt) blockStart() bool {
	if !a.record().mayRun() {
		return true
	}

	isBlocked, err := batch.BlockStart(a.job.Dir.Meta())
	if err != nil {
		a.job.Logger.Warn("the coordinators asked for a waiting job back, but the agent cannot prevent its start, so "+
			"the job stays at this site", "error", err)
	}
	return isBlocked
}

// withdrawJob cancels the batch job and waits until it is gone. If that takes long, the user sees why.
func (a *Attempt) withdrawJob(ctx context.Context) error {
	if a.record().mayRun() {
		a.batchJob().Withdraw()
	}
	if a.stage() == journal.Submitted {
		defer a.reportIfSlow(ctx, "submitted", "waits for the batch system to cancel the job, so that it can go "+
			"back to the coordinators")()
	}
	return a.stopJob(ctx)
}

// cancelAndReturn returns the lease when the batch job is gone, so that a job is never in two batch queues.
func (a *Attempt) cancelAndReturn(ctx context.Context) error {
	if err := a.withdrawJob(ctx); err != nil {
		return err
	}

	if err := wake.Await(ctx, a.confirmed); err != nil {
		return err
	}

	if err := a.steps.Workspace().Unclaim(a.record().Prepared); err != nil {
		return err
	}
	failpoint.Here("agent-recall-before-return")
	a.mu.Lock()
	reason := cmp.Or(a.record().ReturnReason, "the coordinators asked the site to give the job back before its code started")
	request := siteapi.ReturnRequest{Reason: reason, ArrayRefused: a.isArrayRefused}
	a.mu.Unlock()
	if a.record().MoveReason != "" {
		request = siteapi.ReturnRequest{Reason: a.record().MoveReason, Moved: true}
	}
	request.WasHeld = a.job.Lease.WasHeld
	_, err := a.rt.Client.Return(ctx, a.Ref(), request)
	failpoint.Here("agent-recall-after-return") // also if a poll has brought the result first, and has ended ctx
	if err != nil {
		return err
	}

	a.job.Logger.Info("gave a waiting job back to the coordinators, as they had asked")
	return a.saveCancelling(true)
}
