// Package launch turns a prepared workspace into a batch job, and interprets the end of that job. The two kinds are in
// the packages below: wrapper and jobscript. This package has their interface, the plan that they return, and the steps
// that they share. None of them knows the attempt or its journal.
package launch

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/workspace"
	"consort/agent/batch"
	"consort/agent/batch/slurm"
	"consort/agent/policy"
	"consort/agent/software"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/original"
)

// Launch is one way to start a code, for one attempt. The methods are in the order of their calls. All of them can be
// repeated, and each call after AwaitTurn may be the first one of a new process.
type Launch interface {
	// Announce is called before the workspace is prepared, which can take long.
	Announce()
	// Prepare writes the wrapper.
	Prepare(ctx context.Context, r *workspace.Ready) (Plan, error)
	// AwaitTurn waits until the job may be submitted without overtaking another one, and returns the plan for that time.
	AwaitTurn(ctx context.Context, p Plan) (Plan, error)

	// Watch is called at each change of the batch job.
	Watch(state batch.State)
	// OpenLog opens the growing jobdir.Stdout or Stderr. The caller closes the file.
	OpenLog(name string) (*os.File, *io.SectionReader, error)

	// Finish is called at the end of the batch job. Afterwards the logs are in meta/. It returns the completed plan.
	Finish(ctx context.Context, p Plan, on *workspace.OnDisk, ended *batch.Job, end batch.Record) Plan
	// Judge returns the Failure that follows from that end, or nil. If the code has run, endOfPart decides first.
	Judge(b *definition.Bundle, p Plan, e *workspace.Ended, endOfPart func() error) error
}

// Plan is what a launch asks of the batch system. The attempt stores it in its journal, so the JSON is a released format.
type Plan struct {
	Placement     batch.Placement `json:"placement,omitzero"`      // where the batch system runs the job, by the policy
	IsBound       bool            `json:"isBound,omitempty"`       // no other site can run the job
	AskedVersions []string        `json:"askedVersions,omitempty"` // software that the wrapper writes reports about

	Access policy.Access `json:"access,omitzero"` // to restricted data, as the policy had it at the preparation

	// These are as in batch.Spec.
	Sandbox     batch.Confinement `json:"sandbox,omitempty"`
	Hidden      []string          `json:"hidden,omitempty"`
	Scratch     string            `json:"scratch,omitempty"`
	Caches      string            `json:"caches,omitempty"`
	DataFolders []string          `json:"dataFolders,omitempty"`
	CacheDir    string            `json:"cacheDir,omitempty"`
	HiddenDir   string            `json:"hiddenDir,omitempty"`
	Original    original.Project  `json:"original,omitzero"`
	Isolate     bool              `json:"isolate,omitempty"`
	CutNetwork  bool              `json:"cutNetwork,omitempty"`
	OwnBatchJob bool              `json:"ownBatchJob,omitempty"`
	NoArray     bool              `json:"noArray,omitempty"`

	// HasLeftJobs means that a batch job which the script has submitted works, or may work, in the attempt's directory.
	HasLeftJobs bool `json:"hasLeftJobs,omitempty"`

	// SeedLine replaces the content of HashSeedFile, which spares the file server eight requests.
	SeedLine string    `json:"seedLine,omitempty"`
	Slurm    *SlurmJob `json:"slurm,omitempty"` // only for a job script
}

// SlurmJob describes a job script. The journal lacks most of Script, such as the variables of the login: a restarted agent
// prepares a job again before it submits it.
type SlurmJob struct {
	Script batch.JobScript `json:"script"`
	Logs   []string        `json:"logs,omitempty"`  // patterns of --output and --error, absolute
	Input  string          `json:"input,omitempty"` // likewise

	SharesCopy bool `json:"sharesCopy,omitempty"` // only in the journals of earlier agents; see HasLeftJobs
}

// SharesCopy reports whether a batch job that the code has submitted works in the attempt's directory.
func (p *Plan) SharesCopy() bool { return p.HasLeftJobs || p.Slurm != nil && p.Slurm.SharesCopy }

