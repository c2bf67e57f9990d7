package attempt

import (
	"context"
	"errors"

	"consort/agent/attempt/job"
	"consort/agent/attempt/upload"
	"consort/agent/client"
	"consort/shared/siteapi"
)

// This file sends what a job has left that did not succeed: its outputs or its checkpoint, and its logs. None of them may
// keep the attempt from ending.

// maxLogTries is how often the agent tries to read its logs.
const maxLogTries = 8

// maxIncompleteTries is how often the agent tries to send the outputs of a job that did not succeed.
const maxIncompleteTries = 8

// sendIncompleteOutputs sends the outputs that exist of a job that did not succeed. An error means that the caller
// tries again later. After maxIncompleteTries it returns an empty manifest, and the end of the attempt is reported
// without outputs.
func (a *Attempt) sendIncompleteOutputs(ctx context.Context) (upload.Manifest, error) {
	if a.record().End == nil || a.incompleteTries >= maxIncompleteTries {
		return upload.Manifest{}, nil // the code never ran, or sending has failed too often
	}

	sent, err := a.trySendIncomplete(ctx)
	if err == nil || ctx.Err() != nil || client.IsStale(err) || errors.Is(err, errEndRequested) {
		return sent, err
	}

	a.incompleteTries++
	var failure *job.Failure
	if errors.As(err, &failure) || upload.IsLastingRefusal(err) || a.incompleteTries == maxIncompleteTries {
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
	if err := a.onDisk().CheckOutputLimits(found.Files); err != nil {
		return upload.Manifest{}, err
	}
	sent, _, err := a.sendWithManifest(ctx, a.uploader.Send, found.Files)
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
		if a.logTries < maxLogTries {
			return siteapi.Facts{}, err
		}
		a.job.Notes.Add("the logs are not stored: %v", err)
	}

	facts := a.finalFacts(ctx, sent)
	facts.Logs = logs
	return facts, nil
}
