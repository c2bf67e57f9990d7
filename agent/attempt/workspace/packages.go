package workspace

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/batch"
	"consort/agent/environment"
	"consort/agent/staging"
	"consort/shared/definition"
	"consort/shared/packages"
	"consort/shared/siteapi"
)

// What an installation asks of the batch system, if the partition and the rule allow that much.
const (
	InstallMemory = 2 << 30
	buildMemory   = 4 << 30 // some builds start many compilers at once
	installTime   = time.Hour
)

// providePackages waits for the environment of a code, and adds it to a Permission.
func (e *Empty) providePackages(ctx context.Context, d *definition.Definition, site *job.Permission) error {
	if d.Packages == nil {
		return nil
	}
	if d.Lock == nil {
		return job.Failf(definition.ClassDefinition, "the code lists dependencies, but has no lock file %s", packages.LockFile)
	}
	if why := site.Offer.Refusal(d.Lock); why != "" { // the policy may have changed since the poll
		return job.Failf(definition.ClassSiteTransient, "site %s cannot run the job: %s", e.Site, why)
	}
	folder, err := e.PackageFolder(site.Packages)
	if err != nil {
		return job.PreparationFailure(err)
	}

	locked := d.Lock.For(site.Offer.Platform)
	request := environment.Request{
		Folder: folder, Environment: locked, Offer: site.Offer, LoginNode: site.Packages.LoginNode,
		Code: d.Name + "@" + e.Lease.Definition.Version, Attempt: string(e.Dir), Job: e.installJob(site, locked),
		Author:      e.authorOf(d, site, locked),
		Reserve:     func(bytes int64) (func(), error) { return e.ReserveIn(folder.Dir, bytes) },
		Fetch:       e.fetchPackage,
		IsAbandoned: func() bool { return true },
		Working:     func(bool) {}, Started: func(string) {},
	}
	if e.WatchInstall != nil {
		defer e.WatchInstall(&request)()
	}
	provided, err := e.Environments.Provide(ctx, request)
	if err != nil && ctx.Err() != nil && e.WatchInstall == nil { // a trial has no agent that would stop the installer
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), environment.CancelTime)
		defer cancel()
		e.Environments.RemoveUnwanted(ctx, folder)
	}
	if err != nil {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		return e.installFailure(err)
	}

	site.Software = slices.Insert(site.Software, 0, siteapi.Software{Name: packages.AsSoftware, Version: locked.ID})
	if prefix := environment.Prefix(provided.Dir); locked.IsImage() {
		site.Image = "sha256:" + locked.Packages[0].SHA256
		site.Setup.UseImage(filepath.Join(prefix, locked.Packages[0].File), site.Image)
	} else {
		site.Setup.UseEnvironment(prefix, folder.Dir)
	}
	e.Packages, e.PackagesBase = provided.Dir, provided.Base
	return nil
}

// authorOf returns environment.Request.Author. An installer runs code of the packages, and could spoil a layer. So layers
// pass only between locks that the site trusts equally, with the same sandbox and the same data.
func (e *Empty) authorOf(d *definition.Definition, site *job.Permission, locked *packages.Environment) string {
	var author []string
	switch {
	case locked.IsImage():
		return ""
	case d.Reproduction != nil: // its lock is a stranger's
		author = []string{"lock", locked.ID}
	case d.Script != nil:
		author = []string{"user", e.Lease.Owner, e.Lease.Key}
	default:
		author = []string{"code", d.Name, e.Lease.Key}
	}
	return packages.Fingerprint([]any{author, site.Sandbox, site.Access.Open})
}

// installJob runs where the job would, so that the packages meet the same nodes. Some partitions demand a GPU.
func (e *Empty) installJob(site *job.Permission, locked *packages.Environment) batch.Spec {
	has, asked := e.Capabilities(site.Placement), e.Lease.Resources
	where := site.Placement
	where.Request, where.AsWritten = nil, false // they can ask for many nodes
	longest := cmp.Or(time.Duration(has.MaxSeconds)*time.Second, installTime)
	memory := int64(InstallMemory)
	if locked.Archives() != nil {
		memory = buildMemory
	}
	return batch.Spec{
		Placement:   where,
		DataFolders: e.ReadOnlyFolders(nil), CutNetwork: e.HasOwnNetwork(), Isolate: e.IsIsolated(),
		Sandbox: site.Sandbox, Hidden: site.Hidden, Caches: e.Caches,
		ClosedFolders: site.Access.All(), // later jobs get the installation, perhaps with other rights
		RunLimit:      min(installTime, cmp.Or(site.MaxDuration, installTime), longest),
		Resources: siteapi.Resources{
			Nodes: max(1, has.Limits.MinNodes), Tasks: max(1, has.Limits.MinNodes), Cores: 1, GPUs: min(1, asked.GPUs),
			MemoryBytes: min(memory, cmp.Or(has.NodeMemoryBytes, memory), cmp.Or(has.Limits.MemoryBytes, memory)),
		},
	}
}

func (e *Empty) fetchPackage(ctx context.Context, p packages.Package, w io.Writer) error {
	hasBegun := false
	copyFrom := func(src *os.File) error {
		hasBegun = true
		return staging.CopyVerified(ctx, w, src, p.SHA256)
	}
	if e.OpenPackage != nil {
		src, err := e.OpenPackage(p)
		if err != nil {
			return err
		}
		defer src.Close()
		return copyFrom(src)
	}
	for { // in a small cache, one package can evict another
		if err := e.Fetch(ctx, p.SHA256, p.Size); err != nil {
			return fmt.Errorf("fetch %s: %w", p.File, err)
		}
		if err := e.Cache.Use(p.SHA256, copyFrom); hasBegun || !errors.Is(err, staging.ErrNotCached) {
			return err
		}
	}
}

// installFailure makes the log of an installation the attempt's standard error. The job then goes to another site,
// unless its sources do not compile.
func (e *Empty) installFailure(err error) error {
	failure, hasFailed := errors.AsType[*environment.Failure](err)
	if _, isOfDisk := errors.AsType[syscall.Errno](err); isOfDisk {
		return job.PreparationFailure(err)
	} else if !hasFailed {
		return err
	}
	log := failure.Log
	if e.WatchInstall != nil && !failure.IsOfBuild {
		log += fmt.Sprintf("consort: the site will try to install the packages again for jobs that start after %s\n",
			failure.Until.UTC().Format("15:04 UTC"))
	}
	_ = e.Dir.Write(e.Dir.MetaFile(jobdir.Stderr), []byte(log)) // the disk may be full
	if failure.IsOfBuild {
		return job.Failf(definition.ClassDefinition, "the job's packages could not be installed: %s", failure.Problem)
	}
	result := e.SoftwareFailure("the job's packages could not be installed: " + failure.Problem)
	result.PauseSeconds = int64(time.Until(failure.Until).Seconds()) + 1
	return result
}
