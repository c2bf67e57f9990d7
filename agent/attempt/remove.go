package attempt

import (
	"context"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/environment"
	"consort/agent/journal"
	"consort/shared/failpoint"
	"consort/shared/wake"
)

// awaitForget keeps the attempt's files until the coordinators forget the attempt. If the coordinators were restored
// from a backup, they may not have its end. Then it is reported again, with all files that are still here.
func (a *Attempt) awaitForget(ctx context.Context) error {
	failpoint.Here("agent-after-commit-before-cleanup")
	a.steps.Workspace().End(a.record().Prepared)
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
	a.job.Logger.Warn("the coordinators have no record that the attempt ended; the agent reports its end again")
	stage := journal.Cancelling
	switch {
	case a.stage() == journal.Committed:
		stage = journal.Uploading
	case a.record().Failure != nil:
		stage = journal.Failed
	}
	a.resends = 0
	a.uploader.Resume()
	return a.save(stage, a.rt.Journal.PutUnsynced, dropFinal)
}

// awaitRepeat waits for the coordinators' answer to an attempt that is reported as done. It returns nil after ReportEndAgain,
// and an error after an order such as Forget.
func (a *Attempt) awaitRepeat(ctx context.Context) error {
	for {
		a.mu.Lock()
		again := a.repeat
		a.repeat = false
		a.mu.Unlock()
		if again {
			return nil
		}
		if err := wake.Await(ctx, a.wake); err != nil {
			return err
		}
	}
}

// forget removes everything of the attempt, except undelivered files at a personal site.
func (a *Attempt) forget(ctx context.Context) error {
	a.leaveBatchJob()
	if err := awaitRemoval(ctx, func() error { return a.rt.releaseFolder(a.job, a.record()) }); err != nil {
		return err
	}
	a.steps.Workspace().Forget(a.record().Prepared, a.stage() == journal.Committed)
	if err := a.rt.Journal.Delete(a.job.Lease.Job, a.job.Lease.Epoch); err != nil {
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

// releaseFolder deletes the folder of an attempt, unless a personal site must keep it; see package kept.
func (rt *Runtime) releaseFolder(j *job.Job, r *record) error {
	if rt.Keep {
		environment.Release(string(j.Dir))
		return nil
	}
	files := r.Facts.Files
	allSent := files != nil && files.AllSent
	if rt.Kept == nil || allSent && files.KeptIn == "" || !j.Dir.HasStarted() {
		return j.Dir.RemoveAll()
	}
	if files == nil && r.Stage == journal.Committed { // an older agent has sent the results
		allSent = true
	}

	// Even after a commit, only the coordinators know that they have the files: they may come from a backup by now.
	environment.Release(string(j.Dir))
	return rt.Kept.Keep(string(j.Dir), j.Ref(), allSent)
}
