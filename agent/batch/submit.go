package batch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"consort/shared/failpoint"
	"consort/shared/retry"
	"consort/shared/wake"
)

const (
	// savingTime is how much longer than the code its batch job may run, so that the wrapper can save the outputs.
	savingTime = 5 * time.Minute
	// submitBatch is how many single jobs are submitted without a pause.
	submitBatch = 50
)

// busyPause is the time between two tries while the batch system takes no jobs, and none ends.
var busyPause = failpoint.Shorten(time.Minute)

// errUnwanted is the result of a submit that was not begun, because a job of it has been aborted or recalled.
var errUnwanted = errors.New("the job is not to be submitted any more")

// submission is a job that is to be submitted.
type submission struct {
	job    *Job
	caller context.Context // of Submit
	result chan Result     // has the last result; an ErrBusy is not the final one

	kind    kind
	arrived time.Time
	alone   bool // it must not be in an array

	wasAmbiguous bool // Job.ambiguous before this submit
}

// isUnwanted reports whether the caller of Submit has stopped waiting.
func (s *submission) isUnwanted() bool { return s.caller.Err() != nil }

// Submit submits the job. While the batch system takes no jobs, Submit waits and calls waiting with the reason. It
// does the same while the job waits for a shared batch job; see Accepted. After an error other than ErrRejected and
// ErrDeleted, the batch system may have the job, and the caller must call Find before it submits again.
//
// When ctx has ended, no submit begins for the job. One that has begun is completed, so that its id is known.
func (j *Job) Submit(ctx context.Context, waiting func(reason string)) error {
	t := j.tracker
	if t.direct {
		return j.accept(t.system.Submit(ctx, j.spec))
	}

	if err := t.writeStarter(j.spec); err != nil {
		return fmt.Errorf("write the script that starts the sandbox: %w", err)
	}

	// The adapter refuses a wrong job, but does not see the members of an array or a pack.
	canShare := (t.arraySystem != nil || t.cfg.Pack) && j.spec.Validate() == nil && CheckWrapper(j.spec.Wrapper) == nil
	canShare = canShare && j.spec.JobScript == nil
	if canShare && t.cfg.Pack {
		if isPacked, err := j.submitPacked(ctx, waiting); isPacked || err != nil {
			return err
		}
	}

	if err := j.awaitSlot(ctx); err != nil {
		return err
	}

	s := &submission{job: j, caller: ctx, result: make(chan Result, 1), kind: j.spec.kind(), arrived: time.Now()}
	_, sharesID := t.arraySystem.(IDSharer)
	needsOwnID := j.spec.NoArray || sharesID && j.spec.OwnBatchJob
	s.alone = t.arraySystem == nil || !canShare || needsOwnID
	if j.spec.JobScript.isHandedOver() {
		t.enqueueHandOver(s)
	} else {
		t.enqueue(s)
		defer t.dropSubmission(s)
	}

	for {
		select {
		case r := <-s.result:
			if !errors.Is(r.Err, ErrBusy) {
				return j.accept(r)
			}
			waiting(r.Err.Error())
		case <-ctx.Done():
			j.noteInterruption()
			return context.Cause(ctx)
		}
	}
}

// Accepted returns when the job began to wait in the queue. It is zero before that, and for a job that an earlier
// process has submitted.
func (j *Job) Accepted() time.Time {
	j.tracker.mu.Lock()
	defer j.tracker.mu.Unlock()
	return j.acceptedAt
}

// accept stores the answer to the submit.
func (j *Job) accept(r Result) error {
	if r.Err != nil {
		return r.Err
	}
	j.setID(r.ID)
	return nil
}

func (t *Tracker) enqueue(s *submission) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s.job.ref.Submitted = s.arrived
	t.bursts.arrive(s, t.submits)
	t.submits = append(t.submits, s)
	wake.Up(t.submitWanted)
}

func (t *Tracker) dropSubmission(s *submission) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.submits = slices.DeleteFunc(t.submits, func(other *submission) bool { return other == s })
}

// busyState is why the batch system takes no jobs with a placement, and when to try again.
type busyState struct {
	reason string
	pause
}

