package attempt

import (
	"context"
	"errors"

	"consort/agent/attempt/job"
	"consort/agent/attempt/launch"
	"consort/agent/attempt/steps"
	"consort/agent/batch"
	"consort/agent/journal"
	"consort/shared/wake"
)

// prepareAndConfirm prepares the attempt while the coordinators confirm its lease.
func (a *Attempt) prepareAndConfirm(ctx context.Context) error {
	prepared, err := a.prepareOnDisk(ctx)
	var failure *job.Failure
	if err != nil && !errors.As(err, &failure) {
		return err
	}

	if err := wake.Await(ctx, a.confirmed); err != nil {
		return err
	}

	if err != nil {
		a.auditLease(err)
		return err
	}
	if err := a.rt.Stays.Discard(a.Ref()); err != nil {
		return err
	}
	if prepared.Plan, err = a.awaitTurn(ctx, prepared.Plan); err != nil {
		return err
	}
	if err := a.awaitSlot(ctx, &prepared.Plan); err != nil {
		return err
	}
	if err := a.savePrepared(prepared); err != nil {
		return err
	}
	a.auditLease(nil)
	return nil
}

// savePrepared moves a prepared attempt to the stage Submitting.
func (a *Attempt) savePrepared(p steps.Prepared) error {
	return a.save(journal.Submitting, a.rt.Journal.Put, func(r *record) {
		r.Prepared, r.Plan, r.MayRun = p.Workspace, p.Plan, true
		r.Facts.Staged, r.Facts.Files, r.Facts.SiteFiles = p.Facts.Staged, p.Facts.Files, p.Facts.SiteFiles
		r.Facts.Transfers, r.Facts.Configs = p.Facts.Transfers, p.Facts.Configs
		r.Facts.Software, r.Facts.Image = p.Facts.Software, p.Facts.Image
	})
}

// WaitsForDisk reports whether the attempt has found a disk too full for any job. That can be a quota or a limit on the
// number of files, which the free space of the disk does not show.
func (a *Attempt) WaitsForDisk() bool { return a.steps.Inputs.WaitsForDisk() }

// prepareOnDisk prepares the job's files. While the disk is full, it repeats that, and the user sees why.
func (a *Attempt) prepareOnDisk(ctx context.Context) (prepared steps.Prepared, err error) {
	prepare := func() (err error) {
		prepared, err = a.steps.Prepare(ctx, func(where batch.Placement, isBound bool) {
			a.changeQueue(func(q *queueFacts) { q.placement, q.isBound = where, isBound })
		})
		return err
	}
	stopReport := a.reportIfSlow(ctx, "staging", doingStaging)
	err = prepare()
	stopReport()
	if !job.IsDiskFull(err) {
		return prepared, err
	}

	a.job.Logger.Warn("the disk has too little room for a job; trying again", "error", err)
	if err := wake.Await(ctx, a.confirmed); err != nil {
		return prepared, err
	}
	reason := a.reasonAfter(err)
	stopReport = a.reportReason(ctx, reason)
	defer func() { stopReport() }()
	err = a.steps.Inputs.RetryWhileFull(ctx, err, func() error {
		err := prepare()
		if job.IsDiskFull(err) && a.reasonAfter(err) != reason {
			stopReport()
			reason = a.reasonAfter(err)
			stopReport = a.reportReason(ctx, reason)
		}
		return err
	})
	return prepared, err
}

// reasonAfter returns the reason of a job whose preparation is repeated for lack of room. A wait for a reservation
// reports its sizes itself.
func (a *Attempt) reasonAfter(err error) string {
	if job.IsShortage(err) {
		return a.rt.Site + ": " + doingStaging
	}
	return "the site's disk or quota is full"
}

// awaitTurn is Launch.AwaitTurn. The job lends its scratch space meanwhile, because the earlier jobs may need that room.
func (a *Attempt) awaitTurn(ctx context.Context, p launch.Plan) (launch.Plan, error) {
	if p.KeepsOrder() {
		a.job.Room.Pause()
	}
	p, err := a.steps.Launch().AwaitTurn(ctx, p)
	if err != nil {
		return p, err
	}
	return p, a.job.Room.Grow(0) // after an error, the step is repeated
}
