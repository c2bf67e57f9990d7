package state

import (
	"cmp"
	"errors"
	"slices"

	"consort/shared/uws"
)

// AwaitsStart reports whether a job is queued, and no site has reported a start of its code. The code may have started
// nevertheless; see View.MayBeAtSite.
func (j *Job) AwaitsStart() bool { return phase(j) == uws.Queued && j.StartedUs == 0 }

// mayBeAtSite reports whether a site can still report on the last attempt of a job. last is empty if there is none.
func mayBeAtSite(j *Job, last *Attempt) bool { return j.AttemptOpen || CanResume(j, last) }

// MayBeAtSite reports whether a site has the job, or had it when the site fell silent. Only that site knows whether the
// code has started.
func (v *View) MayBeAtSite(j *Job) (bool, error) {
	if j.Epoch == 0 {
		return false, nil
	}
	last, err := v.Attempt(j.Id, j.Epoch)
	if err != nil {
		return false, err
	}
	return mayBeAtSite(j, last), nil
}

// SurplusAtSites returns the jobs that await their start at a site, and for which their sweep has no room. Under a
// limit, the oldest jobs keep their places in the batch queues.
func (v *View) SurplusAtSites(sweep string) ([]*Job, error) {
	s, err := v.Sweep(sweep)
	if errors.Is(err, ErrNotFound) {
		return nil, nil
	}
	if err != nil || !s.HasSurplus() {
		return nil, err
	}

	var waiting []*Job
	places := s.queueLimit()
	for _, id := range v.store.queuedAtSites(sweep) {
		j, err := v.Job(id)
		switch {
		case errors.Is(err, ErrNotFound): // the index is newer than the view
		case err != nil:
			return nil, err
		case j.AwaitsStart():
			waiting = append(waiting, j)
		case phase(j) == uws.Queued: // a retry, or the next part of a job with checkpoints
			places = max(0, places-1)
		}
	}

	slices.SortFunc(waiting, func(a, b *Job) int { return cmp.Compare(a.CreatedUs, b.CreatedUs) })
	return waiting[min(int(places), len(waiting)):], nil
}

// queuedAtSites returns the ids of the jobs of a sweep that are QUEUED and have an open attempt.
func (s *Store) queuedAtSites(sweep string) []string {
	s.mu.RLock()
	defer s.mu.RUnlock()

	var found []string
	for _, attempts := range s.active.openAttempts {
		for _, a := range attempts {
			if a.Waiting && a.Sweep == sweep {
				found = append(found, a.Job)
			}
		}
	}
	return found
}
