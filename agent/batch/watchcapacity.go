package batch

import (
	"context"
	"time"

	"consort/shared/failpoint"
)

var (
	capacityGap = failpoint.Shorten(time.Minute)      // between two queries of what the batch system has
	firstGap    = failpoint.Shorten(10 * time.Second) // the same before the first answer
)

// watchCapacity asks the batch system from time to time what it has.
func (t *Tracker) watchCapacity(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		begun := time.Now()
		gap := capacityGap
		if err := t.queryCapacity(ctx); err != nil && len(t.Capacity().Partitions) == 0 {
			gap = firstGap
		}
		timer.Reset(max(gap, costFactor*time.Since(begun)))
	}
}

func (t *Tracker) queryCapacity(ctx context.Context) error {
	capacity, err := t.system.Capacity(ctx)
	t.mu.Lock()
	defer t.mu.Unlock()
	if err != nil {
		if ctx.Err() == nil {
			t.capacityProblem = "the batch system does not answer"
		}
		return err
	}
	t.capacity, t.capacityProblem = capacity, ""
	return nil
}
