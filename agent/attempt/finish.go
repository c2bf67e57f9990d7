package attempt

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/upload"
	"consort/agent/client"
	"consort/agent/journal"
	"consort/shared/definition"
	"consort/shared/failpoint"
	"consort/shared/siteapi"
)

// errForgotten ends Run after everything of the attempt was removed.
var errForgotten = errors.New("the attempt is forgotten: it has ended, and was removed from the agent's journal")

// saveFinalMessage writes the last message to the journal before it is sent, so that it is the same after a restart.
func (a *Attempt) saveFinalMessage(stage journal.Stage, message any) error {
	data, err := json.Marshal(message)
	if err != nil {
		return fmt.Errorf("encode the last message: %w", err)
	}
	return a.save(stage, a.rt.Journal.Put, func(d *entryData) { d.Final = data })
}

// finalMessage decodes the last message. It returns false if there is none yet.
func (a *Attempt) finalMessage(into any) (bool, error) {
	a.mu.Lock()
	data := a.data.Final
	a.mu.Unlock()
	if len(data) == 0 {
		return false, nil
	}
	if err := json.Unmarshal(data, into); err != nil {
		return false, fmt.Errorf("decode the last message: %w", err)
	}
	return true, nil
}

// prepareCommit signs the fragment and saves the commit.
func (a *Attempt) prepareCommit(ctx context.Context, sent upload.Manifest) error {
	a.addUsage(ctx)
	facts := a.finalFacts(sent)
	fragment, err := a.signFragment(outcomeCommitted, sent.Hash, facts)
	if err != nil {
		return err
	}
	return a.saveFinalMessage(journal.Committing, siteapi.CommitRequest{
		Parts: sent.Parts, Hash: sent.Hash, Facts: facts, Fragment: fragment, StaySeconds: a.stayRoom().Seconds,
	})
}

// commit sends the commit, which makes the results visible. After a lost answer the same message is sent again.
func (a *Attempt) commit(ctx context.Context) error {
	var message siteapi.CommitRequest
	if _, err := a.finalMessage(&message); err != nil {
		return err
	}
	failpoint.Here("agent-before-commit")
	answer, err := a.rt.Client.Commit(ctx, a.Ref(), message)
	if client.IsTooLarge(err) && signedFiles(message.Facts.Files) != nil { // the results are more important
		return a.save(journal.Sealed, a.rt.Journal.PutUnsynced, func(d *entryData) { d.Final, d.Reads, d.Unobserved = nil, nil, "" })
	}
	if err != nil {
		return err
	}
	return a.finishAnswered(answer, journal.Committed)
}

// finishAnswered moves to the last stage, or to Cancelling if the user ended the job first.
func (a *Attempt) finishAnswered(answer siteapi.Answer, stage journal.Stage) error {
	if answer.Cancel {
		a.Cancel()
		return errEndRequested
	}
	// If a power cut destroys this entry, the message is sent again and gets the same answer.
	return a.save(stage, a.rt.Journal.PutUnsynced, func(d *entryData) { d.Final = nil })
}

// reportFailure reports that the attempt failed. Before that, it sends the logs and the outputs that exist.
func (a *Attempt) reportFailure(ctx context.Context) error {
	a.DeleteSecrets()

	var message siteapi.FailRequest
	exists, err := a.finalMessage(&message)
	if err != nil {
		return err
	}

	if !exists {
		if message, err = a.failRequest(ctx); err != nil {
			return err
		}
		if err := a.saveFinalMessage(journal.Failed, message); err != nil {
			return err
		}
	}

	answer, err := a.rt.Client.Fail(ctx, a.Ref(), message)
	if err != nil {
		return a.handleRefusal(ctx, journal.Failed, err)
	}
	return a.finishAnswered(answer, journal.Closed)
}

