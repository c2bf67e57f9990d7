package attempt

import (
	"context"
	"errors"
	"slices"

	"golang.org/x/sync/errgroup"

	"consort/agent/attempt/job"
	"consort/agent/attempt/upload"
	"consort/agent/journal"
	"consort/agent/staging"
	"consort/agent/stay"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// upload sends outputs and logs, has the outputs sealed, and writes the manifest.
func (a *Attempt) upload(ctx context.Context) error {
	outputs, isRepeated := a.data.Previous(a.Dir)
	if !isRepeated {
		var err error
		if outputs, err = a.findOutputs(ctx); err != nil {
			return a.asLostOutputs(err)
		}
		if outputs, err = a.uploader.KeepAtSite(ctx, job.Outputs{Dir: a.work(), Files: outputs}, a.stayRoom()); err != nil {
			return err
		}
	}

	var files []job.Output
	var logs []siteapi.Log
	g, gctx := errgroup.WithContext(ctx)
	g.Go(func() (err error) {
		files, err = a.send(gctx, a.uploader.SendAndKeep, outputs)
		return err
	})
	g.Go(func() (err error) {
		logs, err = a.uploader.Logs(gctx, a.work())
		return err
	})
	if err := g.Wait(); err != nil && isRepeated {
		return a.asLostOutputs(err)
	} else if err != nil {
		return err
	}

	sealed, err := upload.Store(a.Dir, files)
	if err != nil {
		return err
	}
	return a.save(journal.Sealed, a.rt.Journal.PutUnsynced, func(d *entryData) { d.Facts.Logs, d.Sealed = logs, sealed })
}

// asLostOutputs turns a Failure for missing outputs into one of the site: when the job ended, they were complete.
func (a *Attempt) asLostOutputs(err error) error {
	var failure *job.Failure
	if !errors.As(err, &failure) || failure.Class != definition.ClassDefinition {
		return err
	}
	return job.Failf(definition.ClassLost, "site %s has lost outputs of the job: %s", a.rt.Site, failure.Message)
}

// send sends files by a method of the Uploader, and adds the transfer to the facts.
func (a *Attempt) send(
	ctx context.Context, send func(context.Context, job.Outputs) (upload.Sent, error), files []job.Output,
) ([]job.Output, error) {
	sent, err := send(ctx, job.Outputs{Dir: a.work(), Files: files, MayChange: a.plan().SharesCopy()})
	if errors.Is(err, staging.ErrChanged) {
		a.foundOutputs = nil // the step is repeated without that file
	}
	if err != nil {
		return nil, err
	}
	a.setTransferOut(sent.Transfer)
	return sent.Files, nil
}

// sendManifest sends the list of outputs, unless the user ends the job meanwhile.
func (a *Attempt) sendManifest(ctx context.Context, files []job.Output) (upload.Manifest, error) {
	return a.uploader.SendManifest(ctx, files, func() error {
		if a.stage() == journal.Cancelling {
			return nil
		}
		a.Cancel()
		return errEndRequested
	})
}

// setTransferOut stores the transfer of the outputs. The next save writes it to the journal.
func (a *Attempt) setTransferOut(sent siteapi.Transfer) {
	a.mu.Lock()
	defer a.mu.Unlock()
	in := slices.DeleteFunc(slices.Clone(a.data.Facts.Transfers), func(t siteapi.Transfer) bool { return t.Out })
	a.data.Facts.Transfers = append(in, sent)
}

func (a *Attempt) uploadNode() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.data.UploadNode
}

func (a *Attempt) setUploadNode(node string) error {
	if node == a.uploadNode() {
		return nil
	}
	return a.save(a.stage(), a.rt.Journal.PutUnsynced, func(d *entryData) { d.UploadNode = node })
}

// sendManifestThenCommit sends the manifest and prepares the commit. Until the commit, users do not see the outputs.
func (a *Attempt) sendManifestThenCommit(ctx context.Context) error {
	files, err := a.data.Sealed.Read(a.Dir)
	if err != nil {
		a.Logger.Warn("cannot read the manifest (the list of the job's output files); sending the outputs again", "error", err)
		return a.save(journal.Uploading, a.rt.Journal.PutUnsynced, nil)
	}
	sent, err := a.sendManifest(ctx, files)
	if err != nil {
		return err
	}
	return a.prepareCommit(ctx, sent)
}

func (a *Attempt) stayRoom() stay.Room {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.data.StayRoom
}
