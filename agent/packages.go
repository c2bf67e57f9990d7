package agent

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"consort/agent/environment"
	"consort/agent/policy"
	"consort/shared/definition"
	"consort/shared/filelock"
	"consort/shared/retry"
	"consort/shared/siteapi"
)

// environmentsGap is the time after which polls notice what "consort-agent packages rm" has removed.
const environmentsGap = 30 * time.Second

// PackageFolder returns the site's folder for environments. Several sites may have the same path in their policies.
func (c *Config) PackageFolder(p *policy.Packages) environment.Folder {
	name := strings.TrimSuffix(fmt.Sprintf("%s-%.4s", c.Site, c.Cluster), "-")
	work, _ := filepath.Abs(c.withDefaults().Work) // LoadConfig has made it absolute
	return environment.Folder{Dir: withoutLinks(filepath.Join(p.Path, name)), Work: work}
}

// CreatePackageFolder is PackageFolder for one that must exist.
func (c *Config) CreatePackageFolder(p *policy.Packages) (environment.Folder, error) {
	folder := c.PackageFolder(p)
	if err := policy.CheckPackagePath(folder.Dir); err != nil {
		return environment.Folder{}, err
	}
	if err := os.MkdirAll(folder.Dir, 0o700); err != nil {
		return environment.Folder{}, fmt.Errorf("make the folder for packages: %w", err)
	}
	return folder, nil
}

// watchEnvironments keeps up to date what polls say about environments.
func (a *Agent) watchEnvironments(ctx context.Context) {
	for {
		if p := a.policy.summary().packages; p != nil {
			a.rt.Environments.Refresh(a.cfg.PackageFolder(p))
		}
		if a.rest.Sleep(ctx, environmentsGap, longRestingGap) != nil {
			return
		}
	}
}

// removeUnwantedEnvironments stops the installations for which no job waits any more.
func (a *Agent) removeUnwantedEnvironments(ctx context.Context) {
	for gap := environmentsGap; ; {
		select {
		case <-ctx.Done():
			return
		case <-a.rt.Environments.Abandoned:
		case <-time.After(gap): // its jobs may have ended while the agent was not running
		}
		if p := a.policy.summary().packages; p != nil {
			a.wg.Go(func() { a.rt.Environments.RemoveUnwanted(ctx, a.cfg.PackageFolder(p)) }) // a cancel can take long
		}
		gap = environmentsGap
		if a.rest.IsResting() {
			gap = longRestingGap
		}
	}
}

// softwareOf returns the software that a code needs from the site. An image needs the site's Apptainer.
func softwareOf(d *definition.Definition) []definition.Software {
	if d.Packages != nil && d.Packages.Image != "" {
		return append(slices.Clone(d.Software), definition.Software{Name: policy.Apptainer})
	}
	return d.Software
}

// lockEnvironments lets one trial at a time install packages, and makes it try again what has failed. The function that
// it returns may be called several times.
func (a *Agent) lockEnvironments(ctx context.Context, job *TryJob) (unlock func(), err error) {
	if job.Bundle.Definition.Packages == nil {
		return func() {}, nil
	}
	folder, err := a.cfg.CreatePackageFolder(job.Policy.Packages)
	if err != nil {
		return nil, err
	}
	lock, err := os.Open(folder.Dir)
	if err != nil {
		return nil, err
	}
	for isFirst := true; !filelock.Try(lock) && err == nil; isFirst = false {
		if isFirst {
			fmt.Fprintln(job.Log, "consort: waiting for another trial job to finish installing packages")
		}
		err = retry.Sleep(ctx, 200*time.Millisecond)
	}
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	all, _ := folder.List("") // the attempt reports an error
	for _, in := range all {
		if in.State != siteapi.Installed {
			_ = folder.Remove(in.Name)
		}
	}
	return sync.OnceFunc(func() { lock.Close() }), nil
}