func (a *Attempt) failRequest(ctx context.Context) (siteapi.FailRequest, error) {
	defer a.reportSlowUpload(ctx)()
	failure := a.failure()
	if failure == nil {
		return siteapi.FailRequest{}, errors.New("the journal has no reason for the failure of the attempt")
	}

	a.observeReads(ctx)

	var incomplete upload.Manifest
	var err error
	outcome := outcomeFailed
	if failure.Class == definition.ClassStopped {
		failure = new(*failure)
		incomplete, err = a.sendCheckpoint(ctx, failure)
		if failure.Class == definition.ClassStopped { // otherwise it was the last part of a script
			outcome = outcomeStopped
			incomplete.IsCheckpoint = true
		}
	} else if !slices.Contains(a.Lease.RetryClasses, failure.Class) { // otherwise another attempt follows
		incomplete, err = a.sendIncompleteOutputs(ctx)
	}
	if err != nil {
		return siteapi.FailRequest{}, err
	}

	// After the outputs, because noteOutputs can add to the standard error.
	logs, err := a.storeLogsIfPossible(ctx)
	if err != nil {
		return siteapi.FailRequest{}, err
	}

	a.addUsage(ctx)
	facts := a.finalFacts(incomplete)
	facts.Logs = logs
	message := siteapi.FailRequest{
		Class: failure.Class, Code: failure.Code, Elsewhere: failure.Elsewhere, Refused: failure.Refused,
		Parts: incomplete.Parts, Hash: incomplete.Hash, Facts: facts, Credential: failure.Credential,
		PauseSeconds: failure.PauseSeconds, Message: siteapi.ReleasedMessage(failure.Code, failure.Message, a.rt.Site),
	}
	if !failure.Elsewhere { // otherwise the agent that continues the attempt signs a fragment
		message.Fragment, err = a.signFragment(outcome, incomplete.Hash, facts)
	}
	return message, err
}

func (a *Attempt) failure() *job.Failure {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.data.Failure
}

// needsNoReport reports whether the coordinators do not need the end of the attempt.
func (a *Attempt) needsNoReport() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.data.NoReport || a.order == orderForget
}

// forget removes everything of the attempt, except undelivered files at a personal site.
func (a *Attempt) forget(ctx context.Context) error {
	a.leaveBatchJob()
	if err := awaitRemoval(ctx, a.releaseFolder); err != nil {
		return err
	}
	a.steps.Workspace().Forget(a.onDisk().Prepared, a.stage() == journal.Committed)
	if err := a.rt.Journal.Delete(a.Lease.Job, a.Lease.Epoch); err != nil {
		return err
	}
	return errForgotten
}

// removalGrace is how long an agent that stops waits for the removal of a folder.
const removalGrace = 2 * time.Second

// awaitRemoval calls remove, which can take minutes and cannot be interrupted. If it gives up, the attempt stays in the
// journal, and the next start removes the rest.
func awaitRemoval(ctx context.Context, remove func() error) error {
	done := make(chan error, 1)
	go func() { done <- remove() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
	}
	select {
	case err := <-done:
		return err
	case <-time.After(removalGrace):
		return context.Cause(ctx)
	}
}

// awaitForget keeps the attempt's files until the coordinators forget the attempt. If the coordinators were restored
// from a backup, they may not have its end. Then it is reported again, with all files that are still here.
func (a *Attempt) awaitForget(ctx context.Context) error {
	failpoint.Here("agent-after-commit-before-cleanup")
	if a.currentOrder() != orderForget {
		err := a.awaitRepeat(ctx)
		if err == nil {
			return a.reportEndAgain()
		}
		if a.currentOrder() != orderForget {
			return err
		}
		return nil // the order has ended ctx, and a removal on a file server takes long; the next step does it
	}
	return a.forget(ctx)
}

// reportEndAgain returns to the stage before the last message.
func (a *Attempt) reportEndAgain() error {
	a.Logger.Warn("the coordinators have no record that the attempt ended; the agent reports its end again")
	stage := journal.Cancelling
	switch {
	case a.stage() == journal.Committed:
		stage = journal.Uploading
	case a.failure() != nil:
		stage = journal.Failed
	}
	a.resends = 0
	a.uploader.Resume()
	return a.save(stage, a.rt.Journal.PutUnsynced, func(d *entryData) { d.Final = nil })
}
