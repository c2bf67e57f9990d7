// Package attempt runs one attempt at a job at this site: it prepares the files, submits the job to the batch system,
// waits for its end, uploads the outputs and commits them. The journal has the attempt's stage. Each stage is in the
// journal before its work begins, so that an agent continues after a kill and starts no code twice.
//
// Package agent polls the coordinators. It creates, cancels and forgets attempts, and passes them the status of their
// batch jobs.
//
// The files, in the order in which an attempt uses them:
//
//   - attempt.go: from stage to stage, and what happens after an error
//   - prepare.go, inputs.go: the site's policy, and everything that is on disk before the job is submitted
//   - inputfolder.go, inputnames.go, inputlist.go: inputs that are folders, their names, and where they are
//   - data.go: inputs that are at the site already
//   - folder.go: the folder of an attempt
//   - submit.go, await.go: the batch job
//   - slurmjob.go, slurmlogs.go, slurmend.go: a job script that its owner's Slurm runs as sbatch would
//   - singleton.go: the order in which such job scripts are submitted
//   - running.go, snapshot.go: the files of a running job, for a user who watches it
//   - failure.go: whether the attempt failed, and in which class; node.go: what that says about its node
//   - part.go, checkpoint.go: when a code with checkpoints is stopped; the files that it saves, and finds again
//   - scriptpart.go, scriptrestore.go: the same for a script
//   - outputs.go, upload.go: find the outputs, compare them with the limits, upload and seal them
//   - workdir.go, written.go, home.go: what a script has written, also above its files and in its home directory
//   - undelivered.go, interrupted.go: files that a personal site keeps, and gives to the next attempt
//   - finish.go, cancel.go: the last message about the attempt
//   - queued.go: how long the attempt has waited, for the reports about batch queues
//   - recall.go: the coordinators want the attempt back, unless its code has started
//   - contact.go, stall.go: no coordinator answers, or none accepts the outputs
//   - waiting.go, refusal.go: errors that last become the job's reason; what is refused for good is left out
//   - lostjournal.go: an agent without its journal finds its jobs again
package attempt

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/launch"
	"consort/agent/attempt/live"
	"consort/agent/attempt/steps"
	"consort/agent/attempt/upload"
	"consort/agent/attempt/workspace"
	"consort/agent/batch"
	"consort/agent/batch/outlook"
	"consort/agent/client"
	"consort/agent/environment"
	"consort/agent/journal"
	"consort/agent/journal/wal"
	"consort/shared/definition"
	"consort/shared/retry"
	"consort/shared/siteapi"
)

// ErrLease means that a journal entry has no lease that this program can read.
var ErrLease = errors.New("this agent cannot read the lease (the description of the job that the coordinators sent)")

// errEndRequested ends a step because the coordinators cancelled or forgot the attempt.
var errEndRequested = errors.New("the coordinators ended the attempt")

// order is a request of the coordinators to end the attempt. A higher one replaces a lower one.
type order int

const (
	orderNone   order = iota
	orderCancel       // the user ended the job: stop it, and report its end
	orderForget       // the coordinators do not need the attempt any more: stop the job, and remove everything
)

// Attempt is one attempt. Run runs it; the other methods may be called at any time.
type Attempt struct {
	*job.Job
	Live *live.View
	rt   *Runtime

	mu       sync.Mutex
	entry    journal.Entry
	data     entryData
	order    order
	repeat   bool                    // the coordinators do not have the end that was reported
	endStep  context.CancelCauseFunc // ends the current step
	job      *batch.Job              // nil: it is not followed
	steps    *steps.Steps
	turn     *launch.Turn
	uploader *upload.Uploader

	isRecalled   bool   // this process has received a recall; guarded by mu
	moveReason   string // of that recall, if it is a move; guarded by mu
	returnReason string // of a recall that the site has begun itself; guarded by mu
	queue        queueFacts

	waits waits

	// Used by the goroutine of Run only.
	recovered       bool         // an earlier process may have done more than is in the journal
	unanswered      bool         // the last submit had no answer
	isSubmitted     bool         // the batch system has the job, even if the journal could not be written after that
	isEndAudited    bool         // see auditEnd
	submittedAgain  bool         // see submitAgain
	foundOutputs    []job.Output // nil: not searched yet
	slow            slowState
	incompleteTries int  // how often sendIncompleteOutputs has failed
	logTries        int  // see storeLogsIfPossible
	reportsBare     bool // the end is reported without outputs and logs; see handleRefusal
	resends         int  // see upload.MaxResends

	wake      chan struct{} // a value after a change of the batch job, or a new order
	confirmed chan struct{} // closed when the coordinators have confirmed the lease
}

