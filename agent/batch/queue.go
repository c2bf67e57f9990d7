package batch

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"consort/shared/wake"
)

const (
	// cancelGap is the shortest time between two cancel commands. Each ends all jobs that are to be ended.
	cancelGap = time.Second
	// directGap is the time between two regular queries of a system that reports changes.
	directGap = 10 * time.Second
	// recordDelay is how long after the end of a job the accounting is asked about its use of resources. Slurm's needs
	// one to five seconds.
	recordDelay = 5 * time.Second
	// stateDelay is how long after a submit a batch system may lose the job in a crash. Slurm saves its state up to five
	// seconds late. If an older job disappears, a person has probably removed it.
	stateDelay = 10 * time.Second
	// accountingRetry is how long the accounting is not asked about resources after it did not answer.
	accountingRetry = 10 * time.Minute
)

// watchQueue queries the batch system for all jobs together, and cancels jobs.
func (t *Tracker) watchQueue(ctx context.Context) {
	var changed <-chan struct{}
	queue, cancels := pacer{gap: t.cfg.QueryGap}, pacer{gap: cancelGap}
	if t.direct {
		changed = t.system.(Notifier).Changed()
		queue, cancels = pacer{}, pacer{}
	}

	early := pacer{gap: t.allowedGap(earlyGap)}
	rows := pacer{gap: t.allowedGap(rowQueryGap)}
	answers := true
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-t.queryWanted:
		case <-timer.C:
		}

		isEarly := early.isDue() && t.claimEarlyQuery()
		isForRows := rows.isDue() && t.claimRowQuery()
		if isEarly || isForRows || queue.isDue() && t.hasWork() {
			begun := time.Now()
			err := t.queryQueue(ctx)
			queue.done(begun, err)
			rows.done(begun, err)
			if isEarly || t.cfg.IsGapStrict {
				early.done(begun, err)
			}
			if ctx.Err() != nil {
				return
			}
			if (err == nil) != answers {
				answers = err == nil
				t.logAnswer(err)
			}
			t.shortenStuck(ctx)
		}

		if t.direct {
			_, _ = t.queryAccounting(ctx) // it logs the error
		} else {
			wake.Up(t.recordWanted)
		}
		t.updateAll()

		if cancels.isDue() { // after the query, which finds the ids of jobs whose submit had no answer
			begun := time.Now()
			if isSent, err := t.sendCancels(ctx); isSent {
				cancels.done(begun, err)
			}
		}

		pause := t.nextQuery(queue)
		if t.needsRowQuery() {
			pause = min(pause, time.Until(rows.next))
		}
		timer.Reset(t.nextForCancels(pause, cancels, early))
	}
}

// watchAccounting queries the accounting. It may answer late or never, so nothing else waits for it.
func (t *Tracker) watchAccounting(ctx context.Context) {
	accounting := pacer{gap: t.cfg.QueryGap}
	awaitWake(ctx, t.recordWanted, time.Minute)
	for ctx.Err() == nil {
		if accounting.isDue() {
			begun := time.Now()
			if isAsked, err := t.queryAccounting(ctx); isAsked {
				accounting.done(begun, err)
				t.updateAll()
			}
		}
		awaitWake(ctx, t.recordWanted, t.nextRecord(accounting))
	}
}

func (t *Tracker) logAnswer(err error) {
	if err != nil {
		t.cfg.Logger.Warn("the batch system does not respond; jobs continue, and the agent keeps trying", "error", err)
		return
	}
	t.cfg.Logger.Info("the batch system responds again")
}

// nextQuery returns the time until the next regular query.
func (t *Tracker) nextQuery(queue pacer) time.Duration {
	switch {
	case t.direct:
		return directGap
	case t.hasWork():
		return max(time.Until(queue.next), time.Millisecond)
	}
	return time.Minute // Follow ends the pause
}

// nextRecord returns the time until the accounting can be asked about the resources of an ended job, or for Find.
func (t *Tracker) nextRecord(accounting pacer) time.Duration {
	left := time.Minute // watchQueue ends the pause
	for _, j := range t.all(func(j *Job) bool { return j.lacksRecord() || j.searching && j.isUnexplained() }) {
		left = min(left, max(time.Until(accounting.next), recordDelay-time.Since(j.endedAt), time.Millisecond))
	}
	return left
}

