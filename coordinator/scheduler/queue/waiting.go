package queue

import (
	"time"

	"consort/shared/siteapi"
)

// Movable is a job that waits in a batch queue, and that the coordinators could give to another site.
type Movable struct {
	Job
	Moves int   // since its code last ran
	Bytes int64 // of inputs and checkpoint, as far as the sizes are known
}

// waiter is a run that waits in the batch queue of its site, and that the site would give back.
type waiter struct {
	ref    siteapi.AttemptRef
	run    *run
	since  time.Time
	isNext bool // see siteapi.AttemptInfo

	job  *Movable // nil: it cannot move, or has not been read
	kind *kind
	read time.Time

	passed map[*site]*passing
}

// passing is how a site has taken other jobs when it was a waiter's turn.
type passing struct {
	withRoom    time.Time // since when it has had the room, which was not enough evidence for a move
	withoutRoom time.Time // since when its other jobs have left too little room
	keepsUntil  int64     // when it stops keeping room for the waiter, in microseconds; 0: it keeps none
}

func (w *waiter) passingAt(s *site) *passing {
	if w.passed == nil {
		w.passed = map[*site]*passing{}
	}
	if w.passed[s] == nil {
		w.passed[s] = &passing{}
	}
	return w.passed[s]
}

// noteWaits replaces the waiters of a site by those that its poll lists.
func (q *Queue) noteWaits(s *site, attempts []siteapi.AttemptInfo, arrived time.Time) {
	before := s.waiters
	s.waiters = make(map[string]*waiter, len(before))

	for _, a := range attempts {
		r := q.runs[a.Job]
		if r == nil || r.site != s || r.started != 0 {
			continue
		}
		if a.WaitSeconds <= 0 && a.Recallable { // for example, somebody has put it on hold
			q.endRecall(a.Job)
		}
		if a.WaitSeconds <= 0 || !a.Recallable || a.Cancelling {
			continue
		}

		w := before[a.Job]
		if w == nil {
			w = &waiter{run: r}
		}
		waited := min(float64(a.WaitSeconds), seconds(arrived)-r.leased)
		w.since = arrived.Add(-time.Duration(waited * float64(time.Second)))
		w.ref = siteapi.AttemptRef{Job: a.Job, Epoch: a.Epoch}
		w.isNext = a.IsNext
		s.waiters[a.Job] = w
	}

	if len(s.waiters) > 0 {
		q.busy[s] = struct{}{}
	} else {
		delete(q.busy, s)
	}
}

// stopWaiting is called when the code of a run has started, or the run has ended.
func (q *Queue) stopWaiting(job string, r *run) {
	q.endRecall(job)

	s := r.site
	delete(s.waiters, job)
	delete(s.trials, job)
	if len(s.waiters) == 0 {
		delete(q.busy, s)
	}
	if s.overdue == job {
		s.pausedUntil = time.Time{}
	}
}