// Accept writes a lease to the journal and returns its attempt. The caller must call Run, and, if Unconfirmed returns
// true, have the coordinators confirm the lease.
func Accept(rt *Runtime, lease siteapi.Lease) (*Attempt, error) {
	data, err := json.Marshal(lease)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrLease, err)
	}

	stage := journal.Leased
	if lease.Adopt {
		stage = journal.Adopting
	}

	a, err := FromEntry(rt, journal.Entry{Job: lease.Job, Epoch: lease.Epoch, Stage: stage, Lease: data})
	if err != nil {
		return nil, err
	}

	a.data.Facts = siteapi.Facts{AgentVersion: rt.Version, BatchSystem: rt.System}
	if !lease.Adopt {
		a.data.Facts.Accepted = now()
	}
	// If a power cut destroys the entry, nothing is lost: the coordinators send the lease again.
	a.recovered = lease.Adopt
	if err := a.save(stage, rt.Journal.PutUnsynced, nil); err != nil {
		a.Slot.Remove()
		a.turn.Leave()
		return nil, err
	}

	return a, nil
}

// FromEntry returns the attempt of a journal entry, and adds it to the site's slots.
func FromEntry(rt *Runtime, entry journal.Entry) (*Attempt, error) {
	a := &Attempt{
		Job: &job.Job{Services: &rt.Services, Notes: new(job.Notes)}, rt: rt, entry: entry, recovered: true,
		wake: make(chan struct{}, 1), confirmed: make(chan struct{}),
	}

	if err := json.Unmarshal(entry.Lease, &a.Lease); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrLease, err)
	}
	if a.Lease.Job != entry.Job || a.Lease.Epoch != entry.Epoch {
		return nil, fmt.Errorf("%w: it is for job %s epoch %d, but the journal entry is for job %s epoch %d",
			ErrLease, a.Lease.Job, a.Lease.Epoch, entry.Job, entry.Epoch)
	}

	if len(entry.Data) > 0 {
		if err := json.Unmarshal(entry.Data, &a.data); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrLease, err)
		}
	}

	a.Notes.Restore(a.data.Facts.CodedNotes())
	a.Notes.Limit(entry.Stage == journal.Leased)
	a.turn = rt.order.Join(a.Lease.Created)
	a.steps = steps.New(a.Job, a.turn)
	a.Live = live.New(a.steps, func() (*workspace.OnDisk, bool) { return a.onDisk(), a.stage() == journal.Running })
	a.uploader = &upload.Uploader{Job: a.Job, Node: a.uploadNode, SaveNode: a.setUploadNode}
	if entry.Stage != journal.Leased {
		a.uploader.Resume()
	}
	a.Installer = &job.InstallHooks{
		Waits: a.notePackageWait, Working: a.noteInstalling, Started: a.auditInstaller,
		IsAbandoned: func() bool { return a.currentOrder() != orderNone || a.isRecalling() },
	}
	if a.data.MayRun {
		a.steps.Resume(a.data.Prepared, a.data.Plan)
	}
	a.queue = queueFactsOf(&a.data)
	a.Slot = rt.Slots.Add(a.Ref(), slotNeeds(&a.Lease, &a.data), slotPhase(entry.Stage, &a.data))
	if !isUnconfirmed(entry.Stage) {
		close(a.confirmed)
	}

	a.Dir = jobdir.Of(rt.WorkFolder, a.Ref())
	a.Logger = rt.Logger.With("job", a.Lease.Job, "epoch", a.Lease.Epoch)

	return a, nil
}

// Info returns what a poll reports about the attempt.
func (a *Attempt) Info() siteapi.AttemptInfo {
	a.mu.Lock()
	defer a.mu.Unlock()

	info := siteapi.AttemptInfo{
		Job: a.Lease.Job, Epoch: a.Lease.Epoch, Stage: string(a.entry.Stage),
		Cancelling: a.order != orderNone || a.entry.Stage == journal.Cancelling, Watching: a.Live.IsWatching(),
		Done: isReported(a.entry.Stage), Recallable: a.isRecallable(),
	}

	if since := a.waitsSince(); !since.IsZero() {
		info.WaitSeconds = outlook.WaitSeconds(time.Since(since))
	}
	if a.job != nil && a.data.Facts.Ended.IsZero() {
		info.RunSeconds = int64(a.job.Verdict().Ran.Seconds())
	}

	return info
}

