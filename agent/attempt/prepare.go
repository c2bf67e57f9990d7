package attempt

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"consort/agent/attempt/inputs"
	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/batch"
	"consort/agent/jobfile"
	"consort/agent/journal"
	"consort/agent/policy"
	"consort/shared/definition"
	"consort/shared/siteapi"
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
	if err := a.awaitTurnWhenReady(ctx); err != nil {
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

	bundle, err := a.Definition(ctx)
	if err != nil {
		return nil, err
	}
	if err := a.checkDefinitionLimits(bundle.Definition); err != nil {
		return nil, err
	}
	if bundle.Definition.IsLeftToSlurm() {
		a.shrinkSlot()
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

	previous, err := a.previousPart(bundle.Definition)
	if err != nil {
		return nil, err
	}
	if err := a.createFolder(bundle.Definition); err != nil {
		return nil, job.PreparationFailure(err)
	}

	parameters, err := a.parametersWithSecrets(ctx, bundle.Definition)
	if err != nil {
		return nil, err
	}
	values, err := a.Values(bundle.Definition, parameters, true)
	if err != nil {
		return nil, err
	}

	own := bundle.Definition.OwnSite()
	siteFiles, err := a.describeSiteFiles(ctx, own)
	if err != nil {
		return nil, err
	}
	if err := a.useAccount(ctx, bundle.Definition, &permission); err != nil {
		return nil, err
	}

	for _, doubt := range bundle.Definition.Doubts(values.Values) {
		a.Notes.Add("parameter %v", doubt)
	}

	if err := a.placeDefinitionFiles(bundle); err != nil {
		return nil, err
	}
	var installed string
	var in *inputs.Placed
	err = a.Slot.Share(ctx, func() (err error) {
		if installed, err = a.providePackages(ctx, bundle.Definition, &permission); err != nil {
			return err
		}
		in, err = a.inputs.Place(ctx, bundle, &permission, a.work())
		return err
	})
	if err != nil {
		return nil, err
	}
	seenFrom(in.Paths, bundle.Definition.Script)
	if err := a.planPart(bundle.Definition, &permission, previous); err != nil {
		return nil, err
	}
	start, err := a.prepareInPlace(bundle.Definition, in.Paths)
	if err != nil {
		return nil, err
	}
	values.Inputs = in.Paths
	permission.Setup.Mount(in.DataFolders)
	if bundle.Definition.Reproduction != nil { // its owner's other jobs trust what is in the cache
		permission.Cache = policy.Cache{}
	}
	ownCache := a.provideCache(&permission)

	askedVersions, reports := versionCommands(bundle.Definition, permission.Software)
	argv, configs, err := a.writeJobFiles(ctx, bundle, values, &permission, reports)
	if err != nil {
		return nil, err
	}
	earlier := a.findInterrupted(bundle.Definition)
	inputTime, err := a.dateGivenFiles(bundle.Definition, in.Folder, earlier, previous)
	if err != nil {
		return nil, job.PreparationFailure(err)
	}
	if err := a.restorePart(ctx, previous); err != nil {
		return nil, err
	}
	if err := a.spreadAbove(bundle.Definition.Script); err != nil {
		return nil, job.PreparationFailure(err)
	}
	a.createLogDirs()
	earlierReads := a.readsOfInterrupted(ctx, earlier)
	err = a.continueFrom(ctx, earlier, in.Folder)
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if err != nil {
		return nil, job.PreparationFailure(err)
	}
	restored, err := a.placeCheckpoint(ctx, bundle.Definition, in.Endings)
	if err != nil {
		return nil, err
	}

	ownBatchJob, err := a.needsOwnBatchJob(bundle, in.Folder, values, &permission)
	if err != nil {
		return nil, err
	}
	noArray := ownBatchJob && a.maySignalItself(bundle, in.Folder)

	err = a.markFiles(ctx, bundle, argv, &permission, earlierReads)
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if err != nil {
		return nil, job.PreparationFailure(err)
	}

	a.inputs.End()
	fence := a.setFence(ctx, bundle.Definition, earlier)
	staged, readOnly := now(), a.readOnlyFolders(in.DataFolders, &permission)
	if installed != "" {
		readOnly = append(readOnly, installed)
	}
	hidden := a.hiddenPackages(&permission)
	files := a.initialFiles(bundle.Definition)
	return func(d *entryData) {
		d.Facts.Files = files
		d.Start = start
		d.MayRun, d.Packages, d.HiddenDir = true, installed, hidden
		d.Argv, d.Rule, d.MaxOutput = argv, permission.Rule, permission.MaxOutput
		d.Placement, d.CacheDir, d.StayRoom = permission.Placement, ownCache, permission.StayRoom
		d.Isolate = a.isolates(bundle.Definition)
		d.CutNetwork = bundle.Definition.CutsNetwork() && a.rt.CutsNetwork
		d.OwnBatchJob, d.IsBound, d.Facts.SiteFiles = ownBatchJob, own.Name != "", siteFiles
		d.NoArray = noArray
		d.Fence = fence
		d.Facts.Staged, d.InputTime, d.Restored = staged, inputTime, restored
		d.Linked, d.Image = in.Linked, permission.Setup.Image()
		d.Facts.Transfers, d.DataFolders = in.Transfers, readOnly
		d.Facts.Configs, d.InputListSize, d.Endings = configs, in.ListSize, in.Endings
		d.Facts.Software, d.Facts.Image, d.AskedVersions = permission.Software, permission.Image, askedVersions
	}, nil
}

// runLimit returns how long the code may run in this attempt.
func (a *Attempt) runLimit() time.Duration {
	return cmp.Or(a.data.Part.Limit, time.Duration(a.Lease.RunLimitSeconds)*time.Second)
}

// placeDefinitionFiles writes the files of the definition to the working directory.
func (a *Attempt) placeDefinitionFiles(bundle *definition.Bundle) error {
	for _, f := range bundle.Files {
		if f.Path == definition.MainFile || bundle.Definition.Script != nil {
			continue
		}
		mode := fs.FileMode(0o400)
		if isProgram, err := f.IsProgram(); err != nil {
			return err
		} else if isProgram {
			mode = 0o500
		}
		file, err := jobfile.Create(string(a.Dir), filepath.Join(a.work(), f.Path), mode)
		if err == nil {
			err = errors.Join(f.CopyTo(file), file.Close())
		}
		if err != nil {
			return job.PreparationFailure(err)
		}
	}
	return nil
}

// writeJobFiles writes configuration, parameters and the wrapper. It returns the command line of the code, and what
// provenance stores about the configuration.
func (a *Attempt) writeJobFiles(
	ctx context.Context, bundle *definition.Bundle, given definition.ArgvContext, site *job.Permission, reports [][]string,
) ([]string, []siteapi.Config, error) {
	d := bundle.Definition
	argv, err := d.Argv(given)
	if err != nil {
		return nil, nil, job.Failf(definition.ClassUser, "%v", err)
	}

	if err := a.ownArguments(d, argv); err != nil {
		return nil, nil, err
	}
	if err := a.spoolScript(bundle, argv); err != nil {
		return nil, nil, err
	}

	configs, err := a.writeConfigs(bundle, given)
	if err != nil {
		return nil, nil, err
	}

	secrets, err := a.writeParameters(d, given)
	if err != nil {
		return nil, nil, err
	}

	env, err := a.environment(d, given, site, secrets)
	if err != nil {
		return nil, nil, err
	}
	if d.OwnSite().Slurm != nil {
		return argv, configs, a.writeSlurmJob(ctx, d, site, argv, env)
	}
	program := batch.Program{Args: a.scriptCommand(site.Setup.Shell(), d, argv), Env: env, Reports: reports}
	if err := a.addLaunch(ctx, &program, d, site); err != nil {
		return nil, nil, err
	}
	return argv, configs, a.writeWrapper(d, given, program)
}

// writeParameters writes the parameters; secret ones go to a file of their own. It reports whether there are any.
func (a *Attempt) writeParameters(d *definition.Definition, given definition.ArgvContext) (secret bool, err error) {
	params, err := d.ParamsJSON(given.Values)
	if err != nil {
		return false, err
	}
	secrets, err := secretsText(d, given.Values)
	if err != nil {
		return false, err
	}
	if err := a.Dir.WriteBeforeStart(a.Dir.MetaFile(jobdir.ParamsFile), params); err != nil {
		return false, job.PreparationFailure(err)
	}
	if secrets == nil {
		return false, nil
	}
	if err := a.Dir.Write(a.Dir.MetaFile(jobdir.SecretsFile), secrets); err != nil {
		return false, job.PreparationFailure(err)
	}
	return true, nil
}

// writeConfigs writes the configuration files, and returns what provenance stores about them.
func (a *Attempt) writeConfigs(bundle *definition.Bundle, given definition.ArgvContext) ([]siteapi.Config, error) {
	var configs []siteapi.Config
	for _, c := range bundle.Definition.Config {
		template := bundle.File(c.Template)
		if template == nil {
			return nil, job.Failf(definition.ClassDefinition, "the template %s is not among the definition's files", c.Template)
		}
		text, err := bundle.Definition.RenderConfig(c, template.Data, given)
		if err != nil {
			return nil, job.Failf(definition.ClassUser, "%v", err)
		}
		if err := a.Dir.WriteNew(filepath.Join(a.work(), c.File), text, 0o600); err != nil {
			return nil, job.PreparationFailure(err)
		}
		sum := sha256.Sum256(text)
		configs = append(configs, siteapi.Config{Name: c.File, SHA256: hex.EncodeToString(sum[:]), Size: int64(len(text))})
	}
	return configs[:min(len(configs), siteapi.MaxConfigs)], nil
}

// writeWrapper completes a program that has its commands and variables, and writes it.
func (a *Attempt) writeWrapper(d *definition.Definition, given definition.ArgvContext, p batch.Program) error {
	p.Job, p.Epoch, p.Variables = a.Lease.Job, a.Lease.Epoch, a.rt.Wrapper.Variables
	p.WorkDir, p.Stdout, p.Stderr = a.Dir.Work(), a.Dir.MetaFile(jobdir.Stdout), a.Dir.MetaFile(jobdir.Stderr)
	p.Home = a.Dir.Home()
	if slices.Contains(p.Env, "TMPDIR="+a.Dir.Tmp()) { // neither the policy nor the definition has chosen another
		p.TmpDir = a.Dir.Tmp()
	}
	if a.rt.Wrapper.KeepRunLimit {
		p.RunLimit = a.runLimit()
	}
	p.Notice, p.IsLocal = a.notice(d), a.rt.IsLocal
	if stdin := d.Stdin(given); stdin != "" {
		p.Stdin = filepath.Join(a.work(), stdin)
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
