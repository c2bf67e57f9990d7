package batch

import (
	"cmp"
	"context"
	"time"

	"consort/shared/failpoint"
	"consort/shared/retry"
)

var (
	capacityGap = failpoint.Shorten(time.Minute)      // between two queries of what the batch system has
	failedGap   = failpoint.Shorten(10 * time.Second) // the same after a failure; until an answer, the site gets no jobs
)

// watchCapacity asks the batch system from time to time what it has.
func (t *Tracker) watchCapacity(ctx context.Context) {
	var pace pacer
	for retry.Sleep(ctx, time.Until(pace.next)) == nil {
		begun := time.Now()
		err := t.QueryCapacity(ctx)
		if pace.gap = capacityGap; err != nil {
			pace.gap = failedGap
		}
		pace.done(begun, err)
	}
}

// LearnCapacity asks the batch system what it has, unless it has answered before. Problem reports a failure.
func (t *Tracker) LearnCapacity(ctx context.Context) {
	if len(t.Capacity().Partitions) == 0 {
		_ = t.QueryCapacity(ctx)
	}
}

// QueryCapacity asks the batch system now what it has, for Capacity and Problem.
func (t *Tracker) QueryCapacity(ctx context.Context) error {
	capacity, err := t.system.Capacity(ctx)
	t.mu.Lock()
	queueProblem := t.queueProblem
	t.mu.Unlock()
	if queueProblem != "" && !t.hasWork() { // nothing else would notice that the queue can be read again
		_, _ = t.listQueue(ctx) // it notes the result
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	if err != nil {
		if ctx.Err() == nil {
			t.capacityProblem = cmp.Or(unreadable(err), "the batch system does not respond")
		}
		return err
	}
	t.capacity, t.capacityProblem = capacity, t.queueProblem
	return nil
}

// listQueue is System.Queue. While its answers cannot be read, the site gets no jobs, and its status says why.
func (t *Tracker) listQueue(ctx context.Context) ([]Status, error) {
	list, err := t.system.Queue(ctx)
	t.mu.Lock()
	defer t.mu.Unlock()
	if problem := unreadable(err); err == nil || problem != "" {
		t.queueProblem, t.capacityProblem = problem, cmp.Or(problem, t.capacityProblem)
	}
	return list, err
}
