package attempt

import (
	"context"
	"slices"
	"sync"
	"time"

	"consort/agent/attempt/launch"
	"consort/agent/attempt/live"
	"consort/agent/batch"
	"consort/agent/journal"
	"consort/shared/failpoint"
	"consort/shared/retry"
	"consort/shared/siteapi"
)

// batchJob returns the attempt's job in the batch system. The first call begins to follow the job.
func (a *Attempt) batchJob() *batch.Job {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.job == nil {
		ref := batch.Ref{ID: a.entry.BatchID, Submitted: a.data.Facts.Staged}
		a.job = a.rt.Batch.Follow(a.batchSpec(), ref, a.wakeUp)
	}
	return a.job
}

// renewBatchJob replaces the followed job before another submit.
func (a *Attempt) renewBatchJob() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.job = a.job.Renew(a.batchSpec())
}

// leaveBatchJob ends the following of the job.
func (a *Attempt) leaveBatchJob() {
	a.mu.Lock()
	job := a.job
	a.job = nil
	a.mu.Unlock()
	if job != nil {
		job.Close()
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

	job := a.batchJob()
	job.MarkSubmitted()
	contactCheck := time.NewTimer(0)
	defer contactCheck.Stop()
	downtimeCheck := a.downtimeChecks()

	awaitRoom := retry.Observe(ctx)
	defer awaitRoom(nil)

	for {
		seen := job.Verdict()
		if seen.WaitsForRoom {
			awaitRoom(retry.Expected("waits for free space in the work directory, whose disk or quota is full"))
		} else {
			awaitRoom(nil)
		}
		if seen.Record.Ended {
			failpoint.Here("agent-after-exit-file")
			return a.saveEnd(ctx, seen.Record)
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
	facts := a.facts()
	running := s.State == batch.Running || s.State == batch.Suspended || s.State == batch.Ending
	if running && a.stage() == journal.Submitted {
		failpoint.Here("agent-after-started")
		started := s.Start
		if started.IsZero() {
			started = now()
		}
		err := a.save(journal.Running, a.rt.Journal.PutUnsynced, func(d *entryData) {
			d.Facts.Started, d.Facts.Node, d.Facts.Reason = started.UTC(), s.Node, ""
		})
		if err != nil {
			return err
		}
		facts = a.facts()
	}
	if s.State == batch.Stuck {
		a.Slot.NoteStuck()
	}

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
	if end.Succeeded() {
		if err := a.steps.Workspace().Complete(a.onDisk().Prepared); err != nil {
			return err
		}
	}
	a.DeleteSecrets()
	a.auditEnd(end)
	return a.save(journal.Ended, a.rt.Journal.PutUnsynced, change)
}

// ending returns the change that stores how the job ended, and the versions of the software that it used. It reads
// their files first: a change runs with mu held, which polls need, and the file server may hang.
func (a *Attempt) ending(ctx context.Context, end batch.Record) func(*entryData) {
	plan := a.steps.Launch().Finish(ctx, *a.plan(), a.onDisk(), a.batchJob(), end)
	versions := launch.ReadVersions(a.Dir.Meta(), a.data.AskedVersions)
	return func(d *entryData) {
		d.End, d.Plan = &end, plan
		d.LeftBehind = d.LeftBehind || plan.SharesCopy()
		launch.AddRecord(&d.Facts, end)
		d.Facts.Software = slices.Concat(d.Facts.Software, versions)
		d.AskedVersions = nil // they are in Facts now
	}
}

// addUsage adds what the accounting of the batch system has measured. It arrives some time after the end of the job.
func (a *Attempt) addUsage(ctx context.Context) {
	a.mu.Lock()
	job, usage := a.job, a.data.Facts.Usage
	a.mu.Unlock()
	if job == nil || usage == nil {
		return // after a restart of the agent, the job is not followed any more
	}

	measured := job.Record(ctx)
	a.mu.Lock()
	defer a.mu.Unlock()
	complete := *usage
	complete.MaxRSSBytes = max(usage.MaxRSSBytes, measured.MaxRSSBytes)
	complete.CPUSeconds = max(usage.CPUSeconds, measured.CPUSeconds)
	if measured.Ran > 0 {
		complete.WallSeconds = measured.Ran.Seconds()
	}
	a.data.Facts.Usage = &complete
}

// CurrentUse answers siteapi.AboutUse.
func (a *Attempt) CurrentUse(ctx context.Context) (siteapi.JobAnswer, error) {
	a.mu.Lock()
	job := a.job
	a.mu.Unlock()
	if job == nil || a.stage() != journal.Running {
		return siteapi.JobAnswer{}, live.ErrNotRunning
	}
	return siteapi.JobAnswer{Use: job.CurrentUse(ctx)}, nil
}
