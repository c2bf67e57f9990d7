package attempt

import (
	"context"
	"errors"
	"path/filepath"

	"consort/agent/attempt/job"
	"consort/agent/attempt/steps"
	"consort/agent/journal"
)

// prepareAndConfirm prepares the attempt while the coordinators confirm its lease. Until they have, nothing is
// submitted and nothing is reported, because another site may have the lease.
func (a *Attempt) prepareAndConfirm(ctx context.Context) error {
	prepared, err := a.prepareOnDisk(ctx)
	var failure *job.Failure
	if err != nil && !errors.As(err, &failure) {
		return err
	}

	select {
	case <-a.confirmed:
	case <-ctx.Done():
		return context.Cause(ctx)
	}

	if err != nil {
		a.auditLease(err)
		return err
	}
	if err := a.rt.Stays.Discard(a.Ref()); err != nil {
		return err
	}
	if prepared.Plan, err = a.steps.Launch().AwaitTurn(ctx, prepared.Plan); err != nil {
		return err
	}
	if err := a.awaitSlot(ctx, &prepared.Plan); err != nil {
		return err
	}
	if err := a.savePrepared(prepared); err != nil {
		return err
	}
	a.auditLease(nil)
	return nil
}

// Confirm lets the attempt submit its job, because the coordinators have confirmed the lease.
func (a *Attempt) Confirm() {
	a.mu.Lock()
	defer a.mu.Unlock()
	select {
	case <-a.confirmed:
	default:
		close(a.confirmed)
	}
}

// Unconfirmed reports whether the coordinators must still confirm the lease. The caller then calls Confirm or Forget.
func (a *Attempt) Unconfirmed() bool {
	select {
	case <-a.confirmed:
		return false
	default:
		return isUnconfirmed(a.stage())
	}
}

// isUnconfirmed reports whether the lease of an attempt in this stage may not be confirmed yet.
func isUnconfirmed(stage journal.Stage) bool {
	return stage == journal.Leased
}

// prepare can be repeated.
func (a *Attempt) prepare(ctx context.Context) (steps.Prepared, error) {
	return a.steps.Prepare(ctx, a.onDisk().Prepared, a.notePlacement)
}

// savePrepared moves a prepared attempt to the stage Submitting.
func (a *Attempt) savePrepared(p steps.Prepared) error {
	return a.save(journal.Submitting, a.rt.Journal.Put, func(d *entryData) {
		d.Prepared, d.Plan, d.MayRun = p.Workspace, p.Plan, true
		d.Facts.Staged, d.Facts.Files, d.Facts.SiteFiles = p.Facts.Staged, p.Facts.Files, p.Facts.SiteFiles
		d.Facts.Transfers, d.Facts.Configs = p.Facts.Transfers, p.Facts.Configs
		d.Facts.Software, d.Facts.Image = p.Facts.Software, p.Facts.Image
	})
}

// work returns the working directory of the code, in which its outputs are matched.
func (a *Attempt) work() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return filepath.Join(a.Dir.Work(), a.data.Nest)
}
