package attempt

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/launch"
	"consort/agent/attempt/live"
	"consort/agent/batch"
	"consort/agent/journal"
	"consort/shared/definition"
	"consort/shared/failpoint"
	"consort/shared/retry"
	"consort/shared/siteapi"
	"consort/shared/wake"
)

// batchJob returns the attempt's job in the batch system. The first call begins to follow the job.
func (a *Attempt) batchJob() *batch.Job {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.followed == nil {
		ref := batch.Ref{ID: a.record().BatchID, Submitted: a.record().Facts.Staged}
		a.followed = a.rt.Batch.Follow(a.batchSpec(), ref, func() { wake.Up(a.wake) })
	}
	return a.followed
}

// followedJob is batchJob, but returns nil if the job is not followed.
func (a *Attempt) followedJob() *batch.Job {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.followed
}

// renewBatchJob replaces the followed job before another submit.
func (a *Attempt) renewBatchJob() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.followed = a.followed.Renew(a.batchSpec())
}

func (a *Attempt) leaveBatchJob() {
	a.mu.Lock()
	followed := a.followed
	a.followed = nil
	a.mu.Unlock()
	if followed != nil {
		followed.Close()
	}
}

// awaitEnd waits until the batch system reports the end of the job. Meanwhile, progress and logs are sent to the
// coordinators in the background.
func (a *Attempt) awaitEnd(ctx context.Context) error {
	reports := a.startReports(ctx)
	defer reports.stop()

	var background sync.WaitGroup
	defer background.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	sendProgress := sync.OnceFunc(func() { background.Go(func() { a.Live.SendProgress(ctx) }) })

	followed := a.batchJob()
	followed.MarkSubmitted()
	contactCheck := time.NewTimer(0)
	defer contactCheck.Stop()
	var downtimeCheck <-chan time.Time
	if part := a.record().Part; part.Limit > 0 {
		downtimeCheck = time.Tick(part.Step())
	}

	awaitRoom := retry.Observe(ctx)
	defer awaitRoom(nil)

	for {
		seen := followed.Verdict()
		if seen.WaitsForRoom {
			awaitRoom(retry.Expected("waits for free space in the work directory, whose disk or quota is full"))
		} else {
			awaitRoom(nil)
		}
		if seen.WaitsInVain {
			if err := a.endVainWait(ctx); err != nil {
				return err
			}
		}
		if seen.Record.Ended {
			failpoint.Here("agent-after-exit-file")
			return a.saveEnd(ctx, seen.Record)
		}
		if err := a.stopForAccess(); err != nil {
			return err
		}
		if seen.Forgotten && !a.submittedAgain {
			return a.submitAgain()
		}
		a.steps.Launch().Watch(seen.State)
		if err := a.reportStatus(seen.Status, reports); err != nil {
			return err
		}
		if a.stage() == journal.Running {
			sendProgress()
		}
		select {
		case <-a.wake:
		case <-a.Live.Watched():
			a.Live.SendLogs(ctx, &background)
		case <-downtimeCheck:
			if a.stage() != journal.Running { // before, NFS would remember that the files are missing
				continue
			}
			a.onDisk().NoteSignals() // a code that waits for a child in vain does not end
			if a.onDisk().StopBeforeDowntime(a.facts().Started) {
				downtimeCheck = nil
			}
		case <-contactCheck.C: // not after each wake, since a cancel causes one
			again, err := a.endWithoutContact()
			if err != nil {
				return err
			}
			contactCheck.Reset(again)
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// reportStatus reports to the coordinators that the job waits, runs or is suspended. It saves the start of the job.
func (a *Attempt) reportStatus(s batch.Status, reports *reporter) error {
	running := s.State == batch.Running || s.State == batch.Suspended || s.State == batch.Ending
	if running && a.stage() == journal.Submitted {
		failpoint.Here("agent-after-started")
		err := a.save(journal.Running, a.rt.Journal.PutUnsynced, func(r *record) {
			r.Facts.Started, r.Facts.Node, r.Facts.Reason = cmp.Or(s.Start.UTC(), now()), s.Node, ""
		})
		if err != nil {
			return err
		}
	}
	if s.State == batch.Stuck {
		a.job.Slot.NoteStuck()
	}

	facts := a.facts()
	switch {
	case s.State == batch.Suspended:
		facts.Reason = s.Reason
		reports.report("suspended", facts)
	case a.stage() == journal.Running:
		reports.report("running", facts)
	default:
		facts.Reason = a.rt.Site + ": waits in the batch queue"
		if s.Reason != "" {
			facts.Reason = a.rt.Site + ": " + s.Reason
		}
		if s.State == batch.Stuck {
			facts.Reason += "; the job cannot start in this state. Unless the site fixes this within minutes, the " +
				"job moves to another site, or fails if there is none"
		}
		reports.report("submitted", facts)
	}
	return nil
}

// saveEnd saves how the job ended.
func (a *Attempt) saveEnd(ctx context.Context, end batch.Record) error {
	change := a.ending(ctx, end)
	if ctx.Err() != nil { // the launch may have stopped waiting for the batch system
		return context.Cause(ctx)
	}
	if end.Succeeded() {
		if err := a.steps.Workspace().Complete(a.record().Prepared); err != nil {
			return err
		}
	}
	a.job.DeleteSecrets()
	a.auditEnd(end)
	return a.save(journal.Ended, a.rt.Journal.PutUnsynced, change)
}

// ending returns the change that stores how the job ended, and the versions of the software that it used. It reads
// their files first, because the file server may hang.
func (a *Attempt) ending(ctx context.Context, end batch.Record) func(*record) {
	plan := a.steps.Launch().Finish(ctx, a.record().Plan, a.onDisk(), a.batchJob(), end)
	versions := launch.ReadVersions(a.job.Dir.Meta(), a.record().AskedVersions)
	return func(r *record) {
		r.End, r.Plan = &end, plan
		r.LeftBehind = r.LeftBehind || plan.SharesCopy()
		launch.AddRecord(&r.Facts, end)
		r.Facts.Software = slices.Concat(r.Facts.Software, versions)
		r.AskedVersions = nil // they are in Facts now
	}
}

// CurrentUse answers siteapi.AboutUse.
func (a *Attempt) CurrentUse(ctx context.Context) (siteapi.JobAnswer, error) {
	followed := a.followedJob()
	if followed == nil || a.stage() != journal.Running {
		return siteapi.JobAnswer{}, live.ErrNotRunning
	}
	return siteapi.JobAnswer{Use: followed.CurrentUse(ctx)}, nil
}

func (a *Attempt) batchSpec() batch.Spec { return a.record().Spec(a.onDisk()) }

// stopJob cancels the batch job, and waits until no process of the attempt is left.
func (a *Attempt) stopJob(ctx context.Context) error {
	if !a.record().mayRun() {
		return nil
	}

	followed := a.batchJob()
	followed.Cancel()
	for {
		if end := followed.Verdict().Record; end.Ended {
			a.auditEnd(end)
			return a.save(a.stage(), a.rt.Journal.PutUnsynced, a.ending(ctx, end))
		}
		if err := wake.Await(ctx, a.wake); err != nil {
			return err
		}
	}
}

// contactCheckInterval is the longest time between two calls of endWithoutContact.
const contactCheckInterval = 15 * time.Second

// endWithoutContact cancels the job if no coordinator has answered for longer than the lease allows. It returns after
// which time it must be called again.
//
// Without such a limit in the lease, the job continues, and its results are uploaded when a coordinator answers
// again.
func (a *Attempt) endWithoutContact() (again time.Duration, err error) {
	limit := silenceLimit(&a.job.Lease)
	if limit <= 0 {
		return 24 * time.Hour, nil // the lease never changes
	}

	if left := limit - a.rt.Silence(); a.record().EndedByAgent == nil && left > 0 {
		return min(left, contactCheckInterval), nil
	}
	return contactCheckInterval, a.cancelWithoutContact()
}

func silenceLimit(l *siteapi.Lease) time.Duration {
	return time.Duration(l.SilenceSeconds) * time.Second
}

// cancelWithoutContact saves why the job ends, and cancels it.
func (a *Attempt) cancelWithoutContact() error {
	if limit := silenceLimit(&a.job.Lease); a.record().EndedByAgent == nil {
		a.job.Logger.Warn("cancelling the job, because the coordinators have been unreachable for too long", "limit", limit)
		failure := job.Failf(definition.ClassLost,
			"site %s stopped the job because it had no contact with the coordinators for %s", a.rt.Site, limit)
		if err := a.save(a.stage(), a.rt.Journal.Put, func(r *record) { r.EndedByAgent = failure }); err != nil {
			return err
		}
	}

	a.batchJob().Cancel()
	return nil
}

var errNoContact = errors.New("the coordinators have been unreachable for too long")

// whileInContact returns the context for a submit. The submit of a packed job lasts for all its time in the queue, so
// the context ends with errNoContact when endWithoutContact would cancel the job.
func (a *Attempt) whileInContact(ctx context.Context) (_ context.Context, stop func()) {
	limit, followed := silenceLimit(&a.job.Lease), a.batchJob()
	if limit <= 0 {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		for retry.Sleep(ctx, min(max(limit-a.rt.Silence(), time.Second), contactCheckInterval)) == nil {
			if a.rt.Silence() >= limit && !followed.Accepted().IsZero() {
				cancel(errNoContact)
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}
