package attempt

import (
	"context"
	"errors"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/steps"
	"consort/agent/batch"
	"consort/agent/journal"
	"consort/shared/definition"
	"consort/shared/retry"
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
	if prepared.Plan, err = a.steps.Launch().AwaitTurn(ctx, prepared.Plan); err != nil {
		return err
	}
	if err := a.awaitSlot(ctx, &prepared.Plan); err != nil {
		return err
	}
	if err := a.awaitScratch(ctx); err != nil {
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

	a.job.Logger.Warn("the disk is full; trying again", "error", err)
	a.rt.ClearCacheAfter(err)
	if err := wake.Await(ctx, a.confirmed); err != nil {
		return prepared, err
	}
	defer a.reportReason(ctx, "the site's disk or quota is full")()
	err = a.steps.Inputs.RetryWhileFull(ctx, err, prepare)
	return prepared, err
}

// scratchCheckGap is the time between two looks at the disk, while a job waits for its scratch space.
const scratchCheckGap = 250 * time.Millisecond

// awaitScratch waits while ended jobs occupy the scratch space that the job has asked for. They pass on their slots at
// once, but keep their files until the coordinators have their results.
func (a *Attempt) awaitScratch(ctx context.Context) error {
	if !a.lacksScratch() {
		return nil
	}

	a.slow = slowState{} // an earlier wait may have reported another reason
	defer a.reportIfSlow(ctx, "staging", "waits for disk space, until the results of other jobs are uploaded")()
	for a.lacksScratch() {
		if retry.Sleep(ctx, scratchCheckGap) != nil {
			return context.Cause(ctx)
		}
	}
	return nil
}

// lacksScratch reports whether the disk is too full for the job, and will get room when ended jobs are removed.
func (a *Attempt) lacksScratch() bool {
	if a.scratch() == 0 || a.hasDefaultScratch() {
		return false
	}
	all := a.rt.DiskNeed()
	if all.Ended == 0 {
		return false
	}

	// At a large site, the other jobs often ask for more than the disk has. They count only as far as waiting can help.
	others := max(0, all.InSlots-a.scratch())
	need := a.scratch() + min(others, all.Ended)
	a.rt.MakeRoomIn(a.rt.WorkFolder, need)
	return a.rt.Cache.LacksRoom(a.rt.WorkFolder, need)
}

// scratch returns the scratch space that the job has asked for, on all its nodes.
func (a *Attempt) scratch() int64 {
	asked := a.job.Lease.Resources
	return asked.ScratchBytes * int64(max(1, asked.Nodes))
}

func (a *Attempt) hasDefaultScratch() bool {
	return a.job.Lease.Resources.ScratchBytes == definition.DefaultSize
}

// SumDiskNeed returns what some attempts need together. The default scratch space counts only once: most codes that do not
// name their need use almost none, and a site with many slots could otherwise cache nothing.
func SumDiskNeed(attempts []*Attempt) (sum job.DiskNeed) {
	var byDefault int64
	for _, a := range attempts {
		r, scratch := a.record(), a.scratch()
		if !r.Facts.Ended.IsZero() {
			sum.Ended += scratch
			continue
		}
		if isReported(r.Stage) {
			continue
		}

		sum.Inputs += a.steps.Inputs.Placing()
		if a.hasDefaultScratch() {
			byDefault = max(byDefault, scratch)
			continue
		}
		sum.Scratch += scratch
		if a.job.Slot.State().IsHeld {
			sum.InSlots += scratch
		}
	}
	sum.Scratch += byDefault
	return sum
}
