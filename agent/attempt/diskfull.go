package attempt

import (
	"context"

	"consort/agent/attempt/job"
	"consort/agent/attempt/steps"
)

// WaitsForDisk reports whether the attempt has found a disk too full for any job. That can be a quota or a limit on the
// number of files, which the free space of the disk does not show.
func (a *Attempt) WaitsForDisk() bool {
	return a.steps.Inputs.WaitsForDisk()
}

// prepareOnDisk calls prepare. While the disk is full, it repeats that, and the user sees why.
func (a *Attempt) prepareOnDisk(ctx context.Context) (steps.Prepared, error) {
	stopReport := a.reportIfSlow(ctx, "staging", doingStaging)
	prepared, err := a.prepare(ctx)
	stopReport()
	if !job.IsDiskFull(err) {
		return prepared, err
	}

	a.Logger.Warn("the disk is full; trying again", "error", err)
	a.ClearCacheAfter(err)
	select {
	case <-a.confirmed:
	case <-ctx.Done():
		return prepared, context.Cause(ctx)
	}
	reports := a.startReports(ctx)
	defer reports.stop()
	facts := a.facts()
	facts.Reason = "the site's disk or quota is full"
	reports.report("staging", facts)

	err = a.steps.Inputs.RetryWhileFull(ctx, err, func() (err error) {
		prepared, err = a.prepare(ctx)
		return err
	})
	return prepared, err
}
