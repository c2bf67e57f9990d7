package agent

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"consort/agent/attempt"
	"consort/agent/batch"
	"consort/agent/batch/outlook"
	"consort/shared/queuestatus"
	"consort/shared/siteapi"
)

const (
	// queueCheckInterval is the time between two updates of the reports about the batch queues.
	queueCheckInterval = 250 * time.Millisecond
	// queueNewsGap is how long a poll is kept although these reports have changed.
	queueNewsGap = time.Second
)

// batchQueues is what the agent has observed in the batch queues that its policy uses.
type batchQueues struct {
	mu         sync.Mutex
	placements []batch.Placement         // in the order of PollRequest.Queues
	outlooks   map[string]*outlook.Queue // by Placement.Key
	removed    []*attempt.Attempt        // since the last update, which may have missed their start or end

	sent   []outlook.Report // in the last poll
	sentAt time.Time
	inUse  []siteapi.BatchQueue // those of them to which the policy sends jobs
}

// removeAttempt removes an attempt that has ended. The next update of the reports sees it once more.
func (a *Agent) removeAttempt(at *attempt.Attempt) {
	a.queues.mu.Lock()
	defer a.queues.mu.Unlock()
	a.queues.removed = append(a.queues.removed, at)

	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.attempts, at.Ref())
	a.updateRest()
}

// indexOf returns the index of a placement, or -1. The caller holds mu.
func (q *batchQueues) indexOf(key string) int {
	return slices.IndexFunc(q.placements, func(p batch.Placement) bool { return p.Key() == key })
}

// addQueues adds the reports about the batch queues to a poll. placements are those of its rules.
func (a *Agent) addQueues(r *siteapi.PollRequest, placements []batch.Placement) {
	q := &a.queues
	q.mu.Lock()
	defer q.mu.Unlock()

	q.placements = []batch.Placement{{}}
	for i, p := range placements {
		if q.indexOf(p.Key()) < 0 {
			q.placements = append(q.placements, p)
		}
		r.Accepts[i].Queue = q.indexOf(p.Key())
	}
	q.placements = q.placements[:min(len(q.placements), siteapi.MaxBatchQueues)]

	q.sent = a.observeQueues()
	q.sentAt = time.Now()
	isNext := map[siteapi.AttemptRef]bool{}
	for _, report := range q.sent {
		r.Queues = append(r.Queues, report.BatchQueue)
		maps.Copy(isNext, report.Next)
	}
	r.LimitQueues()
	q.inUse = queuestatus.InUse(r)

	for i := range r.Attempts {
		info := &r.Attempts[i]
		if next, isWaiting := isNext[siteapi.AttemptRef{Job: info.Job, Epoch: info.Epoch}]; isWaiting {
			info.IsNext = next
			info.WaitSeconds = max(1, info.WaitSeconds) // its wait may have begun a moment ago
		}
	}
}

// observeQueues returns a report for each placement. A job with batch options of its own belongs to none of them. The
// caller holds queues.mu.
func (a *Agent) observeQueues() []outlook.Report {
	q := &a.queues
	jobs := map[string][]outlook.Job{}
	for _, at := range append(a.allAttempts(), q.removed...) {
		if job, where, ok := at.InQueue(); ok {
			key := where.Key()
			jobs[key] = append(jobs[key], job)
		}
	}
	q.removed = nil

	if q.outlooks == nil {
		q.outlooks = map[string]*outlook.Queue{}
	}
	var reports []outlook.Report
	for _, where := range q.placements {
		key := where.Key()
		if q.outlooks[key] == nil {
			q.outlooks[key] = &outlook.Queue{Patience: batchSystems[a.cfg.Batch.System].patience}
		}

		nodes := a.batch.Idle(where)
		report := q.outlooks[key].Report(time.Now(), nodes, jobs[key])
		if report.NeedsNodes {
			a.batch.RefreshIdle()
		}

		part := a.batch.Capacity().Partition(where.Partition)
		report.Partition = part.Name
		report.Cores = part.Cores
		report.IsResting = report.IsIdleUnknown && a.rest.IsResting()
		reports = append(reports, report)
	}
	return reports
}

// describe returns the reports of the last poll, for "consort-agent status".
func (q *batchQueues) describe() []queuestatus.Status {
	q.mu.Lock()
	defer q.mu.Unlock()
	return queuestatus.All(q.inUse, time.Since(q.sentAt))
}

// watchQueues ends the held poll when its reports about the batch queues are out of date.
func (a *Agent) watchQueues(ctx context.Context) {
	for a.rest.Sleep(ctx, queueCheckInterval, longRestingGap) == nil {
		a.mu.Lock()
		held := a.heldPoll
		a.mu.Unlock()

		if a.hasQueueNews() && held != nil {
			held.endTimer.Reset(0)
		}
	}
}

func (a *Agent) hasQueueNews() bool {
	q := &a.queues
	q.mu.Lock()
	defer q.mu.Unlock()

	reports := a.observeQueues()
	if time.Since(q.sentAt) < queueNewsGap {
		return false
	}
	for i := range reports {
		if reports[i].IsNews(&q.sent[i]) {
			return true
		}
	}
	return false
}
