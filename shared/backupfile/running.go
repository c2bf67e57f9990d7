package backupfile

import (
	"context"
	"time"

	"consort/shared/retry"
)

// ReportRunning calls report every ten minutes, until stop is called. A cluster keeps the files of deleted jobs for an
// hour, and longer only for a backup that reports. So a few reports may fail.
func ReportRunning(ctx context.Context, report func(context.Context) error) (stop func()) {
	ctx, stop = context.WithCancel(ctx)
	go func() {
		for retry.Sleep(ctx, 10*time.Minute) == nil {
			_ = report(ctx) // older clusters refuse it
		}
	}()
	return stop
}
