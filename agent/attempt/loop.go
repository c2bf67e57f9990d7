package attempt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/upload"
	"consort/agent/client"
	"consort/agent/journal"
	"consort/agent/journal/wal"
	"consort/shared/definition"
	"consort/shared/retry"
)

// errEndRequested ends a step because the coordinators cancelled or forgot the attempt.
var errEndRequested = errors.New("the coordinators ended the attempt")

// errForgotten ends Run after everything of the attempt was removed.
var errForgotten = errors.New("the attempt is forgotten: it has ended, and was removed from the agent's journal")

// Run runs the attempt until it is forgotten, and then returns nil. It returns an error when ctx ends or when the
// journal cannot be written any more. The attempt then stays in the journal as it is.
func (a *Attempt) Run(ctx context.Context) error {
	a.rt.running.Add(1)
	defer a.rt.running.Add(-1)
	defer a.steps.Close()
	defer a.turn.Leave()
	defer a.updateIntent(false)
	ctx, cancel := context.WithCancel(ctx)
	defer a.waits.wg.Wait()
	defer cancel()
	ctx = a.observeWaits(ctx, a.rt.Client.Report)
	noteError := retry.Observe(ctx)
	a.waits.setOutside(retry.Observe(ctx))
	defer a.waits.setOutside(nil)

	var pause retry.Backoff
	for {
		a.leaveOrderAfterSubmit()
		stage := a.stage()
		err := a.step(ctx, stage)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, wal.ErrBroken):
			return err
		case errors.Is(err, errForgotten):
			a.job.Slot.Remove()
			return nil
		}

		if err = a.handleStepError(stage, err); err == nil {
			// While outputs are sent again that the coordinators did not have, a step that succeeds is no progress yet.
			if next := a.stage(); a.resends == 0 || next != journal.Sealed && next != journal.Committing {
				pause.Reset()
				noteError(nil)
			}
			continue
		}
		if errors.Is(err, wal.ErrBroken) {
			return err
		}

		a.job.Logger.Warn("cannot complete a step of the attempt; trying again", "stage", stage, "error", err)
		noteError(err)
		a.rt.makeRoomAfter(err)
		if err := a.waitForRetry(ctx, &pause); err != nil {
			return err
		}
	}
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

	a.mu.Lock()
	a.endStep = stop // a call after this step does nothing
	pending := a.order
	a.mu.Unlock()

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
		defer a.rt.Batch.Expect(a.batchSpec())() // equal jobs wait for this one
		return a.prepareAndConfirm(ctx)
	case journal.Adopting:
		return a.findLostAttempt(ctx)
	case unclaimed:
		// After Forget, the job is cancelled and the folder removed. After ReportEndAgain, the attempt is left out of the
		// polls, so that the coordinators send its lease again, to be adopted.
		return cmp.Or(a.awaitRepeat(ctx), errForgotten)
	case journal.Submitting:
		return a.submit(ctx)
	case journal.Submitted, journal.Running:
		return a.awaitEnd(ctx)
	case journal.Ended:
		defer a.reportSlowUpload(ctx)()
		return a.checkResult(ctx)
	case journal.Uploading:
		defer a.reportSlowUpload(ctx)()
		return a.uploadResults(ctx)
	case journal.Sealed:
		defer a.reportSlowUpload(ctx)()
		return a.prepareCommit(ctx)
	case journal.Committing:
		return a.commit(ctx)
	case journal.Failed:
		return a.reportFailure(ctx)
	}
	return fmt.Errorf("the journal has the unknown stage %q", stage)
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
	return a.save(journal.Cancelling, a.rt.Journal.Put, func(r *record) {
		r.NoReport = r.NoReport || noReport
		r.Final = nil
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
		return errors.Join(err, a.save(journal.Uploading, a.rt.Journal.PutUnsynced, dropFinal))
	case errors.As(err, &failure):
	case client.IsFinal(err), upload.IsLastingRefusal(err):
		failure = job.Failf(definition.ClassTransfer, "the results of the job were refused: %v", err)
	default:
		return err
	}
	return a.save(journal.Failed, a.rt.Journal.Put, func(r *record) { r.Failure, r.Final = failure, nil })
}