// Forgotten reports whether the coordinators do not need the attempt any more. It is only being removed then.
func (a *Attempt) Forgotten() bool { return a.currentOrder() == orderForget }

// isReported reports whether the coordinators have the end of the attempt, so that only their permission to remove it
// is missing.
func isReported(stage journal.Stage) bool {
	return stage == journal.Committed || stage == journal.Closed || stage == unclaimed
}

// Cancel makes the attempt stop its job, because the user ended it.
func (a *Attempt) Cancel() { a.setOrder(orderCancel) }

// Forget makes the attempt stop its job and remove everything.
func (a *Attempt) Forget() { a.setOrder(orderForget) }

// ReportEndAgain makes the attempt report its end again, because the coordinators do not have it.
func (a *Attempt) ReportEndAgain() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !isReported(a.entry.Stage) {
		return // it is being repeated already
	}
	a.repeat = true
	a.wakeUp()
}

func (a *Attempt) setOrder(o order) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if o <= a.order {
		return
	}
	a.order = o
	if a.endStep != nil {
		a.endStep(errEndRequested)
	}
	a.wakeUp()
}

// wakeUp wakes the goroutine of Run if it waits for its batch job or an order.
func (a *Attempt) wakeUp() {
	select {
	case a.wake <- struct{}{}:
	default:
	}
}

// Run runs the attempt until it is forgotten, and then returns nil. It returns an error when ctx ends or when the
// journal cannot be written any more. The attempt then stays in the journal as it is.
func (a *Attempt) Run(ctx context.Context) error {
	a.rt.running.Add(1)
	defer a.rt.running.Add(-1)
	defer a.steps.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer a.waits.wg.Wait()
	defer cancel()
	ctx = a.observeWaits(ctx, a.rt.Client.Report)
	noteError := retry.Observe(ctx)
	a.waits.setOutside(retry.Observe(ctx))
	defer a.waits.setOutside(nil)

	defer a.turn.Leave()

	var pause retry.Backoff
	for {
		stage := a.stage()
		if stage != journal.Leased && stage != journal.Submitting {
			a.turn.Leave()
		}
		err := a.step(ctx, stage)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, wal.ErrBroken):
			return err
		case errors.Is(err, errForgotten):
			a.Slot.Remove()
			return nil
		}

		if err = a.handleStepError(stage, err); err == nil {
			if !a.isResending() {
				pause.Reset()
				noteError(nil)
			}
			continue
		}
		if errors.Is(err, wal.ErrBroken) {
			return err
		}

		a.Logger.Warn("cannot complete a step of the attempt; trying again", "stage", stage, "error", err)
		noteError(err)
		a.ClearCacheAfter(err)
		if err := a.waitForRetry(ctx, &pause); err != nil {
			return err
		}
	}
}

// isResending reports whether outputs are sent again that the coordinators did not have. Then a step that succeeds is
// no progress yet.
func (a *Attempt) isResending() bool {
	stage := a.stage()
	return a.resends > 0 && (stage == journal.Sealed || stage == journal.Committing)
}

// waitForRetry waits before a step is repeated. A new order or a recall ends the wait.
func (a *Attempt) waitForRetry(ctx context.Context, pause *retry.Backoff) error {
	before := a.currentOrder()
	wasRecalling := a.isRecalling()
	timer := time.NewTimer(pause.Next())
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-a.wake:
			if a.currentOrder() != before || a.isRecalling() != wasRecalling {
				return nil
			}
		}
	}
}

// step does the work of a stage and moves the attempt to the next one. A new order or a recall ends it.
func (a *Attempt) step(ctx context.Context, stage journal.Stage) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)

	pending := a.setEndStep(stop)
	defer a.setEndStep(nil)

	switch stage {
	case journal.Cancelling:
		return a.stopAndClose(ctx)
	case journal.Committed, journal.Closed:
		a.steps.Workspace().Close()
		return a.awaitForget(ctx)
	}

	if pending != orderNone {
		return errEndRequested
	}

	err := a.advance(ctx, stage)
	if errors.Is(context.Cause(ctx), errRecalled) && !errors.Is(err, wal.ErrBroken) {
		return nil // the interruption is no failure; if the attempt stays, the step is repeated
	}
	return err
}

