package state

import "consort/coordinator/command"

// A sweep holds rows back by giving them no jobs. So the scheduler knows nothing of its pause and limits. A job that
// a site has stays in its row until the site returns the lease; see View.SurplusAtSites.

// HasStopped reports whether a sweep starts no further rows because too many have failed. Unlike a paused sweep, it
// ends when its running rows do, so that whoever waits for it hears of the failures.
func (s *Sweep) HasStopped() bool { return s.MaxFailures > 0 && s.NewFailures >= s.MaxFailures }

// Room returns how many more jobs the pause and the limits of a sweep allow. It is negative if the sweep has too many.
func (s *Sweep) Room() int64 {
	limit := int64(MaxRows)
	if s.SlurmArray { // Slurm holds its rows back
		return limit
	}
	if s.Paused || s.HasStopped() {
		limit = 0
	} else if s.Parallel > 0 {
		limit = int64(s.Parallel)
	}
	return limit - int64(s.Counts.GetQueued()+s.Counts.GetRunning())
}

// queueLimit returns how many jobs of a sweep may be queued beside its running jobs.
func (s *Sweep) queueLimit() int64 { return max(0, s.Room()+int64(s.Counts.GetQueued())) }

// HasSurplus reports whether a sweep has queued jobs that it should hold back.
func (s *Sweep) HasSurplus() bool {
	return s.IsVisible() && !s.Aborting && int64(s.Counts.GetQueued()) > s.queueLimit()
}

// limit changes the limits of a sweep; l may be nil. Its pass takes back the jobs for which it has no room.
func (s *Sweep) limit(l *command.SweepLimits) {
	if l != nil && l.Parallel != nil {
		s.Parallel = *l.Parallel
	}
	if l != nil && l.MaxFailures != nil {
		s.MaxFailures = *l.MaxFailures
	}
	if s.MaxFailures > 0 {
		s.leaveSlurm("Slurm cannot stop an array after a number of failures")
	}
	if s.Room() < 0 {
		s.restartPass()
	}
}

// countFailure counts a row that has just failed, unless only its input has.
func (s *Sweep) countFailure(j *Job) {
	if s.MaxFailures > 0 && j.FailedBy == "" && !s.Aborting {
		s.NewFailures++
		s.limit(nil)
	}
}

// holdBack takes a job that has never run out of its row, if its sweep has too many jobs. It returns the job.
func (t *tx) holdBack(j *Job) *Job {
	if !j.AwaitsStart() {
		return j
	}
	s, r := t.sweep(j.Sweep), t.row(j.Sweep, j.RowIndex)
	if s.Room() >= 0 || r.Job != j.Id {
		return j
	}

	last := new(Attempt)
	t.get(keyAttempt(j.Id, j.Epoch), last)
	if mayBeAtSite(j, last) && levelOf(t.batch.meta) >= command.LevelFourthRelease {
		return j
	}

	t.resetRow(s, r)
	t.saveSweep(s)
	return t.job(j.Id)
}

// holdBackAfterAttempt is holdBack for a saved job whose attempt has just ended, so that no other site gets the job.
func (t *tx) holdBackAfterAttempt(j *Job) {
	if levelOf(t.batch.meta) >= command.LevelFourthRelease && t.sweep(j.Sweep).HasSurplus() {
		t.holdBack(j)
	}
}