// hasWork reports whether there is a job to ask about.
func (t *Tracker) hasWork() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, j := range t.jobs {
		if j.submitted && (!j.verdict.Record.Ended || j.ambiguous) {
			return true
		}
	}
	if t.handed.listWanted.After(t.lastQuery) {
		return true
	}
	return len(t.packs) > 0 || len(t.busy) > 0 && len(t.submits) > 0 && len(t.room.listed) > 0 // an end makes room
}

// queryQueue gets the list of all jobs and compares it with the followed ones.
func (t *Tracker) queryQueue(ctx context.Context) error {
	begun := time.Now()
	list, err := t.listQueue(ctx)
	if err != nil {
		t.doubtIDs(func(*Job) bool { return true })
		return err
	}
	t.nameCopies(ctx, list)
	byName := t.byJob(list)
	t.addPacked(list, byName)
	t.compareRunners(ctx, list, begun)
	isListed := map[string]bool{} // by the names of jobs, and the ids of arrays
	for _, s := range list {
		array, _, _ := strings.Cut(s.ID, "_")
		isListed[s.Name] = true
		isListed[array] = true
	}

	var unlisted []*Job
	t.mu.Lock()
	for name, j := range t.jobs {
		if !j.submitted || j.submitting || begun.Before(j.since) {
			continue // it may be too new for this list
		}
		if s := j.spec.JobScript; s != nil && s.Task != "" {
			j.noteTaskRemoval(len(byName[name]) > 0, isListed)
		} else {
			j.evidence.noteRemoval(len(byName[name]) > 0, isListed[j.evidence.status.Name])
		}
		j.compare(byName[name], begun)
		if j.evidence.status.State == "" {
			unlisted = append(unlisted, j)
		}
		if j.closed && len(j.surplus) == 0 {
			delete(t.jobs, name)
		}
	}
	t.noteLeavers(list)
	t.lastQuery = begun
	t.announceAnswer()
	wake.Up(t.handOverWanted)
	t.mu.Unlock()

	if t.direct {
		for _, j := range unlisted {
			t.findLost(ctx, j)
		}
	}
	return nil
}

// findLost looks for a job that a direct system does not list. The system may have lost its own list.
func (t *Tracker) findLost(ctx context.Context, j *Job) {
	if finder, ok := t.system.(Finder); ok {
		if id, err := finder.Find(ctx, j.spec); err == nil && id != "" {
			j.setID(id)
			return
		}
	}
	t.readFiles(j)
}

// compare notes what the queue's answer says about the job. There can be several batch jobs of one attempt, after a
// submit whose answer was lost. The one whose wrapper has started is the real one, and the others must be cancelled.
// Before that, all may wait: cancelling one could hit it just when it starts. The caller holds mu.
func (j *Job) compare(listed []Status, begun time.Time) {
	e := &j.evidence
	real := slices.IndexFunc(listed, func(s Status) bool { return s.ID == j.ref.ID })
	if e.started.hasID() {
		real = slices.IndexFunc(listed, func(s Status) bool { return s.ID == e.started.ID })
	} else if running := slices.IndexFunc(listed, Status.runs); e.started != nil && running >= 0 {
		real = running
	} else if real < 0 && len(listed) > 0 {
		real = 0
	}

	e.status = Status{Ref: j.ref}
	if real >= 0 {
		e.status = listed[real]
		j.ref.ID = e.status.ID
		e.unsaved = e.unsaved && e.status.State.waits() && begun.Sub(j.acceptedAt) < stateDelay
	}

	j.noteLive(listed, real)
	if j.verdict.Record.Ended {
		return
	}
	isRequeued := e.status.State.waits() && !j.startedSeen.IsZero() && j.startedSeen.Before(begun)
	e.requeued = e.requeued || isRequeued && !e.isScript
	if isRequeued && e.isScript && !e.waitsAgain { // a script can answer a cancel by requeueing itself
		j.cancelAt = time.Time{}
	}
	e.waitsAgain = isRequeued && e.isScript
	if e.isScript && e.status.State.waits() && e.started == nil {
		e.waitsInVain = e.status.WaitsInVain
	}
	if e.isScript && e.status.State == Stuck { // its owner sees the reason, and can correct the job
		e.status.State = Queued
	}

	j.noteFailedNode(begun)
	e.suspended = e.suspended || e.status.State == Suspended
	note(&j.goneSince, e.status.State == Ended || e.status.State == "")
	note(&j.stuckSince, e.status.State == Stuck)
	if between(j.stuckSince, begun) >= j.tracker.cfg.StuckTime {
		e.neverRuns = cmp.Or(e.status.Reason, "no reason was given")
	}
}