// sendSubmits submits jobs, one call after the other. Between two calls, the batch system has as much time for others
// as a call usually takes.
func (t *Tracker) sendSubmits(ctx context.Context) {
	var calls cost
	pause := time.Duration(0)
	for retry.Sleep(ctx, pause) == nil {
		next, isArray, left := t.nextSubmits()
		if len(next) == 0 {
			pause = 0
			t.awaitWork(ctx, t.submitWanted, left)
			continue
		}
		t.submitAll(ctx, next, isArray, &calls)
		pause = calls.usual
	}
}

// awaitWake waits for a call of wake, at most for a time.
func awaitWake(ctx context.Context, wanted chan struct{}, limit time.Duration) {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-wanted:
	case <-timer.C:
	}
}

// nextSubmits returns the next jobs of one placement, for which the batch system takes jobs and which wait for no
// partners. If there are none, left is the time until one of the others is due.
func (t *Tracker) nextSubmits() (next []*submission, isArray bool, left time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var ready []*submission
	left = busyPause
	forPartners := t.bursts.waits(t.submits)
	firstRows := t.bursts.firstExpected()
	for _, s := range t.submits {
		if s.isUnwanted() {
			continue
		}
		wait := max(time.Until(t.busy[s.kind.placement].until), s.waitForRow(firstRows))
		if s.isScriptRow() {
			wait = max(wait, time.Until(t.nextRow))
		}
		if !s.alone {
			wait = max(wait, forPartners[s.kind])
		}
		if wait > 0 {
			left = min(left, wait)
		} else if len(ready) == 0 || ready[0].kind.placement == s.kind.placement {
			ready = append(ready, s)
		}
	}
	if len(ready) == 0 {
		return nil, false, left
	}

	if ready[0].isScriptRow() { // then all are of its sweep
		slices.SortFunc(ready, func(a, b *submission) int { return a.job.spec.Row.compare(b.job.spec.Row) })
		t.paceRow()
		return ready[:1], false, 0
	}
	next, isArray = t.group(ready)
	return next, isArray, 0
}

// claim returns the check that precedes each submit command for some jobs. It reports whether all are still wanted.
// From then on, the batch system may have them.
func (t *Tracker) claim(jobs ...*submission) func() bool {
	return func() bool {
		t.mu.Lock()
		defer t.mu.Unlock()
		if slices.ContainsFunc(jobs, (*submission).isUnwanted) {
			return false
		}
		for _, s := range jobs {
			s.job.submitted, s.job.submitting = true, true
		}
		return true
	}
}

// submitAll submits jobs of one placement, and passes the results to their callers.
func (t *Tracker) submitAll(ctx context.Context, next []*submission, isArray bool, calls *cost) {
	t.LearnCapacity(ctx) // for the longest wall time; without an answer, the submit fails, too
	begun := time.Now()
	var results []Result
	if isArray {
		results = t.submitArray(ctx, next)
	} else {
		next, results = t.submitEach(ctx, next)
	}

	isAnswered := !slices.ContainsFunc(results, Result.isUnanswered)
	calls.add(begun, isAnswered)

	t.mu.Lock()
	defer t.mu.Unlock()
	for i, r := range results {
		t.deliver(next[i], r)
		switch placement := next[i].kind.placement; {
		case errors.Is(r.Err, ErrBusy) && isAnswered:
			t.busy[placement] = busyState{r.Err.Error(), t.pauseAfter(begun, calls.usual)}
		case errors.Is(r.Err, ErrBusy): // the jobs that were not tried have met no limit
			t.busy[placement] = busyState{r.Err.Error(), fixedPause(t.cfg.QueryGap)}
		}
	}
	for _, s := range next[len(results):] { // the rest of an array that was not submitted
		s.job.noteUnsent()
	}
}

// noteUnsent notes that the batch system has not got the job after all. The caller holds mu.
func (j *Job) noteUnsent() {
	if j.submitting {
		j.submitting, j.submitted = false, j.evidence.cancelled
	}
}

// isUnanswered reports whether the submit, or a query that the adapter needs for it, had no answer.
func (r Result) isUnanswered() bool {
	return errors.Is(r.Err, ErrAmbiguous) || errors.Is(r.Err, ErrUnavailable)
}

