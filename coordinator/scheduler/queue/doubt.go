package queue

import (
	"time"

	"consort/shared/siteapi"
)

// A site that has not started a moved job is not believed until it starts a job. If all jobs wait at other sites, it
// would never get the chance. So after a pause, which doubles with each failure, one job tries the site again.
const (
	DoubtPause    = 5 * time.Minute
	maxDoubtPause = 4 * time.Hour
)

// doubt is the zero value while a site is believed.
type doubt struct {
	size  siteapi.JobSize // it applies to jobs that are at least this large
	pause time.Duration
	until time.Time
}

func (d *doubt) appliesTo(size siteapi.JobSize) bool { return d.pause > 0 && size.Covers(d.size) }

// doubtSites stops believing the sites at which a moved job waits.
func (q *Queue) doubtSites(now time.Time) {
	for s := range q.busy {
		for job := range s.trials {
			if w := s.waiters[job]; w != nil && now.Sub(w.since) > siteapi.Soon {
				s.failTrial(w, now)
			}
		}
	}
}

// failTrial stops believing the site, if the waiter was moved there.
func (s *site) failTrial(w *waiter, now time.Time) {
	if _, wasMoved := s.trials[w.ref.Job]; !wasMoved {
		return
	}
	delete(s.trials, w.ref.Job)
	s.proofs = 0

	d := &s.doubt
	size := w.run.size()
	if d.pause > 0 {
		size.Cores = min(size.Cores, d.size.Cores)
		size.GPUs = min(size.GPUs, d.size.GPUs)
		size.MemoryBytes = min(size.MemoryBytes, d.size.MemoryBytes)
		size.Seconds = siteapi.Lower(size.Seconds, d.size.Seconds)
	}
	d.size = size

	if !now.Before(d.until) { // jobs that fail together count once
		d.pause = min(max(DoubtPause, 2*d.pause), maxDoubtPause)
		d.until = now.Add(d.pause)
	}
}

// DoubtedUntil returns until when a job that waits at its site does not move to another site, because a similar job has
// not started there. It is false if there is no such pause.
func (q *Queue) DoubtedUntil(siteName, job string, now time.Time) (time.Time, bool) {
	s, r := q.sites[siteName], q.runs[job]
	if s == nil || r == nil {
		return time.Time{}, false
	}
	return s.doubt.until, s.doubt.appliesTo(r.size()) && now.Before(s.doubt.until)
}
