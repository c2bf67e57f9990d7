package attempt

import (
	"context"

	"consort/agent/attempt/launch"
	"consort/agent/client"
	"consort/agent/journal"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// stopJob cancels the batch job, and waits until no process of the attempt is left.
func (a *Attempt) stopJob(ctx context.Context) error {
	if !a.mayRun() {
		return nil
	}

	job := a.batchJob()
	job.Cancel()
	for {
		if end := job.Verdict().Record; end.Ended {
			a.auditEnd(end)
			return a.save(a.stage(), a.rt.Journal.PutUnsynced, a.ending(ctx, end))
		}
		select {
		case <-a.wake:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// mayRun reports whether the code may be running, or start later.
func (a *Attempt) mayRun() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.data.MayRun && a.data.Facts.Ended.IsZero()
}

// stopAndClose stops the job, and reports the end of the cancelled attempt.
func (a *Attempt) stopAndClose(ctx context.Context) error {
	if err := a.stopJob(ctx); err != nil {
		return err
	}

	a.DeleteSecrets()
	if a.needsNoReport() {
		return a.forget(ctx)
	}

	var message siteapi.CloseRequest
	exists, err := a.finalMessage(&message)
	if err != nil {
		return err
	}

	if !exists {
		if message, err = a.closeRequest(ctx); err != nil {
			return err
		}
		if err := a.saveFinalMessage(journal.Cancelling, message); err != nil {
			return err
		}
	}

	_, err = a.rt.Client.CloseAttempt(ctx, a.Ref(), message)
	if client.IsNotCancelled(err) {
		_, err = a.rt.Client.Fail(ctx, a.Ref(), siteapi.FailRequest{
			Class: definition.ClassLost, Parts: message.Parts, Hash: message.Hash, Facts: message.Facts,
			Message: "site " + a.rt.Site + " stopped the job because the coordinators asked it to, but the " +
				"coordinators no longer have a record of why they asked",
		})
	}
	if err != nil {
		return a.handleRefusal(ctx, journal.Cancelling, err)
	}
	return a.save(journal.Closed, a.rt.Journal.PutUnsynced, nil)
}

func (a *Attempt) closeRequest(ctx context.Context) (siteapi.CloseRequest, error) {
	defer a.reportSlowUpload(ctx)()
	a.observeReads(ctx)
	launch.NoteStop(a.Job)
	left, err := a.sendIncompleteOutputs(ctx)
	if err != nil {
		return siteapi.CloseRequest{}, err
	}
	// After the outputs, because noteOutputs can add to the standard error.
	logs, err := a.storeLogsIfPossible(ctx)
	if err != nil {
		return siteapi.CloseRequest{}, err
	}

	a.addUsage(ctx)
	facts := a.finalFacts(left)
	facts.Logs = logs
	fragment, err := a.signFragment(outcomeCancelled, left.Hash, facts)
	return siteapi.CloseRequest{Parts: left.Parts, Hash: left.Hash, Facts: facts, Fragment: fragment}, err
}
