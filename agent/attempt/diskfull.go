package attempt

import (
	"context"

	"consort/agent/attempt/job"
)

// WaitsForDisk reports whether the attempt has found a disk too full for any job. That can be a quota or a limit on the
// number of files, which the free space of the disk does not show.
func (a *Attempt) WaitsForDisk() bool {
	return a.inputs.WaitsForDisk()
}

// prepareOnDisk calls prepare. While the disk is full, it repeats that, and the user sees why.
func (a *Attempt) prepareOnDisk(ctx context.Context) (func(*entryData), error) {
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
		return nil, context.Cause(ctx)
	}
	reports := a.startReports(ctx)
	defer reports.stop()
	facts := a.facts()
	facts.Reason = "the site's disk or quota is full"
	reports.report("staging", facts)

	err = a.inputs.RetryWhileFull(ctx, err, func() (err error) {
		prepared, err = a.prepare(ctx)
		return err
	})
	return prepared, err
}