// KeepsOrder reports whether no later job may overtake this one.
func (p *Plan) KeepsOrder() bool { return p.Slurm != nil && slurm.IsSingleton(&p.Slurm.Script) }

// HasSiteOptions reports whether the site has chosen the options of the batch job, so that a refusal is about the site.
func (p *Plan) HasSiteOptions() bool { return p.Slurm == nil }

// Spec describes the job to the batch system. Before the preparation, it describes only what the lease asks for.
func (p *Plan) Spec(on *workspace.OnDisk) batch.Spec {
	l, dir := &on.Lease, on.Dir
	spec := batch.Spec{
		Name: ids.BatchName(l.Job, l.Epoch), Job: l.Job, Epoch: l.Epoch, Owner: l.Owner,
		Dir: dir.Meta(), WorkDir: dir.Work(), TmpDir: dir.Tmp(), ReadOnlyDir: dir.Own(), Wrapper: dir.MetaFile(batch.WrapperFile),
		Resources: l.Resources, RunLimit: max(0, on.RunLimit()), HasCheckpoint: on.Part.Limit > 0, Notice: on.Part.Notice,
		Placement: p.Placement, DataFolders: p.DataFolders, CacheDir: p.CacheDir, HiddenDir: p.HiddenDir,
		Sandbox: p.Sandbox, Hidden: p.Hidden, Scratch: p.Scratch, Caches: p.Caches, Original: p.Original,
		ClosedFolders: p.Access.Closed,
		Isolate:       p.Isolate, CutNetwork: p.CutNetwork, OwnBatchJob: p.OwnBatchJob, NoArray: p.NoArray,
		Row:    batch.Row{Sweep: l.Sweep, Name: l.Row, Created: l.Created},
		NoLane: !slices.Contains(l.RetryClasses, definition.ClassPreempted), // a job that outgrows a lane is repeated so
	}
	if p.Slurm != nil {
		spec.JobScript = new(p.Slurm.Script)
		if l.ForSlurm != nil {
			spec.JobScript.After = l.ForSlurm.After
		}
	}
	return spec
}

// NewPlan returns the part of a plan that follows from the workspace and the site's policy.
func NewPlan(r *workspace.Ready) Plan {
	d, site := r.Bundle.Definition, r.Permission
	p := Plan{
		Placement: site.Placement, IsBound: d.OwnSite().Name != "", DataFolders: r.ReadOnlyFolders(r.Inputs.DataFolders),
		CacheDir: r.CacheDir, Isolate: r.IsIsolated(), CutNetwork: d.CutsNetwork() && r.HasOwnNetwork(),
		Sandbox: site.Sandbox, Hidden: site.Hidden, Caches: r.Caches, Original: originalOf(r), Access: site.Access,
	}
	if scratch := site.Variables["TMPDIR"]; site.Sandbox == batch.Inside && filepath.IsAbs(scratch) {
		p.Scratch = scratch
	}
	if r.Packages != "" {
		p.DataFolders = append(p.DataFolders, r.Packages)
	}
	if r.PackagesBase != "" {
		p.DataFolders = append(p.DataFolders, r.PackagesBase)
	}
	if r.WatcherDir != "" && r.IsSandboxed() {
		p.DataFolders = append(p.DataFolders, r.WatcherDir)
	}
	if site.Packages != nil && r.IsSandboxed() { // a job sees no environment but its own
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
	p.WatcherDir = r.WatcherDir
	p.HasNoInputs = len(r.Lease.Inputs) == 0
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
	n := batch.Notice{Signal: d.Checkpoint.Signal, Step: p.Step(), Limit: p.Limit, Downtime: r.Downtime()}
	n.ToGroup = d.Script != nil
	n.Latest = n.Downtime.Add(-p.Notice)
	if p.End != "" {
		n.After = p.Limit - p.Notice
	}
	return n
}
