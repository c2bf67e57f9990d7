package batch

import (
	"slices"
	"time"

	"consort/shared/wake"
)

// shortestRetry is the shortest time between a refused submit and the next one.
const shortestRetry = 250 * time.Millisecond

// pause is a time without submits, after the batch system has not taken a job.
type pause struct {
	until    time.Time
	earliest time.Time // until, if a batch job ends meanwhile
}

// room notices when a limit on submitted jobs may allow another one. Sites word their limits as they like, and one can
// cover several placements, so each end shortens all pauses. The tracker's mu guards it.
//
// The files show an end first, when the batch job still counts for a moment. So a refusal is then followed by pauses
// that double. The queue shows the ends that take longer, and those without a file.
type room struct {
	ends     []time.Time     // recent ones that the files have shown, less one for each batch job submitted since
	listed   map[string]bool // ids of the batch jobs that were alive in the last answer of the queue
	lastNews time.Time       // when an end was last seen, in either way
}

// pauseAfter returns the pause after a submit that began at a time and was refused. usual is how long a submit takes.
// The caller holds mu.
func (t *Tracker) pauseAfter(begun time.Time, usual time.Duration) pause {
	shortest := max(shortestRetry, costFactor*usual)
	length := max(busyPause, shortest)
	if t.room.lastNews.After(begun) {
		length = shortest
	} else if ends := t.recentEnds(); len(ends) > 0 {
		length = min(length, max(shortest, time.Since(ends[len(ends)-1])))
	}
	now := time.Now()
	return pause{now.Add(length), now.Add(shortest)}
}

// fixedPause returns a pause that no end shortens.
func fixedPause(length time.Duration) pause {
	until := time.Now().Add(length)
	return pause{until, until}
}

// recentEnds forgets the ends that the queue has had time to show. The caller holds mu.
func (t *Tracker) recentEnds() []time.Time {
	t.room.ends = slices.DeleteFunc(t.room.ends, func(end time.Time) bool { return time.Since(end) > t.cfg.QueryGap })
	return t.room.ends
}

// noteEnd notes that a batch job has ended, or is about to. The caller holds mu.
func (t *Tracker) noteEnd() {
	t.room.ends = append(t.recentEnds(), time.Now())
	t.shortenPauses()
}

// noteSubmitted notes that the batch system has taken n batch jobs. The caller holds mu.
func (t *Tracker) noteSubmitted(n int) { t.room.ends = t.room.ends[min(n, len(t.room.ends)):] }

// noteLeavers notices the batch jobs that have left the queue. The caller holds mu.
func (t *Tracker) noteLeavers(list []Status) {
	alive, stayed := map[string]bool{}, 0
	for _, s := range list {
		if s.State != Ended && !alive[s.ID] {
			alive[s.ID] = true
			if t.room.listed[s.ID] {
				stayed++
			}
		}
	}
	if stayed < len(t.room.listed) {
		t.shortenPauses()
	}
	t.room.listed = alive
}

// shortenPauses lets the refused jobs and runners be submitted again. The caller holds mu.
func (t *Tracker) shortenPauses() {
	t.room.lastNews = time.Now()
	for placement, b := range t.busy {
		b.until = b.earliest
		t.busy[placement] = b
		wake.Up(t.submitWanted)
		wake.Up(t.handOverWanted)
	}
	for placement, p := range t.runnerPause {
		t.runnerPause[placement] = pause{p.earliest, p.earliest}
	}
}