func (s Status) runs() bool { return s.State == Running }

// noteFailedNode ends a job that the queue keeps listing as running on a node that has failed. A short failure does not
// count: after its own restart, a batch system has not heard of any node yet. The caller holds mu.
func (j *Job) noteFailedNode(begun time.Time) {
	s := &j.evidence.status
	isSilent := s.Cause == NodeFailed && (s.State == Running || s.State == Suspended)
	note(&j.silentSince, isSilent)
	switch {
	case !isSilent:
	case between(j.silentSince, begun) < j.tracker.cfg.StuckTime:
		s.Cause = ""
	default:
		s.State, j.ambiguous = Ended, true // so the batch job is cancelled after the end of the attempt
	}
}

// noteLive notes the batch jobs that have not ended, and which of them have no work to do. real is the index of the one
// that counts for the attempt. The caller holds mu.
func (j *Job) noteLive(listed []Status, real int) {
	e := &j.evidence
	isOver := j.verdict.Record.Ended || j.closed
	j.live, j.surplus, j.ambiguous = nil, nil, j.ambiguous || len(listed) > 1
	for i, s := range listed {
		if s.State == Ended || isPackName(s.Name) && !j.mustEndRunner(s) {
			continue
		}
		s.IsScript = e.isScript
		j.live = append(j.live, s.Ref)

		isSurplus := isOver || e.started.hasID() || e.mustEnd()
		if i == real { // a wrapper that has written the file exit ends by itself, unless it is in the queue again
			isSurplus = isOver && (e.exit == nil || s.State.waits()) && !j.mayRerun()
		}
		if isSurplus && s.State != Ending {
			j.surplus = append(j.surplus, s.Ref)
		}
	}
}

// note sets since to the time since which something is true, or to zero if it is not.
func note(since *time.Time, isTrue bool) {
	if !isTrue {
		*since = time.Time{}
	} else if since.IsZero() {
		*since = time.Now()
	}
}

// updateAll decides anew about all jobs.
func (t *Tracker) updateAll() {
	for _, j := range t.all(func(j *Job) bool { return j.submitted && j.update() }) {
		j.onChange()
	}
}

// withoutRecord returns the jobs that the accounting is to be asked about: those whose end nothing else explains, and
// ended ones whose use of resources is wanted.
func (t *Tracker) withoutRecord() map[Ref]*Job {
	t.mu.Lock()
	defer t.mu.Unlock()
	jobs := map[Ref]*Job{}
	for _, j := range t.jobs {
		if j.isUnexplained() || j.lacksRecord() && time.Since(j.endedAt) >= recordDelay {
			jobs[j.ref] = j
		}
	}
	return jobs
}

// isUnexplained reports whether the job is gone, and only the accounting can say why. The caller holds mu.
func (j *Job) isUnexplained() bool {
	e := &j.evidence
	return !j.verdict.Record.Ended && !j.goneSince.IsZero() && !e.record.Ended &&
		(j.tracker.direct || e.status.Cause == "" && (e.exit == nil || e.isScript || e.mayBeStopped()))
}

// lacksRecord reports whether the accounting is to be asked about the resources that the ended job has used. The caller
// holds mu.
func (j *Job) lacksRecord() bool {
	return j.recordWait() > 0 && !j.hasRecord && !j.closed && j.ref.ID != "" && !j.tracker.direct &&
		!j.tracker.accountingFails() && time.Since(j.endedAt) < j.recordWait()
}

