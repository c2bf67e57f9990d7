package batch

import (
	"context"
	"time"
)

const (
	// earlyGap is the shortest time between two queries of the queue for cancelled jobs.
	earlyGap = time.Second
	// maxEarlyQueries is how many such queries one job can cause.
	maxEarlyQueries = 3
)

// Withdraw is Cancel for a job whose start BlockStart has prevented. Another site may be waiting for the job, so its
// end is confirmed without waiting for the next regular query of the queue.
func (j *Job) Withdraw() {
	t := j.tracker
	t.mu.Lock()
	if j.evidence.withdrawn {
		t.mu.Unlock()
		return
	}
	k := t.tickets[j.spec.key()]
	isOnlyHere := j.isInterrupted && !j.submitted && !j.ambiguous && (k == nil || k.losses == 0)
	t.mu.Unlock()

	isTaken := j.withdrawTicket()

	t.mu.Lock()
	j.evidence.withdrawn = true
	j.evidence.neverLeft = isOnlyHere && !isTaken
	j.earlyQueries = maxEarlyQueries
	j.update()
	t.mu.Unlock()
	j.Cancel()
}

// Standing is what decides whether a job script may leave the queue.
type Standing struct {
	IsGone    bool // it does not wait any more, for example after scancel
	IsHeld    bool
	IsVain    bool // as Status.WaitsInVain
	IsAwaited bool // another job waits for it, and would take the cancel for its end
}

// AskStanding asks the queue about a job script.
func (j *Job) AskStanding(ctx context.Context) (Standing, error) {
	if err := j.tracker.awaitSharedQuery(ctx); err != nil {
		return Standing{}, err
	}
	j.tracker.mu.Lock()
	defer j.tracker.mu.Unlock()
	s := j.evidence.status
	if !s.State.waits() {
		return Standing{IsGone: true}, nil
	}
	return Standing{IsHeld: s.State == Held, IsVain: s.WaitsInVain, IsAwaited: s.IsAwaited}, nil
}

// noteInterruption notes that the caller of Submit has stopped waiting.
func (j *Job) noteInterruption() {
	j.tracker.mu.Lock()
	defer j.tracker.mu.Unlock()
	j.isInterrupted = true
}

// needsEarlyQuery reports whether the queue must confirm the id of a cancelled job (see doubtIDs), or an end. The
// caller holds mu.
func (j *Job) needsEarlyQuery() bool {
	e := &j.evidence
	isInDoubt := e.cancelled && !e.cancelSent && j.ref.ID != "" && len(j.live) == 0 && !j.isPacked()
	isAwaited := isInDoubt || e.withdrawn || j.awaitsFinalEnd()
	return j.earlyQueries > 0 && isAwaited && !j.verdict.Record.Ended && !j.submitting && !j.needsCancel()
}

// needsCancel reports whether the next cancel command is to include the job. The caller holds mu.
func (j *Job) needsCancel() bool {
	if j.evidence.isScript && time.Now().Before(j.tracker.handed.cancelsFrom) {
		return false
	}
	return j.evidence.mustEnd() && !j.verdict.Record.Ended && len(j.live) > 0 && !time.Now().Before(j.cancelAt)
}

// claimEarlyQuery reports whether any job needs an early query, and counts the query for these jobs.
func (t *Tracker) claimEarlyQuery() (isNeeded bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, j := range t.jobs {
		if j.needsEarlyQuery() {
			j.earlyQueries--
			isNeeded = true
		}
	}
	return isNeeded
}

// nextForCancels shortens a pause of watchQueue to the time when a cancel or an early query is due.
func (t *Tracker) nextForCancels(pause time.Duration, cancels, early pacer) time.Duration {
	if len(t.all((*Job).needsCancel)) > 0 {
		pause = min(pause, time.Until(cancels.next))
	}
	if len(t.all((*Job).needsEarlyQuery)) > 0 {
		pause = min(pause, time.Until(early.next))
	}
	return max(pause, time.Millisecond)
}
