package attempt

import (
	"context"
	"errors"

	"consort/agent/attempt/job"
	"consort/agent/attempt/upload"
	"consort/agent/attempt/workspace"
	"consort/agent/client"
)

// findOutputs returns the outputs of the job, or a Failure if a required one is missing or a limit is exceeded.
func (a *Attempt) findOutputs(ctx context.Context) ([]job.Output, error) {
	if a.foundOutputs != nil {
		return a.foundOutputs, nil
	}

	found, err := a.collect(ctx)
	if err != nil {
		return nil, err
	}
	a.foundOutputs, err = a.onDisk().Whole(found)
	return a.foundOutputs, err
}

func (a *Attempt) collect(ctx context.Context) (workspace.Collected, error) {
	e := a.ended()
	defer a.keepFindings(e)
	return a.steps.Collect(ctx, e)
}

// maxIncompleteTries is how often the agent tries to send the outputs of a job that did not succeed.
const maxIncompleteTries = 8

// sendIncompleteOutputs sends the outputs that exist of a job that did not succeed. An error means that the caller
// tries again later. After maxIncompleteTries it returns an empty manifest, and the end of the attempt is reported
// without outputs.
func (a *Attempt) sendIncompleteOutputs(ctx context.Context) (upload.Manifest, error) {
	if a.end() == nil || a.incompleteTries >= maxIncompleteTries {
		return upload.Manifest{}, nil // the code never ran, or sending has failed too often
	}

	sent, err := a.trySendIncomplete(ctx)
	if err == nil || ctx.Err() != nil || client.IsStale(err) || errors.Is(err, errEndRequested) {
		return sent, err
	}

	a.incompleteTries++
	var failure *job.Failure
	if errors.As(err, &failure) || upload.IsLastingRefusal(err) || a.incompleteTries == maxIncompleteTries {
		a.Notes.Add("the outputs are not stored: %v", err)
		a.incompleteTries = maxIncompleteTries
		a.Logger.Warn("cannot upload the outputs of an unsuccessful job; reporting its end without them", "error", err)
		return upload.Manifest{}, nil
	}
	return upload.Manifest{}, err
}

func (a *Attempt) trySendIncomplete(ctx context.Context) (upload.Manifest, error) {
	found, err := a.collect(ctx)
	if err != nil {
		return upload.Manifest{}, err
	}
	outputs := found.Files
	if len(outputs) == 0 {
		return upload.Manifest{IsWhole: true}, nil
	}
	if err := a.onDisk().CheckOutputLimits(outputs); err != nil {
		return upload.Manifest{}, err
	}
	var files []job.Output
	if files, err = a.send(ctx, a.uploader.Send, outputs); err != nil || len(files) == 0 {
		return upload.Manifest{}, err
	}
	return a.sendManifest(ctx, files)
}
