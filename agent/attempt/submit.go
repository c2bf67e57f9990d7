package attempt

import (
	"context"
	"errors"
	"fmt"

	"consort/agent/attempt/job"
	"consort/agent/attempt/workspace"
	"consort/agent/batch"
	"consort/agent/journal"
	"consort/shared/definition"
	"consort/shared/failpoint"
)

// submit submits the attempt's job to the batch system, unless an earlier try has. The journal has the intention, so
// that a job is found again whose submit had no answer.
func (a *Attempt) submit(ctx context.Context) error {
	failpoint.Here("agent-after-journal-before-submit")
	if !a.isSubmitted {
		if err := a.findOrSubmit(ctx); err != nil {
			return err
		}
		a.isSubmitted = true
		failpoint.Here("agent-after-submit-before-record")
		a.setBatchID(a.batchJob().Ref().ID)
		a.rt.Audit.Submitted(a.auditEvent())
		if warning := a.batchJob().Warning(); warning != "" {
			a.Notes.Add("sbatch: %s", warning)
		}
	}

	id, accepted := a.batchJob().Ref().ID, a.batchJob().Accepted()
	// If a power cut destroys this entry, the job is found by its name.
	err := a.save(journal.Submitted, a.rt.Journal.PutUnsynced, func(d *entryData) {
		d.Facts.BatchID = id
		d.Facts.Submitted = firstTime(accepted.UTC(), now())
	})
	if a.rt.IsLocal { // the first copy has the id already
		return err
	}

	// The copy now has the batch system's id, which is needed to query the accounting.
	return errors.Join(err, a.copyEntry())
}

func (a *Attempt) findOrSubmit(ctx context.Context) error {
	if found, err := a.findOrPrepareAgain(ctx); err != nil || found {
		return err
	}
	return a.submitNew(ctx)
}

// expectSubmit lets equal jobs wait for this one until done is called.
func (a *Attempt) expectSubmit() (done func()) {
	a.mu.Lock()
	spec := a.batchSpec()
	a.mu.Unlock()
	return a.rt.Batch.Expect(spec)
}

// submitNew submits a new job. While the batch system takes none, the user sees why.
func (a *Attempt) submitNew(ctx context.Context) error {
	if err := a.copyEntry(); job.IsDiskFull(err) {
		return err // the step is repeated
	} else if err != nil {
		return job.PreparationFailure(err)
	}
	if err := a.steps.Workspace().Claim(ctx, a.onDisk().Prepared, neighbours{a.rt.Journal}); err != nil {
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
	if a.rt.Submitted != nil && a.data.HasSiteOptions() {
		asked := a.Lease
		asked.RunLimitSeconds = int64(a.onDisk().RunLimit().Seconds())
		a.rt.Submitted(&asked, a.data.Placement, err)
	}
	if errors.Is(err, batch.ErrRejected) { // the code has not started, and another site may take it
		a.Logger.Warn(`the batch system has refused a job; "consort-agent doctor" checks the batch settings of `+
			"each rule in the policy", "error", err)
		return job.Refusedf(a.data.ClassOfSite(), "site %s: %v", a.rt.Site, err)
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
	a.Logger.Warn("the batch system has forgotten the job; submitting it again", "batch", a.batchJob().Ref().ID)
	a.renewBatchJob()
	a.setBatchID("")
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
	if a.recovered && batch.IsHeld(a.Dir.Meta()) { // a preparation was interrupted, and no job could use its files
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
		a.Slot.Requeue() // the journal does not say whether it had one
	}
	a.renewBatchJob() // the policy may have changed, and with it what to request
	a.recovered, a.unanswered = false, false
	return false, nil
}

// prepareAgain replaces the files of the job. A submit of the earlier process can still arrive, so its job must not
// start meanwhile. If it has started already, the files stay, and isStarted is true.
func (a *Attempt) prepareAgain(ctx context.Context) (isStarted bool, err error) {
	if err = a.Dir.CreateMissing(); err == nil {
		isStarted, err = batch.HoldStart(a.Dir.Meta())
	}
	switch {
	case isStarted, job.IsDiskFull(err): // after an error, the step is repeated
		return isStarted, err
	case err != nil:
		return false, job.PreparationFailure(err)
	}

	defer a.expectSubmit()()
	prepared, err := a.prepareOnDisk(ctx)
	if err != nil {
		return false, err
	}
	if err := a.savePrepared(prepared); err != nil {
		return false, err
	}
	return false, batch.ReleaseStart(a.Dir.Meta())
}

// findJob looks for the job in the batch system. That takes long if the batch system does not answer, so the user sees
// why the job waits.
func (a *Attempt) findJob(ctx context.Context) (bool, error) {
	reports := a.startReports(ctx)
	defer reports.stop()
	facts := a.facts()
	facts.Reason = "the site is checking whether its batch system has the job"
	reports.report("staging", facts)
	return a.batchJob().Find(ctx)
}

// batchSpec describes the job to the batch system. The caller holds mu.
func (a *Attempt) batchSpec() batch.Spec {
	return a.data.Spec(&workspace.OnDisk{Job: a.Job, Prepared: a.data.Prepared})
}