// advance does the next step of an attempt that the coordinators have not ended.
func (a *Attempt) advance(ctx context.Context, stage journal.Stage) error {
	if a.isRecalling() {
		return a.continueRecall(ctx)
	}

	switch stage {
	case journal.Leased:
		defer a.expectSubmit()()
		return a.prepareAndConfirm(ctx)
	case journal.Adopting:
		return a.findLostAttempt(ctx)
	case unclaimed:
		return a.awaitClaim(ctx)
	case journal.Submitting:
		return a.submit(ctx)
	case journal.Submitted, journal.Running:
		return a.awaitEnd(ctx)
	case journal.Ended:
		defer a.reportSlowUpload(ctx)()
		a.observeReads(ctx)
		return a.checkResult(ctx)
	case journal.Uploading:
		defer a.reportSlowUpload(ctx)()
		return a.upload(ctx)
	case journal.Sealed:
		defer a.reportSlowUpload(ctx)()
		return a.sendManifestThenCommit(ctx)
	case journal.Committing:
		return a.commit(ctx)
	case journal.Failed:
		return a.reportFailure(ctx)
	}
	return fmt.Errorf("the journal has the unknown stage %q", stage)
}

// setEndStep sets the function by which a new order ends the current step. It returns the order that there is
// already.
func (a *Attempt) setEndStep(stop context.CancelCauseFunc) order {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.endStep = stop
	return a.order
}

// handleStepError moves the attempt to the stage that follows from an error of a step. It returns the error when the
// same step must be repeated.
func (a *Attempt) handleStepError(stage journal.Stage, err error) error {
	if err == nil || stage == journal.Closed || stage == journal.Committed {
		return err
	}
	order, isStale := a.currentOrder(), client.IsStale(err)

	switch {
	case order == orderForget:
		return a.saveForgotten(stage)
	case stage == journal.Cancelling && isStale:
		return a.saveCancelling(true)
	case stage == journal.Cancelling:
		return err
	case order == orderCancel, isStale:
		// A stale attempt is closed, too: the user may have ended the job, and then the coordinators wait for the
		// close. If not, they refuse the close as stale.
		return a.saveCancelling(false)
	case stage == journal.Failed:
		return err
	}
	return a.handleFailure(err)
}

// saveForgotten moves an attempt that the coordinators do not need any more to the stage that removes it.
func (a *Attempt) saveForgotten(stage journal.Stage) error {
	switch stage {
	case journal.Committing:
		// The commit was successful: the answer to a poll came before that to the commit.
		return a.save(journal.Committed, a.rt.Journal.PutUnsynced, nil)
	case journal.Failed:
		return a.save(journal.Closed, a.rt.Journal.PutUnsynced, nil)
	}
	return a.saveCancelling(true)
}

// saveCancelling moves the attempt to the stage that stops its job. With noReport, the end is not reported.
func (a *Attempt) saveCancelling(noReport bool) error {
	return a.save(journal.Cancelling, a.rt.Journal.Put, func(d *entryData) {
		d.NoReport = d.NoReport || noReport
		d.Final = nil
	})
}

// handleFailure moves the attempt to the stage Failed after an error that repeating the step cannot correct.
func (a *Attempt) handleFailure(err error) error {
	var failure *job.Failure
	switch {
	case client.IsIncomplete(err) && a.resends < upload.MaxResends:
		a.resends++
		// The coordinators do not have all files, for example after the loss of a node. Upload them again, after a
		// pause.
		return errors.Join(err, a.save(journal.Uploading, a.rt.Journal.PutUnsynced, func(d *entryData) { d.Final = nil }))
	case errors.As(err, &failure):
	case client.IsFinal(err), upload.IsLastingRefusal(err):
		failure = job.Failf(definition.ClassTransfer, "the results of the job were refused: %v", err)
	default:
		return err
	}
	return a.save(journal.Failed, a.rt.Journal.Put, func(d *entryData) { d.Failure, d.Final = failure, nil })
}

func (a *Attempt) currentOrder() order {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.order
}

// removeFolder deletes the attempt's folder.
func (a *Attempt) removeFolder() error {
	if a.rt.Keep {
		environment.Release(string(a.Dir))
		return nil
	}
	return a.Dir.RemoveAll()
}
