package outlook

import (
	"slices"
	"time"

	"consort/shared/siteapi"
)

const (
	// blockTime is how long a size stays blocked after its last job has stopped waiting. Each repetition doubles the
	// time, up to maxBlockTime.
	blockTime    = 15 * time.Minute
	maxBlockTime = 2 * time.Hour
	// shortBlockTime is for a job that was moved away shortly before it was overdue. Without a block, a site that is
	// slow to start would attract jobs for ever, as long as another site takes them over quickly.
	shortBlockTime = time.Minute
)

// block is a size that did not start on idle nodes. It is kept after it has expired, to recognise a repetition.
type block struct {
	size   siteapi.JobSize
	until  time.Time
	length time.Duration
}

// doubt is a wait that causes a block if the nodes were really idle. Somebody may have filled them just after a query.
type doubt struct {
	job    Job
	due    time.Time     // an answer about the nodes must be at least this new
	length time.Duration // of the block
}

// dueTime returns when a job for which there is idle room should have started. While similar jobs start in new room,
// the batch system is only working through a burst.
func (q *Queue) dueTime(j *followed) time.Time {
	since := j.fitsSince
	for _, s := range q.starts {
		if s.size.Covers(j.size()) {
			since = later(since, s.inNewRoom)
		}
	}
	return since.Add(q.patience())
}

func (q *Queue) noteWithdrawal(now time.Time, j *followed) {
	if j.fitsSince.IsZero() {
		return
	}
	switch due := q.dueTime(j); {
	case !now.Before(due):
		q.doubts = append(q.doubts, doubt{j.Job, due, blockTime})
	case due.Sub(now) <= q.patience()/2:
		q.doubts = append(q.doubts, doubt{j.Job, now, shortBlockTime})
	}
}

// judgeWaits blocks the sizes of overdue jobs. It reports whether that takes a newer answer about the nodes.
func (q *Queue) judgeWaits(now time.Time, nodes Nodes, pending []*followed) (needsNodes bool) {
	decide := func(d doubt) (isDecided bool) {
		if !nodes.Asked.IsZero() && nodes.Asked.Before(d.due) {
			needsNodes = needsNodes || !q.isBlocked(now, d.job.size())
			return false
		}
		if room(nodes.Idle).fits(d.job.Demand) {
			q.block(now, d.job.size(), d.length)
		}
		return true
	}

	q.doubts = slices.DeleteFunc(q.doubts, decide)
	for _, j := range pending {
		if j.fitsSince.IsZero() {
			continue
		}
		if due := q.dueTime(j); !now.Before(due) {
			decide(doubt{j.Job, due, blockTime})
		}
	}
	return needsNodes
}

// block begins or prolongs the block of a size.
func (q *Queue) block(now time.Time, size siteapi.JobSize, length time.Duration) {
	i := slices.IndexFunc(q.blocks, func(b block) bool { return b.size == size })
	if i < 0 {
		if !q.isBlocked(now, size) {
			q.blocks = append(q.blocks, block{size, now.Add(length), length})
		}
		return
	}

	b := &q.blocks[i]
	if !now.Before(b.until) {
		b.length = min(max(2*b.length, blockTime), maxBlockTime)
	}
	b.length = max(b.length, length)
	b.until = now.Add(b.length)
}

// unblock forgets what the prompt start of a job has disproved.
func (q *Queue) unblock(started siteapi.JobSize) {
	q.blocks = slices.DeleteFunc(q.blocks, func(b block) bool { return started.Covers(b.size) })
	q.doubts = slices.DeleteFunc(q.doubts, func(d doubt) bool { return started.Covers(d.job.size()) })
}

func (q *Queue) isBlocked(now time.Time, size siteapi.JobSize) bool {
	return slices.ContainsFunc(q.blocks, func(b block) bool { return now.Before(b.until) && size.Covers(b.size) })
}

// blockedSizes returns the smallest sizes that are blocked.
func (q *Queue) blockedSizes(now time.Time) []siteapi.JobSize {
	var sizes []siteapi.JobSize
	for _, b := range q.blocks {
		if now.Before(b.until) && !slices.ContainsFunc(sizes, b.size.Covers) {
			sizes = slices.DeleteFunc(sizes, func(s siteapi.JobSize) bool { return s.Covers(b.size) })
			sizes = append(sizes, b.size)
		}
	}
	return sizes
}
