package attempt

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"consort/agent/attempt/job"
	"consort/agent/attempt/upload"
	"consort/agent/attempt/workspace"
	"consort/agent/client"
	"consort/agent/journal"
	"consort/agent/staging"
	"consort/shared/definition"
	"consort/shared/failpoint"
	"consort/shared/siteapi"
)

// checkResult decides after the end of the job whether the attempt failed. If it did not, the outputs are uploaded next.
func (a *Attempt) checkResult(ctx context.Context) error {
	r := a.record()
	if r.End == nil {
		return job.Failf(definition.ClassSiteTransient, "the site has no information on how the job ended")
	}
	e := a.ended()
	outputs, err := a.steps.CheckResult(ctx, r.Plan, e)
	a.keepFindings(e)
	a.judgeNode(*r.End, err)
	if err != nil {
		return err
	}
	a.foundOutputs = outputs
	return a.save(journal.Uploading, a.rt.Journal.PutUnsynced, nil)
}

// uploadResults sends outputs and logs, has the outputs sealed, and writes the manifest.
func (a *Attempt) uploadResults(ctx context.Context) error {
	outputs, isRepeated := a.record().Sealed.Previous(a.job.Dir)
	if !isRepeated {
		var err error
		if a.foundOutputs == nil { // the agent was restarted, or a file has changed
			a.foundOutputs, err = a.onDisk().RequireComplete(a.collect(ctx))
		}
		if err != nil {
			return asLostOutputs(err, a.rt.Site)
		}
		all := job.Outputs{Dir: a.onDisk().Work(), Files: a.foundOutputs}
		if outputs, err = a.uploader.KeepAtSite(ctx, all, a.record().StayRoom); err != nil {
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
		logs, err = a.uploader.Logs(gctx, a.onDisk().Work())
		return err
	})
	if err := g.Wait(); err != nil && isRepeated {
		return asLostOutputs(err, a.rt.Site)
	} else if err != nil {
		return err
	}

	sealed, err := upload.Store(a.job.Dir, files)
	if err != nil {
		return err
	}
	return a.save(journal.Sealed, a.rt.Journal.PutUnsynced, func(r *record) { r.Facts.Logs, r.Sealed = logs, sealed })
}

// asLostOutputs turns a Failure for missing outputs into one of the site: when the job ended, they were complete.
func asLostOutputs(err error, site string) error {
	var failure *job.Failure
	if !errors.As(err, &failure) || failure.Class != definition.ClassDefinition {
		return err
	}
	return job.Failf(definition.ClassLost, "site %s has lost outputs of the job: %s", site, failure.Message)
}

// sender is a method of the Uploader.
type sender func(context.Context, job.Outputs) (upload.Sent, error)

// send sends files, and adds the transfer to the facts.
func (a *Attempt) send(ctx context.Context, send sender, files []job.Output) ([]job.Output, error) {
	sent, err := send(ctx, job.Outputs{Dir: a.onDisk().Work(), Files: files, MayChange: a.record().SharesCopy()})
	if errors.Is(err, staging.ErrChanged) {
		a.foundOutputs = nil // the step is repeated without that file
	}
	if err != nil {
		return nil, err
	}
	a.amend(func(r *record) {
		in := slices.DeleteFunc(slices.Clone(r.Facts.Transfers), func(t siteapi.Transfer) bool { return t.Out })
		r.Facts.Transfers = append(in, sent.Transfer)
	})
	return sent.Files, nil
}

// sendManifest sends the list of outputs, unless the user ends the job meanwhile.
func (a *Attempt) sendManifest(ctx context.Context, files []job.Output) (upload.Manifest, error) {
	return a.uploader.SendManifest(ctx, a.onDisk().Work(), files, func() error {
		if a.stage() == journal.Cancelling {
			return nil
		}
		a.Cancel()
		return errEndRequested
	})
}

func (a *Attempt) saveUploadNode(node string) error {
	if node == a.record().UploadNode {
		return nil
	}
	return a.save(a.stage(), a.rt.Journal.PutUnsynced, func(r *record) { r.UploadNode = node })
}

// prepareCommit sends the manifest, signs the fragment, and saves the commit.
func (a *Attempt) prepareCommit(ctx context.Context) error {
	files, err := a.record().Sealed.Read(a.job.Dir)
	if err != nil {
		a.job.Logger.Warn("cannot read the manifest (the list of the job's output files); sending the outputs again", "error", err)
		return a.save(journal.Uploading, a.rt.Journal.PutUnsynced, nil)
	}
	sent, err := a.sendManifest(ctx, files)
	if err != nil {
		return err
	}

	facts, err := a.finalFacts(ctx, sent, a.record().Facts.Logs)
	if err != nil {
		return err
	}
	fragment, err := a.rt.signFragment(a.onDisk(), outcomeCommitted, sent.Hash, facts)
	if err != nil {
		return err
	}
	return a.saveFinal(journal.Committing, siteapi.CommitRequest{
		Parts: sent.Parts, Hash: sent.Hash, Facts: facts, Fragment: fragment, StaySeconds: a.record().StayRoom.Seconds,
	})
}

// commit sends the commit, which makes the results visible. After a lost answer the same message is sent again.
func (a *Attempt) commit(ctx context.Context) error {
	var message siteapi.CommitRequest
	if err := json.Unmarshal(a.record().Final, &message); err != nil {
		return fmt.Errorf("decode the last message: %w", err)
	}
	failpoint.Here("agent-before-commit")
	answer, err := a.rt.Client.Commit(ctx, a.Ref(), message)
	if client.IsTooLarge(err) && signedFiles(message.Facts.Files) != nil { // the results are more important
		return a.save(journal.Sealed, a.rt.Journal.PutUnsynced, func(r *record) {
			r.Final, r.Reads, r.Unobserved, r.OnlyNode = nil, nil, "", false
		})
	}
	if err != nil {
		return err
	}
	return a.finishAnswered(answer, journal.Committed)
}

func (a *Attempt) collect(ctx context.Context) (workspace.Collected, error) {
	e := a.ended()
	defer a.keepFindings(e)
	return a.steps.Collect(ctx, e)
}
