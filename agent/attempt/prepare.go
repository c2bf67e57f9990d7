package attempt

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"slices"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/workspace"
	"consort/agent/batch"
	"consort/agent/journal"
	"consort/shared/definition"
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
	if err := a.awaitEarlierJobs(ctx); err != nil {
		return err
	}
	if err := a.awaitSlot(ctx); err != nil {
		return err
	}
	if err := a.save(journal.Submitting, a.rt.Journal.Put, prepared); err != nil {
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

// prepare writes everything that the job needs to the attempt's folder: the files of the definition, inputs,
// configuration, parameters and the wrapper. It can be repeated. The function that it returns adds the results to the
// journal entry.
func (a *Attempt) prepare(ctx context.Context) (_ func(*entryData), err error) {
	a.inputs.Begin()
	defer func() {
		if err != nil {
			a.inputs.Release()
		}
	}()

	bundle, err := a.load(ctx)
	if err != nil {
		return nil, err
	}
	if err := a.checkDefinitionLimits(bundle.Definition); err != nil {
		return nil, err
	}
	if bundle.Definition.IsLeftToSlurm() {
		a.Slot.Shrink()
	} else {
		a.rt.order.remove(a)
	}
	a.rt.Batch.LearnCapacity(ctx) // after a restart, a lease can be there before the first answer
	permission, err := a.rt.Allow(bundle.Definition, &a.Lease)
	if errors.Is(err, job.ErrUndecided) {
		return nil, job.Failf(definition.ClassSiteTransient, "site %s: %v", a.rt.Site, err)
	}
	if err != nil {
		return nil, a.PolicyFailure(err)
	}
	a.notePlacement(permission.Placement, bundle.Definition.OwnSite().Name != "")
	if err := a.checkCapabilities(bundle.Definition, &permission); err != nil {
		return nil, err
	}

	ready, err := a.workspace().Prepare(ctx, bundle, &permission, a.onDisk().Prepared)
	if err != nil {
		return nil, err
	}
	d := bundle.Definition
	askedVersions, reports := versionCommands(d, permission.Software)
	if d.OwnSite().Slurm != nil {
		err = a.writeSlurmJob(ctx, ready)
	} else {
		program := batch.Program{Args: slices.Concat(ready.Enter, ready.Argv), Env: ready.Env, Reports: reports}
		if err = a.addLaunch(ctx, &program, ready); err == nil {
			err = a.writeWrapper(ready, ready.Given, program)
		}
	}
	if err != nil {
		return nil, err
	}
	a.createLogDirs()
	ownBatchJob, err := a.needsOwnBatchJob(ready)
	if err != nil {
		return nil, err
	}
	noArray := ownBatchJob && a.maySignalItself(ready)

	prepared, err := a.workspace().Seal(ctx, ready)
	if err != nil {
		return nil, err
	}
	a.inputs.End()
	staged, readOnly := now(), ready.ReadOnlyFolders(ready.Inputs.DataFolders)
	if ready.Packages != "" {
		readOnly = append(readOnly, ready.Packages)
	}
	hidden := a.hiddenPackages(&permission)
	return func(e *entryData) {
		e.Prepared, e.MayRun, e.HiddenDir = prepared, true, hidden
		e.Placement, e.CacheDir, e.Isolate = permission.Placement, ready.CacheDir, ready.IsIsolated()
		e.CutNetwork = d.CutsNetwork() && a.rt.CutsNetwork
		e.OwnBatchJob, e.IsBound, e.NoArray = ownBatchJob, d.OwnSite().Name != "", noArray
		e.DataFolders, e.AskedVersions = readOnly, askedVersions

		f := ready.Facts
		e.Facts.Staged, e.Facts.Files, e.Facts.SiteFiles, e.Facts.Transfers = staged, f.Files, f.SiteFiles, f.Transfers
		e.Facts.Configs, e.Facts.Software, e.Facts.Image = f.Configs, f.Software, f.Image
	}, nil
}

// runLimit returns how long the code may run in this attempt.
func (a *Attempt) runLimit() time.Duration {
	return cmp.Or(a.data.Part.Limit, time.Duration(a.Lease.RunLimitSeconds)*time.Second)
}

// writeWrapper completes a program that has its commands and variables, and writes it.
func (a *Attempt) writeWrapper(r *workspace.Ready, given definition.ArgvContext, p batch.Program) error {
	d := r.Bundle.Definition
	p.Job, p.Epoch, p.Variables = a.Lease.Job, a.Lease.Epoch, a.rt.Wrapper.Variables
	p.WorkDir, p.Stdout, p.Stderr = a.Dir.Work(), a.Dir.MetaFile(jobdir.Stdout), a.Dir.MetaFile(jobdir.Stderr)
	p.Home = a.Dir.Home()
	if slices.Contains(p.Env, "TMPDIR="+a.Dir.Tmp()) { // neither the policy nor the definition has chosen another
		p.TmpDir = a.Dir.Tmp()
	}
	if a.rt.Wrapper.KeepRunLimit {
		p.RunLimit = r.RunLimit()
	}
	p.Notice, p.IsLocal = a.notice(r), a.rt.IsLocal
	if stdin := d.Stdin(given); stdin != "" {
		p.Stdin = filepath.Join(r.Work(), stdin)
	}
	_, err := batch.WriteWrapper(a.Dir.Meta(), p)
	if errors.Is(err, batch.ErrProgram) {
		return job.Failf(definition.ClassDefinition, "%v", err)
	}
	if err != nil {
		return job.PreparationFailure(err)
	}
	return nil
}

// work returns the working directory of the code, in which its outputs are matched.
func (a *Attempt) work() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return filepath.Join(a.Dir.Work(), a.data.Nest)
}
