package attempt

import (
	"context"
	"errors"
	"slices"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/launch"
	"consort/agent/attempt/upload"
	"consort/agent/client"
	"consort/agent/journal"
	"consort/agent/staging"
	"consort/shared/definition"
	"consort/shared/retry"
	"consort/shared/siteapi"
)

// This file has the stages of a job that has not succeeded: Failed and Cancelling. They send what the job has left: its
// outputs or its checkpoint, and its logs. None of these may keep the attempt from ending.

// reportFailure reports that the attempt failed. Before that, it sends the logs and the outputs that exist.
func (a *Attempt) reportFailure(ctx context.Context) error {
	a.job.DeleteSecrets()

	var message siteapi.FailRequest
	if err := a.loadFinal(&message, func() (any, error) { return a.failRequest(ctx) }); err != nil {
		return err
	}
	answer, err := a.rt.Client.Fail(ctx, a.Ref(), message)
	if err != nil {
		return a.handleRefusal(ctx, journal.Failed, err)
	}
	return a.finishAnswered(answer, journal.Closed)
}

func (a *Attempt) failRequest(ctx context.Context) (siteapi.FailRequest, error) {
	defer a.reportSlowUpload(ctx)()
	failure := a.record().Failure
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
		if failure.Class == definition.ClassStopped { // otherwise no part can follow
			outcome = outcomeStopped
			incomplete.IsCheckpoint = true
		}
	} else if !slices.Contains(a.job.Lease.RetryClasses, failure.Class) { // otherwise another attempt follows
		incomplete, err = a.sendIncompleteOutputs(ctx)
	}
	if err != nil {
		return siteapi.FailRequest{}, err
	}

	facts, err := a.factsWithLogs(ctx, incomplete)
	if err != nil {
		return siteapi.FailRequest{}, err
	}
	message := siteapi.FailRequest{
		Class: failure.Class, Code: failure.Code, Elsewhere: failure.Elsewhere, Refused: failure.Refused,
		Parts: incomplete.Parts, Hash: incomplete.Hash, Facts: facts, Credential: failure.Credential,
		PauseSeconds: failure.PauseSeconds, Message: failure.Message,
	}
	if !failure.Elsewhere { // otherwise the agent that continues the attempt signs a fragment
		message.Fragment, err = a.rt.signFragment(a.onDisk(), outcome, incomplete.Hash, facts)
	}
	return message, err
}

// stopAndClose stops the job, and reports the end of the cancelled attempt.
func (a *Attempt) stopAndClose(ctx context.Context) error {
	if err := a.stopJob(ctx); err != nil {
		return err
	}

	a.job.DeleteSecrets()
	if a.record().NoReport || a.Forgotten() {
		return a.forget(ctx)
	}

	var message siteapi.CloseRequest
	if err := a.loadFinal(&message, func() (any, error) { return a.closeRequest(ctx) }); err != nil {
		return err
	}
	_, err := a.rt.Client.CloseAttempt(ctx, a.Ref(), message)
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
	launch.NoteStop(a.job)
	left, err := a.sendIncompleteOutputs(ctx)
	if err != nil {
		return siteapi.CloseRequest{}, err
	}
	facts, err := a.factsWithLogs(ctx, left)
	if err != nil {
		return siteapi.CloseRequest{}, err
	}
	fragment, err := a.rt.signFragment(a.onDisk(), outcomeCancelled, left.Hash, facts)
	return siteapi.CloseRequest{Parts: left.Parts, Hash: left.Hash, Facts: facts, Fragment: fragment}, err
}

// bareReportPause is the time after which a report is repeated that nothing more can be taken from.
const bareReportPause = 5 * time.Minute

// handleRefusal handles the error of a fail or close report. If the coordinators do not have all of its files, these
// are sent again. After another refusal, the report is made anew without files and logs. Only if even that is refused,
// it is repeated from time to time, because nothing else can end the job.
func (a *Attempt) handleRefusal(ctx context.Context, stage journal.Stage, err error) error {
	switch {
	case !job.IsRefusal(err):
		return err
	case a.reportsBare:
		a.job.Logger.Error("the coordinators refused the report of how the attempt ended; trying again", "error", err)
		observe := retry.Observe(ctx)
		defer observe(nil)
		observe(retry.Expected("cannot report the end of the job: " + err.Error()))
		return errors.Join(err, retry.Sleep(ctx, bareReportPause))
	case client.IsIncomplete(err) && a.incompleteTries < maxIncompleteTries:
		a.incompleteTries++
	default:
		a.job.Notes.Add("outputs and logs are not stored: %v", err)
		a.reportsBare, a.incompleteTries = true, maxIncompleteTries
	}
	return errors.Join(err, a.save(stage, a.rt.Journal.PutUnsynced, dropFinal))
}

// maxIncompleteTries is how often the agent tries to send the outputs of such a job, and likewise its logs.
const maxIncompleteTries = 8