// accountingFails reports whether the accounting did not answer lately. The caller holds mu.
func (t *Tracker) accountingFails() bool {
	return !t.accountingFailed.IsZero() && time.Since(t.accountingFailed) < accountingRetry
}

// queryAccounting asks the accounting about jobs, and reports whether there were any to ask about. If it does not
// answer, jobs end without it.
func (t *Tracker) queryAccounting(ctx context.Context) (isAsked bool, err error) {
	begun, jobs := time.Now(), t.withoutRecord()
	if len(jobs) == 0 {
		return false, nil
	}
	records, err := t.history(ctx, slices.Collect(maps.Keys(jobs)))
	t.mu.Lock()
	defer t.mu.Unlock()
	defer t.announceAnswer()
	t.hasAccounting = t.hasAccounting || err == nil || time.Since(begun) >= t.cfg.QueryGap
	if err != nil {
		if t.accountingFailed.IsZero() {
			t.cfg.Logger.Warn("the batch system's accounting does not respond; jobs end without accounting data", "error", err)
		}
		t.accountingFailed = time.Now()
		return true, err
	}
	t.accountingFailed = time.Time{}

	for ref, j := range jobs {
		j.recordAsked = begun
		if r, found := records[ref]; found {
			j.noteRecord(r)
		}
	}
	return true, nil
}

// announceAnswer wakes all that wait for the queue or the accounting. The caller holds mu.
func (t *Tracker) announceAnswer() {
	close(t.answered)
	t.answered = make(chan struct{})
}

// noteRecord stores what the accounting has about the job. The caller holds mu.
func (j *Job) noteRecord(r Record) {
	j.ref.ID, j.evidence.unended = cmp.Or(j.ref.ID, r.ID), !r.Ended
	if !r.Ended {
		return
	}
	if j.isPacked() {
		cause := causeInRunner(j.runner, r.Cause) // its figures are the sums of all its attempts
		r = Record{Ended: true, ID: r.ID, Cause: cause, Reason: r.Reason, End: r.End, Node: r.Node}
	}
	j.evidence.record = r
	if end := &j.verdict.Record; end.Ended && !j.isPacked() {
		end.MaxRSSBytes, end.CPUSeconds = max(end.MaxRSSBytes, r.MaxRSSBytes), max(end.CPUSeconds, r.CPUSeconds)
		end.Ran = cmp.Or(r.Ran, end.Ran)
		j.hasRecord = true
	}
}

// doubtIDs prevents the cancel of some jobs until the queue lists them again. A batch system that has lost a job, in a
// crash or by a new installation, gives its id to another job. condition is called with mu held.
func (t *Tracker) doubtIDs(condition func(*Job) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, j := range t.jobs {
		if condition(j) {
			j.live, j.surplus = nil, nil
		}
	}
}

// isNew reports whether the batch system may not have saved the job yet when the queue last answered. The caller holds
// mu.
func (j *Job) isNew() bool { return j.tracker.lastQuery.Before(j.acceptedAt.Add(stateDelay)) }

// sendCancels cancels all jobs that are to be ended, by one command. It reports whether there were any.
func (t *Tracker) sendCancels(ctx context.Context) (isSent bool, err error) {
	var refs []Ref
	t.mu.Lock()
	for _, j := range t.jobs {
		due := j.surplus
		j.surplus = nil // the next answer of the queue has them again if they still exist
		if j.needsCancel() {
			j.evidence.cancelSent = true
			due, j.cancelAt = j.live, time.Now().Add(j.cancelWait.Next())
		}
		refs = append(refs, due...)
	}
	t.mu.Unlock()
	if len(refs) == 0 {
		return false, nil
	}

	if err = t.system.Cancel(ctx, refs); err != nil && ctx.Err() == nil {
		t.cfg.Logger.Warn("cannot cancel jobs; trying again", "jobs", len(refs), "error", err)
	}
	return true, err
}
