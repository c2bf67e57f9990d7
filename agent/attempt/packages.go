package attempt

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
	installTime   = time.Hour
)

// providePackages waits for the environment of a code, and adds it to a Permission. It returns the folder of the
// installation, or "" for a code without packages.
func (a *Attempt) providePackages(ctx context.Context, d *definition.Definition, site *job.Permission) (string, error) {
	if d.Packages == nil {
		return "", nil
	}
	if d.Lock == nil {
		return "", job.Failf(definition.ClassDefinition, "the code lists dependencies, but has no lock file %s", packages.LockFile)
	}
	if why := site.Offer.Refusal(d.Lock); why != "" { // the policy may have changed since the poll
		return "", job.Failf(definition.ClassSiteTransient, "site %s cannot run the job: %s", a.rt.Site, why)
	}
	folder, err := a.rt.PackageFolder(site.Packages)
	if err != nil {
		return "", job.PreparationFailure(err)
	}

	a.notePackageWait(time.Now())
	defer a.notePackageWait(time.Time{})
	e := d.Lock.For(site.Offer.Platform)
	dir, err := a.rt.Environments.Provide(ctx, environment.Request{
		Folder: folder, Environment: e, Offer: site.Offer, LoginNode: site.Packages.LoginNode,
		Code: d.Name + "@" + a.Lease.Definition.Version, Attempt: string(a.Dir), Job: a.installJob(d, site),
		MakeRoom:    func(bytes int64) { a.MakeRoomIn(folder.Dir, bytes) },
		Fetch:       a.fetchPackage,
		Working:     a.noteInstalling,
		Started:     a.auditInstaller,
		IsAbandoned: func() bool { return a.currentOrder() != orderNone || a.isRecalling() || a.rt.Journal == nil },
	})
	if err != nil && ctx.Err() != nil && a.rt.Journal == nil { // a trial has no agent that would stop the installer
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), environment.CancelTime)
		defer cancel()
		a.rt.Environments.RemoveUnwanted(ctx, folder)
	}
	if err != nil {
		if err := context.Cause(ctx); err != nil {
			return "", err
		}
		return "", a.installFailure(err)
	}

	site.Software = slices.Insert(site.Software, 0, siteapi.Software{Name: packages.AsSoftware, Version: e.ID})
	if prefix := environment.Prefix(dir); e.IsImage() {
		site.Image = "sha256:" + e.Packages[0].SHA256
		site.Setup.UseImage(filepath.Join(prefix, e.Packages[0].File), site.Image)
	} else {
		site.Setup.UseEnvironment(prefix, folder.Dir)
	}
	return dir, nil
}

// installJob runs where the job would, so that the packages meet the same nodes. Some partitions demand a GPU.
func (a *Attempt) installJob(d *definition.Definition, site *job.Permission) batch.Spec {
	has, asked := a.rt.Capabilities(site.Placement), a.Lease.Resources
	where := site.Placement
	where.Request, where.AsWritten = nil, false // they can ask for many nodes
	longest := cmp.Or(time.Duration(has.MaxSeconds)*time.Second, installTime)
	return batch.Spec{
		Placement:   where,
		DataFolders: a.readOnlyFolders(nil, site), CutNetwork: a.rt.CutsNetwork, Isolate: a.isolates(d),
		RunLimit: min(installTime, cmp.Or(site.MaxDuration, installTime), longest),
		Resources: siteapi.Resources{
			Nodes: max(1, has.Limits.MinNodes), Tasks: max(1, has.Limits.MinNodes), Cores: 1, GPUs: min(1, asked.GPUs),
			MemoryBytes: min(InstallMemory, cmp.Or(has.NodeMemoryBytes, InstallMemory),
				cmp.Or(has.Limits.MemoryBytes, InstallMemory)),
		},
	}
}

func (a *Attempt) fetchPackage(ctx context.Context, p packages.Package, w io.Writer) error {
	hasBegun := false
	copyFrom := func(src *os.File) error {
		hasBegun = true
		return staging.CopyVerified(ctx, w, src, p.SHA256)
	}
	if a.rt.OpenPackage != nil {
		src, err := a.rt.OpenPackage(p)
		if err != nil {
			return err
		}
		defer src.Close()
		return copyFrom(src)
	}
	for { // in a small cache, one package can evict another
		if err := a.Fetch(ctx, p.SHA256, p.Size); err != nil {
			return fmt.Errorf("fetch %s: %w", p.File, err)
		}
		if err := a.rt.Cache.Use(p.SHA256, copyFrom); hasBegun || !errors.Is(err, staging.ErrNotCached) {
			return err
		}
	}
}

// installFailure makes the log of an installation the attempt's standard error. The job then goes to another site.
func (a *Attempt) installFailure(err error) error {
	failure, hasFailed := errors.AsType[*environment.Failure](err)
	if _, isOfDisk := errors.AsType[syscall.Errno](err); isOfDisk {
		return job.PreparationFailure(err)
	} else if !hasFailed {
		return err
	}
	log := failure.Log
	if a.rt.Journal != nil {
		log += fmt.Sprintf("consort: the site will try to install the packages again for jobs that start after %s\n",
			failure.Until.UTC().Format("15:04 UTC"))
	}
	_ = a.Dir.Write(a.Dir.MetaFile(jobdir.Stderr), []byte(log)) // the disk may be full
	result := a.softwareFailure("the job's packages could not be installed: " + failure.Problem)
	result.PauseSeconds = int64(time.Until(failure.Until).Seconds()) + 1
	return result
}

// hiddenPackages returns the folder of all environments if a sandbox must hide it from the job, or "".
func (a *Attempt) hiddenPackages(site *job.Permission) string {
	if site.Packages == nil || !a.rt.Sandboxed {
		return ""
	}
	folder, _ := a.rt.PackageFolder(site.Packages) // only codes with packages need it
	return folder.Dir
}

// checkPackages looks whether the packages of an ended job have changed. Then its results get a note. A failure of the
// code becomes one of the site, so that another attempt gets a new installation.
func (a *Attempt) checkPackages(result error) error {
	failure, _ := errors.AsType[*job.Failure](result)
	mayBeCause := failure != nil && slices.Contains(
		[]definition.Class{definition.ClassDefinition, definition.ClassUser, definition.ClassSiteTransient}, failure.Class)
	if a.data.Packages == "" || !errors.Is(a.rt.Environments.Check(a.data.Packages, mayBeCause), environment.ErrChanged) {
		return result
	}
	const changed = "some files in the code's packages were changed or deleted at the site, so the site will " +
		"reinstall the packages"
	if mayBeCause {
		return job.Failf(definition.ClassSiteTransient, "%s; the job failed with: %s", changed, failure.Message)
	}
	a.Notes.AddAs(siteapi.NoteDoubt, "%s", changed)
	return result
}
