package batch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"consort/shared/retry"
	"consort/shared/wake"
)

// Job is the job of one attempt in the batch system. Its methods may be called at any time.
type Job struct {
	tracker  *Tracker
	spec     Spec
	onChange func() // must not block
	measured lastMeasurement

	// See SetPredecessor.
	predecessor string // its key
	hasSlot     <-chan struct{}

	// The tracker's mu guards everything below.
	ref        Ref
	submitted  bool // the batch system may have the job
	evidence   evidence
	verdict    Verdict
	submitting bool      // the submit has no answer yet, and queries of the queue count for nothing
	searching  bool      // Find is at work, and nothing else is decided
	ambiguous  bool      // there may be several batch jobs of the attempt
	closed     bool      // only batch jobs that are left must still be cancelled
	since      time.Time // queries that began earlier count for nothing

	acceptedAt  time.Time // when the batch system answered the submit
	startedSeen time.Time // when the wrapper's file started was first seen here; the next ones likewise
	exitSince   time.Time
	goneSince   time.Time
	stuckSince  time.Time
	silentSince time.Time
	shortened   bool      // the wall time was reduced to the run limit, because the job was stuck
	filesRead   time.Time // when the last look for the files began
	lookedAt    time.Time // when the last look at the folder began, which may have shown that no file is new
	hasNews     bool      // see newsFolder
	codeEnded   bool      // the wrapper is saving the outputs

	waitsForRoom bool   // as in Verdict
	warning      string // as in Result

	live       []Ref     // batch jobs of the attempt that have not ended, and whose ids are certain; see doubtIDs
	surplus    []Ref     // those of them that have no work to do, by the queue's last answer
	cancelAt   time.Time // when the next cancel is due
	cancelWait retry.Backoff

	isInterrupted bool // the caller of Submit has stopped waiting
	earlyQueries  int  // how many it can still cause; see needsEarlyQuery

	runner       Ref       // the shared batch job in which the wrapper has started; without a Name, there is none
	abortedAt    time.Time // when the file abort was first to be written
	hasAbortFile bool      // that has succeeded

	samples     Samples   // of the wrapper, after its end
	endedAt     time.Time // when the job was seen to have ended
	recordAsked time.Time // when the last answered query of the accounting about the job began
	hasRecord   bool      // the accounting has answered about the ended job
}

// Follow follows the job of a Spec, and calls onChange after each change of its Verdict. ref has the batch system's id
// of the job, if it is known. The caller must call Close when it does not need the job any more.
func (t *Tracker) Follow(spec Spec, ref Ref, onChange func()) *Job {
	return t.add(t.newJob(spec, ref, onChange))
}

// Renew returns a Job that replaces j, for another submit of the same attempt. spec must have the same name. A batch
// job of an earlier submit may still appear. It then counts as one of the new Job.
func (j *Job) Renew(spec Spec) *Job {
	next := j.tracker.newJob(spec, Ref{Submitted: j.Ref().Submitted}, j.onChange)
	next.ambiguous = true
	return j.tracker.add(next)
}

func (t *Tracker) newJob(spec Spec, ref Ref, onChange func()) *Job {
	if !t.direct { // local gives the starter to its shell
		spec = spec.withStarter()
	}
	j := &Job{
		tracker: t, spec: spec, onChange: onChange, since: time.Now(),
		cancelWait: retry.Backoff{First: 20 * time.Second, Max: 5 * time.Minute},
	}
	j.ref = Ref{ID: ref.ID, Name: spec.Name, Submitted: ref.Submitted, IsScript: spec.JobScript != nil}
	j.evidence.isScript = j.ref.IsScript
	j.submitted = ref.ID != ""
	j.evidence.trusted, j.evidence.parallel = t.direct, spec.Resources.TotalTasks() > 1
	j.evidence.queryGap, j.evidence.fileDelay, j.evidence.maxMissing = t.cfg.QueryGap, t.cfg.FileDelay, t.cfg.MaxMissing
	if t.direct { // what it does not list has ended
		j.evidence.queryGap, j.evidence.fileDelay, j.evidence.maxMissing = 0, 0, 0
	}
	return j
}

