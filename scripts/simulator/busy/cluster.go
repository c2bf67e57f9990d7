package busy

import (
	"slices"
	"time"

	"consort/shared/siteapi"
)

const nodeCores = 32

// cluster is a batch system. It starts jobs in the order of their submission, and lets a later job pass if that does
// not delay the first one (backfill). It does not model on which node a job runs.
type cluster struct {
	cores int

	reserved     int           // further cores, which look idle and which no job gets
	delay        time.Duration // before a job of Consort may start
	accountLimit int           // cores that the jobs of Consort may use together; 0: all

	waiting, running []*batchJob
	used, usedByUs   int
	nextRound        time.Time // a submission or an end causes a round at once
}

// batchJob is a job in a cluster.
type batchJob struct {
	work
	ours                     *job // nil: it is somebody else's
	submitted, started, ends time.Time

	// A shadow keeps the place of a job that has moved away. It uses no cores, and shows when the job would have started.
	isShadow bool
}

func (c *cluster) enqueue(b *batchJob) {
	c.waiting = append(c.waiting, b)
	c.nextRound = b.submitted
}

func (c *cluster) count(b *batchJob, sign int) {
	c.used += sign * b.cores
	if b.ours != nil {
		c.usedByUs += sign * b.cores
	}
}

// endJobs removes and returns the jobs whose time is over.
func (c *cluster) endJobs(now time.Time) (ended []*batchJob) {
	c.running = slices.DeleteFunc(c.running, func(b *batchJob) bool {
		if now.Before(b.ends) {
			return false
		}
		c.count(b, -1)
		c.nextRound = now
		ended = append(ended, b)
		return true
	})
	return ended
}

// startJobs is one round of the batch system's scheduler.
func (c *cluster) startJobs(now time.Time) (started []*batchJob) {
	if now.Before(c.nextRound) {
		return nil
	}
	c.nextRound = now.Add(time.Minute)

	var deadline time.Time // at which the first job that does not fit will start
	c.waiting = slices.DeleteFunc(c.waiting, func(b *batchJob) bool {
		if !c.isEligible(b, now) {
			return false
		}
		if c.used+b.cores > c.cores {
			if deadline.IsZero() && !b.isShadow {
				deadline = c.whenFree(b.cores)
			}
			return false
		}
		if !deadline.IsZero() && now.Add(b.limit).After(deadline) {
			return false
		}

		b.started = now
		b.ends = now.Add(b.takes)
		started = append(started, b)
		if !b.isShadow {
			c.count(b, 1)
			c.running = append(c.running, b)
		}
		return true
	})
	return started
}

func (c *cluster) isEligible(b *batchJob, now time.Time) bool {
	if b.ours == nil {
		return true
	}
	isWithinLimit := c.accountLimit == 0 || c.usedByUs+b.cores <= c.accountLimit
	return isWithinLimit && now.Sub(b.submitted) >= c.delay
}

// whenFree returns when some cores are free, if all running jobs use their whole run limit.
func (c *cluster) whenFree(cores int) (at time.Time) {
	end := func(b *batchJob) time.Time { return b.started.Add(b.limit) }
	slices.SortStableFunc(c.running, func(a, b *batchJob) int { return end(a).Compare(end(b)) })

	free := c.cores - c.used
	for _, b := range c.running {
		if free >= cores {
			break
		}
		free += b.cores
		at = end(b)
	}
	return at
}

// idle returns what the batch system shows as idle. That includes the cores that it is collecting for a large job.
func (c *cluster) idle() (nodes []siteapi.NodeKind) {
	cores := c.cores - c.used + c.reserved
	if rest := cores % nodeCores; rest > 0 {
		nodes = append(nodes, siteapi.NodeKind{Count: 1, Cores: rest})
	}
	if whole := cores / nodeCores; whole > 0 {
		nodes = append(nodes, siteapi.NodeKind{Count: whole, Cores: nodeCores})
	}
	return nodes
}