// submitEach submits single jobs, and delivers each result at once, so that the job can be cancelled. It stops when the
// batch system is busy or does not answer, and returns the jobs from there on, with their results.
func (t *Tracker) submitEach(ctx context.Context, next []*submission) (rest []*submission, results []Result) {
	for i, s := range next {
		r := t.submitOne(ctx, s)
		if errors.Is(r.Err, ErrBusy) || r.isUnanswered() {
			untried := fmt.Errorf("%w: not submitted, because an earlier submission failed: %w", ErrBusy, r.Err)
			results = slices.Repeat([]Result{{Err: untried}}, len(next)-i)
			results[0] = r
			return next[i:], results
		}
		t.mu.Lock()
		t.deliver(s, r)
		t.mu.Unlock()
	}
	return nil, nil
}

// submitOne submits a single job. If that is refused, it tries without time to save the outputs.
func (t *Tracker) submitOne(ctx context.Context, s *submission) Result {
	spec := t.withWallTime(s.job.spec)
	r := t.submitAvoiding(ctx, spec, t.claim(s))
	if spec.mayBeTooLong(r.Err) {
		spec.WallTime = spec.RunLimit
		r = t.submitAvoiding(ctx, spec, t.claim(s))
	}
	return r
}

func (t *Tracker) withWallTime(spec Spec) Spec {
	spec.WallTime = t.Capacity().wallTime(spec)
	return spec
}

// mayBeTooLong reports whether the time to save the outputs may have caused the error of a submit. A QoS or an account
// can have a limit of its own, which Capacity does not know.
func (s Spec) mayBeTooLong(err error) bool {
	return errors.Is(err, ErrRejected) && s.RunLimit > 0 && s.WallTime > s.RunLimit
}

// shortenStuck removes the time to save the outputs from jobs that the batch system has accepted but will never start.
func (t *Tracker) shortenStuck(ctx context.Context) {
	system, ok := t.system.(Shortener)
	if !ok {
		return
	}
	byLimit := map[time.Duration][]Ref{}
	stuck := t.all(func(j *Job) bool {
		return !j.stuckSince.IsZero() && !j.shortened && j.spec.RunLimit > 0 && !j.verdict.Record.Ended
	})
	for _, j := range stuck {
		byLimit[j.spec.RunLimit] = append(byLimit[j.spec.RunLimit], j.Ref())
	}

	for limit, refs := range byLimit {
		if err := system.Shorten(ctx, refs, limit); err != nil {
			t.cfg.Logger.Debug("cannot lower the wall time of waiting jobs; with their present wall time, they "+
				"may never start", "jobs", len(refs), "error", err)
			continue
		}
		t.mu.Lock()
		for _, j := range stuck {
			j.shortened = j.shortened || j.spec.RunLimit == limit
		}
		t.mu.Unlock()
	}
}

// deliver passes a result to the caller of Submit, who may have stopped waiting. The caller holds mu.
func (t *Tracker) deliver(s *submission, r Result) {
	j, isFinal := s.job, !errors.Is(r.Err, ErrBusy)
	if errors.Is(r.Err, errUnwanted) {
		j.noteUnsent()
		return
	}
	delete(t.busy, s.kind.placement)
	j.submitting, j.since = false, time.Now()
	j.submitted = isFinal || j.evidence.cancelled // the end of a cancelled job is awaited
	j.ambiguous = j.ambiguous || r.Err != nil && isFinal
	if r.Err == nil {
		j.ref.ID, j.acceptedAt, j.evidence.unsaved = r.ID, time.Now(), true
		j.live = []Ref{j.ref}
		j.warning = r.Warning
		t.noteSubmitted(1)
	}
	if j.evidence.cancelled {
		wake.Up(t.queryWanted)
	}
	if isFinal {
		t.submits = slices.DeleteFunc(t.submits, func(other *submission) bool { return other == s })
	}

	select { // replace an earlier result that was not read
	case <-s.result:
	default:
	}
	s.result <- r
}

// wallTime returns the wall time to request for a job: its run limit, and time to save the outputs. 0: no limit.
func (c Capacity) wallTime(spec Spec) time.Duration {
	longest := c.Partition(spec.Placement.Partition).LongestWall
	switch {
	case spec.JobScript != nil:
		return 0
	case spec.RunLimit == 0:
		return longest
	case longest == 0:
		return spec.RunLimit + savingTime
	}
	return min(spec.RunLimit+savingTime, max(longest, spec.RunLimit))
}