func (t *Tracker) add(j *Job) *Job {
	t.mu.Lock()
	t.jobs[j.spec.Name] = j
	t.mu.Unlock()
	wake.Up(t.filesWanted)
	wake.Up(t.queryWanted)
	return j
}

// Close ends the following of a job that has ended or was never submitted. The Tracker still cancels batch jobs of the
// same attempt that a submit without an answer may have left.
func (j *Job) Close() {
	t := j.tracker
	t.mu.Lock()
	defer t.mu.Unlock()
	if j.ambiguous && !t.direct {
		j.closed, j.submitted, j.since = true, true, time.Now()
		wake.Up(t.queryWanted)
		return
	}
	if t.jobs[j.spec.Name] == j {
		delete(t.jobs, j.spec.Name)
	}
}

// Ref identifies the job in the batch system.
func (j *Job) Ref() Ref {
	j.tracker.mu.Lock()
	defer j.tracker.mu.Unlock()
	return j.ref
}

// Verdict returns what is true of the job now.
func (j *Job) Verdict() Verdict {
	j.tracker.mu.Lock()
	defer j.tracker.mu.Unlock()
	return j.verdict
}

// IsPacked reports whether the job has started in a runner.
func (j *Job) IsPacked() bool {
	j.tracker.mu.Lock()
	defer j.tracker.mu.Unlock()
	return j.isPacked()
}

// IsHeld reports whether a person holds the job, or all runners that could take it.
func (j *Job) IsHeld() bool {
	t := j.tracker
	t.mu.Lock()
	defer t.mu.Unlock()
	if k := t.tickets[j.spec.key()]; k != nil {
		return k.pack.isHeld
	}
	return j.verdict.State == Held
}

// AwaitsFirstQuery reports whether the queue is still to be read for the first time since the job is followed.
func (j *Job) AwaitsFirstQuery() bool {
	t := j.tracker
	t.mu.Lock()
	isRead := t.lastQuery.After(j.since)
	t.mu.Unlock()
	return !isRead && t.hasWork()
}

// WaitReason returns why the job or its runners wait, in the batch system's words. It may be empty.
func (j *Job) WaitReason() string {
	t := j.tracker
	t.mu.Lock()
	defer t.mu.Unlock()
	if k := t.tickets[j.spec.key()]; k != nil && k.pack.reason != waitsInQueue {
		return k.pack.reason
	}
	return cmp.Or(j.verdict.Reason, t.busy[j.spec.busyKey()].reason)
}

// Cancel requests the end of the job. The Tracker repeats the request until the job has ended.
func (j *Job) Cancel() {
	j.tracker.mu.Lock()
	if !j.evidence.cancelled {
		j.earlyQueries = maxEarlyQueries
		j.gatherCancels()
	}
	j.evidence.cancelled, j.submitted = true, true
	j.tracker.mu.Unlock()
	wake.Up(j.tracker.packsWanted)
	wake.Up(j.tracker.queryWanted)
}

// MarkSubmitted lets the Tracker look for the job, even without an id. If it has no trace, it ends after MaxMissing.
func (j *Job) MarkSubmitted() {
	j.tracker.mu.Lock()
	j.submitted = true
	j.tracker.mu.Unlock()
	wake.Up(j.tracker.queryWanted)
}