// sendIncompleteOutputs sends the outputs that exist of a job that did not succeed. An error means that the caller
// tries again later. After maxIncompleteTries it returns an empty manifest, and the end of the attempt is reported
// without outputs.
func (a *Attempt) sendIncompleteOutputs(ctx context.Context) (upload.Manifest, error) {
	if a.record().End == nil || a.incompleteTries >= maxIncompleteTries {
		return upload.Manifest{}, nil // the code never ran, or sending has failed too often
	}
	if !a.job.HasLease() && !a.job.Dir.HasStarted() {
		return upload.Manifest{}, nil // nothing of the attempt is here
	}

	sent, err := a.trySendIncomplete(ctx)
	if err == nil || ctx.Err() != nil || client.IsStale(err) || errors.Is(err, errEndRequested) {
		return sent, err
	}

	a.incompleteTries++
	var failure *job.Failure
	abortWouldWait := a.stage() == journal.Cancelling && errors.Is(err, staging.ErrNoRoom) && !errors.Is(err, staging.ErrElsewhere)
	if errors.As(err, &failure) || upload.IsLastingRefusal(err) || abortWouldWait || a.incompleteTries == maxIncompleteTries {
		a.job.Notes.Add("the outputs are not stored: %v", err)
		a.incompleteTries = maxIncompleteTries
		a.job.Logger.Warn("cannot upload the outputs of an unsuccessful job; reporting its end without them", "error", err)
		return upload.Manifest{}, nil
	}
	return upload.Manifest{}, err
}

func (a *Attempt) trySendIncomplete(ctx context.Context) (upload.Manifest, error) {
	found, err := a.collect(ctx)
	if err != nil {
		return upload.Manifest{}, err
	}
	bundle, err := a.steps.Load(ctx)
	if err != nil {
		return upload.Manifest{}, err
	}
	e := a.ended()
	files := e.WithinLimits(bundle.Definition, found.Files)
	a.keepFindings(e)

	sent, _, err := a.sendWithManifest(ctx, a.uploader.Send, files)
	return sent, err
}

// sendWithManifest is send and sendManifest. It also returns the files with their hashes.
func (a *Attempt) sendWithManifest(ctx context.Context, send sender, files []job.Output) (upload.Manifest, []job.Output, error) {
	if len(files) == 0 {
		return upload.Manifest{IsWhole: true}, nil, nil
	}
	files, err := a.send(ctx, send, files)
	if err != nil || len(files) == 0 {
		return upload.Manifest{}, nil, err
	}
	sent, err := a.sendManifest(ctx, files)
	return sent, files, err
}

// sendCheckpoint sends the checkpoint of a part that has ended. An error means that the caller tries again later. If
// that is of no use, the manifest is empty, and the failure gets the reason.
func (a *Attempt) sendCheckpoint(ctx context.Context, stop *job.Failure) (upload.Manifest, error) {
	if !stop.HasCheckpoint {
		return upload.Manifest{}, nil
	}
	sent, err := upload.Manifest{}, errors.New("the coordinators have refused the checkpoint")
	if a.incompleteTries < maxIncompleteTries {
		sent, err = a.trySendCheckpoint(ctx, stop)
		if client.IsIncomplete(err) {
			a.incompleteTries++
		}
		var failure *job.Failure
		if ctx.Err() != nil || client.IsStale(err) || !errors.As(err, &failure) && !upload.IsLastingRefusal(err) {
			return sent, err
		}
	}
	*stop = *a.steps.Checkpointer().PartLost(a.ended(), *stop, err)
	return upload.Manifest{}, nil
}

func (a *Attempt) trySendCheckpoint(ctx context.Context, stop *job.Failure) (upload.Manifest, error) {
	bundle, err := a.steps.Load(ctx)
	if err != nil {
		return upload.Manifest{}, err
	}
	parts, e := a.steps.Checkpointer(), a.ended()
	files, err := parts.CollectPart(ctx, bundle, e)
	a.keepFindings(e)
	if err != nil {
		return upload.Manifest{}, err
	}

	sent, files, err := a.sendWithManifest(ctx, a.uploader.SendAndKeep, files) // the next part may run here
	if err != nil {
		return sent, err
	}
	end, err := parts.PartStored(ctx, bundle, e, *stop, files)
	if err == nil {
		*stop = *end
	}
	return sent, err
}

// factsWithLogs sends the logs, and returns the facts for the last message. It takes the manifest, because collecting the
// outputs can add to the standard error.
func (a *Attempt) factsWithLogs(ctx context.Context, sent upload.Manifest) (siteapi.Facts, error) {
	var logs []siteapi.Log
	var err error
	if !a.reportsBare {
		logs, err = a.uploader.Logs(ctx, a.onDisk().Work())
	}
	if err != nil {
		if ctx.Err() != nil || client.IsStale(err) {
			return siteapi.Facts{}, err
		}
		a.logTries++
		if a.logTries < maxIncompleteTries {
			return siteapi.Facts{}, err
		}
		a.job.Notes.Add("the logs are not stored: %v", err)
	}

	return a.finalFacts(ctx, sent, logs)
}

// observeReads comes before the files are collected, and is also needed if they are not.
func (a *Attempt) observeReads(ctx context.Context) {
	e := a.ended()
	a.steps.Workspace().Observe(ctx, e)
	a.keepFindings(e)
}
