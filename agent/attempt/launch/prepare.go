package launch

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/workspace"
	"consort/agent/batch"
	"consort/agent/software"
	"consort/shared/definition"
)

// This file has the steps that the preparations of both launches share.

// NewPlan returns the part of a plan that follows from the workspace and the site's policy.
func NewPlan(r *workspace.Ready) Plan {
	d, site := r.Bundle.Definition, r.Permission
	p := Plan{
		Placement: site.Placement, IsBound: d.OwnSite().Name != "", DataFolders: r.ReadOnlyFolders(r.Inputs.DataFolders),
		CacheDir: r.CacheDir, Isolate: r.IsIsolated(), CutNetwork: d.CutsNetwork() && r.CutsNetwork,
	}
	if r.Packages != "" {
		p.DataFolders = append(p.DataFolders, r.Packages)
	}
	if site.Packages != nil && r.Sandboxed { // a job sees no environment but its own
		folder, _ := r.PackageFolder(site.Packages) // only codes with packages need it
		p.HiddenDir = folder.Dir
	}
	return p
}

// Software returns the modules, MPI launcher and container that come before the code. It completes needs.
func Software(ctx context.Context, r *workspace.Ready, needs software.Job) (software.Launch, error) {
	needs.Dir, needs.Cache, needs.GPUs = string(r.Dir), r.Permission.Cache, r.Lease.Resources.GPUs > 0
	needs.Keep = keptVariables(needs.Env, r.Bundle.Definition, r.Permission)
	before, err := r.Permission.Setup.Launch(ctx, needs)
	if ctx.Err() != nil {
		return before, context.Cause(ctx)
	}
	if err != nil {
		return before, r.SoftwareFailure(err.Error())
	}
	return before, nil
}

// keptVariables returns the names of the variables that the definition or the agent has set.
func keptVariables(env []string, d *definition.Definition, site *job.Permission) (names []string) {
	for _, v := range env {
		name, value, _ := strings.Cut(v, "=")
		_, isDefined := d.Run.Environment[name]
		if ofSite, found := site.Variables[name]; isDefined || !found || value != ofSite {
			names = append(names, name)
		}
	}
	return names
}

// ExpectLaunch writes jobdir.LaunchFile. The command must then empty that file just before it starts the code.
func ExpectLaunch(dir jobdir.Dir) error {
	return job.PreparationFailure(dir.Write(dir.MetaFile(jobdir.LaunchFile), []byte("the code has not started\n")))
}

// WriteWrapper completes a program that has its commands and variables, and writes it.
func WriteWrapper(r *workspace.Ready, p batch.Program) error {
	d := r.Bundle.Definition
	p.Job, p.Epoch, p.Variables = r.Lease.Job, r.Lease.Epoch, r.Wrapper.Variables
	p.WorkDir, p.Stdout, p.Stderr = r.Dir.Work(), r.Dir.MetaFile(jobdir.Stdout), r.Dir.MetaFile(jobdir.Stderr)
	p.Home = r.Dir.Home()
	if slices.Contains(p.Env, "TMPDIR="+r.Dir.Tmp()) { // neither the policy nor the definition has chosen another
		p.TmpDir = r.Dir.Tmp()
	}
	if r.Wrapper.KeepRunLimit {
		p.RunLimit = r.RunLimit()
	}
	p.Notice, p.IsLocal = notice(r), r.IsLocal
	if stdin := d.Stdin(r.Given); stdin != "" && p.JobScript == nil {
		p.Stdin = filepath.Join(r.Work(), stdin)
	}
	_, err := batch.WriteWrapper(r.Dir.Meta(), p)
	if errors.Is(err, batch.ErrProgram) {
		return job.Failf(definition.ClassDefinition, "%v", err)
	}
	return job.PreparationFailure(err)
}

// notice returns how the wrapper asks the code to save its state.
func notice(r *workspace.Ready) batch.Notice {
	d := r.Bundle.Definition
	if d.Checkpoint == nil {
		return batch.Notice{}
	}
	p := r.Part
	n := batch.Notice{Signal: d.Checkpoint.Signal, Step: p.Step(), Limit: p.Limit, Downtime: r.NextDowntime()}
	n.ToGroup = d.Script != nil
	n.Latest = n.Downtime.Add(-p.Notice)
	if p.End != "" {
		n.After = p.Limit - p.Notice
	}
	return n
}
