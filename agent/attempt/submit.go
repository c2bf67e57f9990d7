package attempt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/launch"
	"consort/agent/batch"
	"consort/agent/journal"
	"consort/agent/slots"
	"consort/shared/definition"
	"consort/shared/failpoint"
)

// submit submits the attempt's job to the batch system, unless an earlier try has. The journal has the intention, so
// that a job is found again whose submit had no answer.
func (a *Attempt) submit(ctx context.Context) error {
	failpoint.Here("agent-after-journal-before-submit")
	if !a.isSubmitted {
		found, err := a.findOrPrepareAgain(ctx)
		if err == nil && !found {
			err = a.submitNew(ctx)
		}
		if err != nil {
			return err
		}
		a.isSubmitted = true
		failpoint.Here("agent-after-submit-before-record")
		a.amend(func(r *record) { r.setBatchID(a.batchJob().Ref().ID) })
		a.rt.Audit.Submitted(a.auditEvent())
		if warning := a.batchJob().Warning(); warning != "" {
			a.job.Notes.Add("sbatch: %s", warning)
		}
	}

	if err := a.noteArrayID(); err != nil {
		return err
	}

	submitted := cmp.Or(a.batchJob().Accepted().UTC(), now())
	// If a power cut destroys this entry, the job is found by its name.
	err := a.save(journal.Submitted, a.rt.Journal.PutUnsynced, func(r *record) { r.Facts.Submitted = submitted })
	if a.rt.IsLocal { // the first copy has the id already
		return err
	}

	// The copy now has the batch system's id, which is needed to query the accounting.
	return errors.Join(err, a.copyEntry())
}

// submitNew submits a new job. While the batch system takes none, the user sees why.
func (a *Attempt) submitNew(ctx context.Context) error {
	if err := a.copyEntry(); job.IsDiskFull(err) {
		return err // the step is repeated
	} else if err != nil {
		return job.PreparationFailure(err)
	}
	if err := a.steps.Workspace().Claim(ctx, a.record().Prepared); err != nil {
		return err
	}

	reports := a.startReports(ctx)
	defer reports.stop()
	inContact, stop := a.whileInContact(ctx)
	defer stop()
	err := a.submitInTurn(inContact, func(reason string) {
		stage, facts := "staging", a.facts()
		facts.Reason = reason
		if accepted := a.batchJob().Accepted(); !accepted.IsZero() {
			stage, facts.Submitted, facts.Reason = "submitted", accepted.UTC(), a.rt.Site+": "+reason
		}
		reports.report(stage, facts)
	})
	if errors.Is(err, errNoContact) {
		a.unanswered = true // a runner may have taken it
		return a.cancelWithoutContact()
	}
	if errors.Is(err, errAccessChanged) {
		return a.leaveForAccess(ctx)
	}
	if errors.Is(err, batch.ErrNoArray) || errors.Is(err, batch.ErrCannotWait) {
		return a.giveBack(ctx, err)
	}
	if failed, ok := errors.AsType[*batch.DependencyError](err); ok {
		return job.Failf(definition.ClassUser, "%v", failed)
	}
	if a.rt.Submitted != nil && a.record().HasSiteOptions() {
		asked := a.job.Lease
		asked.RunLimitSeconds = int64(a.onDisk().RunLimit().Seconds())
		a.rt.Submitted(&asked, a.record().Placement, err)
	}
	if errors.Is(err, batch.ErrRejected) { // the code has not started, and another site may take it
		a.job.Logger.Warn(`the batch system has refused a job; "consort-agent doctor" checks the batch settings of `+
			"each rule in the policy", "error", err)
		return job.Refusedf(a.record().ClassOfSite(), "site %s: %v", a.rt.Site, err)
	}
	if errors.Is(err, batch.ErrDeleted) {
		return job.Failf(definition.ClassSiteTransient, "%v", err)
	}
	if err != nil {
		a.unanswered = true // the batch system may have the job: look for it before the next try
		return fmt.Errorf("submit: %w", err)
	}
	return nil
}

// submitAgain returns to the stage Submitting, because the batch system has forgotten the job. The files stay as they
// are. So the wrapper starts the code only once, even if the first batch job appears again.
func (a *Attempt) submitAgain() error {
	if err := a.save(journal.Submitting, a.rt.Journal.Put, nil); err != nil {
		return err
	}
	a.job.Logger.Warn("the batch system has forgotten the job; submitting it again", "batch", a.batchJob().Ref().ID)
	a.renewBatchJob()
	a.amend(func(r *record) { r.setBatchID("") })
	a.isSubmitted, a.submittedAgain = false, true
	return nil
}