// Find reports whether the batch system has the job, after a submit whose answer was lost. It may take a while: a batch
// system that did not answer can still accept a submit after its first answers to others. So two answers must be
// without the job, and then the accounting. A job whose wrapper has started counts as found, even if it has ended.
func (j *Job) Find(ctx context.Context) (bool, error) {
	t := j.tracker
	if t.direct {
		return j.findDirectly(ctx)
	}

	j.beginSearch()
	defer j.endSearch()
	for _, await := range []func(context.Context) error{t.awaitQuery, t.awaitQuery, j.awaitAccounting, j.awaitTicket} {
		if err := await(ctx); err != nil {
			return false, err
		}
		t.readFiles(j)
		if j.isKnown() {
			j.setID("")
			return true, nil
		}
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	j.submitted = j.evidence.cancelled
	return false, ctx.Err()
}

// beginSearch includes the job in the queries of the queue.
func (j *Job) beginSearch() {
	j.tracker.mu.Lock()
	defer j.tracker.mu.Unlock()
	j.submitted, j.searching, j.ambiguous, j.since = true, true, true, time.Now()
}

// endSearch forgets that the job was missing in the queue.
func (j *Job) endSearch() {
	j.tracker.mu.Lock()
	defer j.tracker.mu.Unlock()
	j.searching, j.goneSince = false, time.Time{}
}

// isKnown reports whether there is any trace of the job.
func (j *Job) isKnown() bool {
	j.tracker.mu.Lock()
	defer j.tracker.mu.Unlock()
	e := &j.evidence
	return e.status.State != "" || e.started != nil || e.exit != nil || e.record.Ended || e.unended
}

// awaitQuery waits for an answer of the queue to a query that has not begun yet.
func (t *Tracker) awaitQuery(ctx context.Context) error {
	asked := time.Now()
	return t.awaitAnswer(ctx, t.queryWanted, func() bool { return t.lastQuery.After(asked) })
}

// awaitAccounting waits for an answer of the accounting about the job that is not older than that of the queue. It does
// not wait for an accounting that fails: some sites have none.
func (j *Job) awaitAccounting(ctx context.Context) error {
	t := j.tracker
	t.mu.Lock()
	lastQuery := t.lastQuery
	t.mu.Unlock()
	return t.awaitAnswer(ctx, t.recordWanted, func() bool {
		return !j.recordAsked.Before(lastQuery) || !j.isUnexplained() || t.accountingFails()
	})
}

// awaitAnswer requests answers by the channel wanted until a condition is true, which is called with mu held.
// Without a channel, it only waits for them.
func (t *Tracker) awaitAnswer(ctx context.Context, wanted chan struct{}, condition func() bool) error {
	for {
		t.mu.Lock()
		isTrue, answered := condition(), t.answered
		t.mu.Unlock()
		if isTrue {
			return nil
		}
		wake.Up(wanted)
		if err := wake.Await(ctx, answered); err != nil {
			return err
		}
	}
}

func (j *Job) findDirectly(ctx context.Context) (bool, error) {
	list, err := j.tracker.system.Queue(ctx)
	if err != nil {
		return false, fmt.Errorf("look for the job in the batch system: %w", err)
	}
	i := slices.IndexFunc(list, func(s Status) bool { return s.Name == j.spec.Name })
	if i >= 0 {
		j.setID(list[i].ID)
		return true, nil
	}

	finder, ok := j.tracker.system.(Finder)
	if !ok {
		return false, nil
	}
	id, err := finder.Find(ctx, j.spec)
	if err != nil {
		return false, fmt.Errorf("look for the running job: %w", err)
	}
	if _, err := ReadStarted(j.spec.Dir); id == "" && errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	j.setID(id)
	return true, nil
}

// setID stores the batch system's id of the job, which is submitted then.
func (j *Job) setID(id string) {
	t := j.tracker
	t.mu.Lock()
	j.ref.ID, j.submitted, j.since, j.goneSince = cmp.Or(id, j.ref.ID), true, time.Now(), time.Time{}
	t.mu.Unlock()
	wake.Up(t.queryWanted)
}

// recordWait returns how long after its end a job waits for what the accounting has about it: a tenth of its running
// time, at most 30 s. A job of less than a minute does not wait, unless its wrapper lacks figures. The caller holds mu.
func (j *Job) recordWait() time.Duration {
	r := j.verdict.Record
	if r.Ended && j.evidence.isPartlyMeasured() {
		return scriptRecordWait
	}
	if !r.Ended || j.isPacked() || r.Start.IsZero() || r.End.Sub(r.Start) < time.Minute {
		return 0
	}
	return min(r.End.Sub(r.Start)/10, 30*time.Second)
}

// Record returns how the ended job used its resources. The accounting has that only some seconds after the end. So
// Record may wait, see recordWait.
func (j *Job) Record(ctx context.Context) Record {
	t := j.tracker
	t.mu.Lock()
	limit := j.recordWait() - time.Since(j.endedAt)
	t.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	isComplete := func() bool { return j.hasRecord || t.direct || t.accountingFails() }
	_ = t.awaitAnswer(ctx, nil, isComplete) // after the limit, the record is used as it is
	return j.Verdict().Record
}

// noRoomReason explains the end of a wrapper that has waited for room in vain.
const noRoomReason = "the disk or quota of the site's work directory stayed full for too long"

// update decides anew about the job. It returns whether the caller must call onChange. The caller holds mu.
func (j *Job) update() (changed bool) {
	if j.verdict.Record.Ended || j.searching {
		return false
	}

	j.setTimes()
	now := decide(j.evidence)
	if j.codeEnded {
		now.Ran = 0
	}
	now.WaitsForRoom = j.waitsForRoom
	now.WaitsInVain = j.evidence.waitsInVain
	if now.Record.Cause == Unknown && j.waitsForRoom {
		now.Record.Reason = noRoomReason
	}
	if now.Record.Ended && !j.tracker.direct {
		j.addUsage(&now.Record)
	}

	before := j.verdict
	j.verdict = now
	if now.Record.Ended {
		j.endedAt = time.Now()
		wake.Up(j.tracker.handOverWanted)
		if j.evidence.isScript && now.Record.Succeeded() {
			j.tracker.noteCompleted(j)
		}
		j.tracker.noteRunTime(j)
		j.tracker.starts.note(j.evidence, now.Record.Cause, j.spec.Dir)
		if !j.tracker.direct && !j.isPacked() && !j.evidence.neverLeft {
			j.tracker.noteEnd()
		}
	}
	return now.State != before.State || now.Reason != before.Reason || now.Forgotten != before.Forgotten ||
		now.WaitsForRoom != before.WaitsForRoom || now.WaitsInVain != before.WaitsInVain || now.Record.Ended
}

// addUsage joins what the wrapper and the accounting have measured. The caller holds mu.
func (j *Job) addUsage(r *Record) {
	j.samples.AddTo(r)
	j.samples.judgeKill(r, j.spec.Resources.MemoryBytes)
	if j.evidence.parallel || j.samples.HasSteps { // the wrapper does not see all processes
		r.CPUSeconds = j.evidence.record.CPUSeconds
	}
	if !j.evidence.earlier.lastStart.IsZero() {
		j.evidence.addEarlierRuns(r)
	}
	if r.Cause == OutOfMemory && !j.evidence.isScript { // the kill came between two samples
		r.NodeMemoryBytes = max(r.NodeMemoryBytes, j.spec.Resources.MemoryBytes)
	}
}

// setTimes sets the times of the evidence. Only a look or a query that has been answered shows that something is missing:
// a file system or a batch system can hang for long. The caller holds mu.
func (j *Job) setTimes() {
	e := &j.evidence
	e.exitFor = between(j.exitSince, j.tracker.lastQuery)
	e.goneFor = between(j.goneSince, j.filesRead)
	e.noAccounting = j.tracker.accountingFails() && !j.tracker.hasAccounting
}

// between returns the time from since to now, at least 1 ns, or 0 if since is zero.
func between(since, now time.Time) time.Duration {
	if since.IsZero() {
		return 0
	}
	return max(1, now.Sub(since))
}
