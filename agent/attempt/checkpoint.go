package attempt

import (
	"context"
	"errors"

	"consort/agent/attempt/job"
	"consort/agent/attempt/upload"
	"consort/agent/client"
)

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

	sent := upload.Manifest{IsWhole: true}
	if len(files) > 0 {
		if files, err = a.send(ctx, a.uploader.SendAndKeep, files); err != nil { // the next part may run here
			return upload.Manifest{}, err
		}
		if sent, err = a.sendManifest(ctx, files); err != nil {
			return upload.Manifest{}, err
		}
	}
	end, err := parts.PartStored(ctx, bundle, e, *stop, files)
	if err == nil {
		*stop = *end
	}
	return sent, err
}