// findOrPrepareAgain looks for a job that an earlier try may have submitted. If there is none and the agent was
// restarted, it prepares the files again, because a power cut may have emptied them. Otherwise the files stay as they
// are, because the job of a submit without an answer can still arrive and start.
func (a *Attempt) findOrPrepareAgain(ctx context.Context) (found bool, err error) {
	if !a.recovered && !a.unanswered {
		return false, nil
	}
	if a.recovered && batch.IsHeld(a.job.Dir.Meta()) { // a preparation was interrupted, and no job could use its files
		if _, err := a.prepareAgain(ctx); err != nil {
			return false, err
		}
		a.recovered, a.unanswered = false, true
	}
	if found, err = a.findJob(ctx); err != nil || found {
		return found, err
	}

	if a.recovered {
		isStarted, err := a.prepareAgain(ctx)
		if err != nil {
			return false, err
		}
		if isStarted {
			return a.findJob(ctx)
		}
		a.job.Slot.Requeue() // the journal does not say whether it had one
	}
	a.renewBatchJob() // the policy may have changed, and with it what to request
	a.recovered, a.unanswered = false, false
	return false, nil
}

// prepareAgain replaces the files of the job. A submit of the earlier process can still arrive, so its job must not
// start meanwhile. If it has started already, the files stay, and isStarted is true.
func (a *Attempt) prepareAgain(ctx context.Context) (isStarted bool, err error) {
	if err = a.job.Dir.CreateMissing(); err == nil {
		isStarted, err = batch.HoldStart(a.job.Dir.Meta())
	}
	switch {
	case isStarted, job.IsDiskFull(err): // after an error, the step is repeated
		return isStarted, err
	case err != nil:
		return false, job.PreparationFailure(err)
	}

	defer a.rt.Batch.Expect(a.batchSpec())() // equal jobs wait for this one
	prepared, err := a.prepareOnDisk(ctx)
	if err != nil {
		return false, err
	}
	if err := a.savePrepared(prepared); err != nil {
		return false, err
	}
	return false, batch.ReleaseStart(a.job.Dir.Meta())
}

// findJob looks for the job in the batch system. That takes long if the batch system does not answer, so the user sees
// why the job waits.
func (a *Attempt) findJob(ctx context.Context) (bool, error) {
	defer a.reportReason(ctx, "the site is checking whether its batch system has the job")()
	return a.batchJob().Find(ctx)
}

// maxSlotWait is how long the site keeps a job ready that gets no slot. The running jobs were longer than expected, so
// the coordinators should decide again whose turn it is.
const maxSlotWait = 2 * time.Minute

// awaitingSlot is the reason for a job that waits for a slot.
const awaitingSlot = "has prepared the job, and will start it as soon as another job has ended"

// slotPhase returns what the table of slots must know of a record.
func slotPhase(r *record) slots.Phase {
	if isReported(r.Stage) {
		return slots.Done
	}
	if !r.Facts.Ended.IsZero() {
		return slots.Ended
	}

	switch r.Stage {
	case journal.Leased:
		return slots.Leased
	case journal.Submitting:
		return slots.Submitting
	case journal.Running:
		return slots.Running
	case journal.Ended, journal.Uploading, journal.Sealed, journal.Committing, journal.Failed:
		return slots.Ended
	}
	return slots.Submitted
}

// awaitSlot waits for a slot or a predecessor, and tells the user why the job waits. The lease must be confirmed.
func (a *Attempt) awaitSlot(ctx context.Context, p *launch.Plan) error {
	if a.job.Slot.State().IsHeld {
		return nil
	}

	a.slow = slowState{} // the preparation may have reported another reason
	defer a.reportIfSlow(ctx, "staging", awaitingSlot)()
	defer a.limitSlotWait(p)()
	return a.job.Slot.Await(ctx)
}

// limitSlotWait gives the job back if it has no slot after maxSlotWait, unless stop is called first.
func (a *Attempt) limitSlotWait(p *launch.Plan) (stop func() bool) {
	timer := time.AfterFunc(maxSlotWait, func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		keepsItsPlace := p.KeepsOrder() // a later job of its chain would overtake it
		if a.job.Slot.State().IsAwaited && a.isRecallable() && !keepsItsPlace {
			a.returnReason = "the job was ready to start, but the jobs ahead of it ran longer than expected"
			a.beginRecall()
		}
	})
	return timer.Stop
}

// submitInTurn submits the job within the site's limits. It calls waiting as batch.Job.Submit does.
func (a *Attempt) submitInTurn(ctx context.Context, waiting func(reason string)) error {
	if err := a.awaitSlot(ctx, &a.record().Plan); err != nil {
		return err
	}

	if a.hasOldAccess() { // the preparation can take hours
		return errAccessChanged
	}

	if s := a.job.Slot.State(); s.Predecessor != nil {
		a.batchJob().SetPredecessor(*s.Predecessor, s.Granted)
		defer a.limitSlotWait(&a.record().Plan)()
	}
	return a.batchJob().Submit(ctx, waiting)
}

// leaveOrderAfterSubmit lets later jobs pass an attempt that will not be submitted any more.
func (a *Attempt) leaveOrderAfterSubmit() {
	a.updateIntent(true)
	if stage := a.stage(); stage != journal.Leased && stage != journal.Submitting {
		a.turn.Leave()
	}
}
