package attempt

import (
	"context"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/workspace"
	"consort/agent/batch"
	"consort/agent/batch/slurm"
	"consort/agent/software"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// This file prepares a job script that its owner's Slurm runs as sbatch would. See DESIGN.md in package batch.

// slurmJob describes such a job. The journal lacks most of Script, such as the variables of the login: a restarted agent
// prepares a job again before it submits it.
type slurmJob struct {
	Script batch.JobScript `json:"script"`
	Logs   []string        `json:"logs,omitempty"`  // patterns of --output and --error, absolute
	Input  string          `json:"input,omitempty"` // likewise

	SharesCopy bool `json:"sharesCopy,omitempty"` // a job that the script has submitted works in its copy
}

// jobScript returns batch.Spec.JobScript. s may be nil.
func (s *slurmJob) jobScript() *batch.JobScript {
	if s == nil {
		return nil
	}
	return &s.Script
}

func (a *Attempt) slurmJob() *slurmJob {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.data.Slurm
}

// setSlurmJob stores the description. The next save writes it to the journal.
func (a *Attempt) setSlurmJob(s *slurmJob) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.data.Slurm = s
}

// writeSlurmJob writes the wrapper, and stores the call of sbatch. env is the result of Attempt.environment.
func (a *Attempt) writeSlurmJob(ctx context.Context, r *workspace.Ready) error {
	d, site, argv, env := r.Bundle.Definition, r.Permission, r.Argv, r.Env
	if site.Login == nil || d.JobScript() == nil {
		return job.Failf(definition.ClassDefinition, "only a job script at a personal site can have [script.site.slurm]")
	}
	submitted, onNode := splitSlurmVariables(d, env)
	args, err := a.slurmCommand(ctx, r, slices.Concat(submitted, onNode))
	if err != nil {
		return err
	}

	request := a.slurmRequest(d)
	job := &slurmJob{Script: batch.JobScript{
		StartDir: filepath.Clean(r.StartDir), SubmitDir: r.SubmitDir, Sweep: a.Lease.Sweep,
		Header:    slurm.ScriptHeader(request.Header, d.JobScript().JobName, site.Placement),
		Arguments: request.Arguments, Overrides: a.slurmOverrides(d),
		Env:   slices.Concat(loginVariables(site), submitted, []string{batch.JobVariable + "=" + a.Lease.Job}),
		Umask: site.Login.Umask, Limits: site.Login.Limits,
		IsDeferred: a.isDeferred(),
	}}
	job.findFiles()
	a.setSlurmJob(job)
	a.rt.order.setNames(a, slurm.ScriptNames(&job.Script))

	return a.writeWrapper(r, definition.ArgvContext{}, batch.Program{
		Args: args, Env: onNode, Srun: a.rt.Wrapper.Srun,
		JobScript: &batch.ScriptProgram{
			Header: job.Script.Header, StartDir: job.Script.StartDir, IsInPlace: d.OwnSite().InPlace != nil,
			Submitted: slices.DeleteFunc(submitted, isOptionOfSbatch), RerunFiles: a.rerunFiles(d, argv, env),
		},
	})
}

// isDeferred reports whether "consort sbatch" has returned, so that it cannot show a refusal any more.
func (a *Attempt) isDeferred() bool {
	return a.Lease.Deferred || a.Lease.Sweep != "" || time.Since(a.Lease.Created) > siteapi.SbatchPatience
}

func isOptionOfSbatch(variable string) bool { return strings.HasPrefix(variable, "SBATCH_") }

// splitSlurmVariables drops Consort's defaults and the variables of the login. It returns the variables that sbatch
// gets, and those that only the script gets.
func splitSlurmVariables(d *definition.Definition, env []string) (submitted, onNode []string) {
	for _, v := range env {
		name, _, _ := strings.Cut(v, "=")
		_, isDefined := d.Run.Environment[name]
		switch {
		case strings.HasPrefix(name, "CONSORT_"), isDefined && strings.HasPrefix(name, "SLURM_ARRAY_"):
			onNode = append(onNode, v)
		case isDefined, name == "PYTHONNOUSERSITE" && d.Packages != nil:
			submitted = append(submitted, v)
		case name == "MODULEPATH" && len(d.OwnSite().Modules) > 0: // --module must work with --export=NONE
			submitted = append(submitted, v)
		}
	}
	return submitted, onNode
}

// loginVariables returns the environment of a login, with the variables of the site's policy.
func loginVariables(site *job.Permission) []string {
	env := slices.Clone(site.Login.FunctionVariables)
	for _, name := range slices.Sorted(maps.Keys(site.Variables)) {
		env = append(env, name+"="+site.Variables[name])
	}
	return env
}

// slurmOverrides returns what the owner has chosen with Consort's own options.
func (a *Attempt) slurmOverrides(d *definition.Definition) []string {
	own := d.OwnSite()
	options := slices.Concat(own.Options,
		slurm.Option("partition", own.Partition), slurm.Option("account", own.Account), slurm.Option("qos", own.QOS))
	if limit := a.TimeLeft(); limit != d.Duration.Default.Std() {
		minutes := int((limit + time.Minute - 1) / time.Minute)
		options = append(options, "--time="+strconv.Itoa(minutes))
	}
	return options
}

// slurmCommand puts modules, packages and secrets before the script's command, if it has any. env are its own variables.
func (a *Attempt) slurmCommand(ctx context.Context, r *workspace.Ready, env []string) ([]string, error) {
	d, site, argv := r.Bundle.Definition, r.Permission, r.Argv
	launch, err := site.Setup.Launch(ctx, software.Job{
		Dir: string(a.Dir), Env: env, Keep: keptVariables(env, d, site), GPUs: a.Lease.Resources.GPUs > 0, Cache: site.Cache,
	})
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if err != nil {
		return nil, a.softwareFailure(err.Error())
	}

	steps := r.Exports
	if launch.IsEmpty() && steps == "" {
		return argv, nil
	}
	if len(launch.Enter) > 0 { // a container starts in work/
		if d.OwnSite().InPlace != nil {
			return nil, job.Failf(definition.ClassDefinition, "a job with --chdir cannot have an image; start the container in the script")
		}
		steps = `cd "./$1" && shift && ` + steps
		argv = slices.Concat([]string{strings.TrimPrefix(r.StartDir, a.Dir.Work()+"/")}, argv)
	}

	if err := a.Dir.Write(a.Dir.MetaFile(jobdir.LaunchFile), []byte("the code has not started\n")); err != nil {
		return nil, job.PreparationFailure(err)
	}
	steps += `: >"${CONSORT_PARAMS%/*}/` + jobdir.LaunchFile + `" && exec "$@"`
	return launch.Command(slices.Concat([]string{site.Setup.Shell(), "-c", steps, "consort"}, argv)), nil
}

func (s *slurmJob) findFiles() {
	absolute := func(path string) string {
		if path == "" || filepath.IsAbs(path) {
			return path
		}
		return filepath.Join(s.Script.StartDir, path)
	}

	logs, input := slurm.ScriptFiles(&s.Script)
	s.Input = absolute(input)
	for _, log := range logs {
		s.Logs = append(s.Logs, absolute(log))
	}
}

// createLogDirs creates the directories of the logs in a copy, which lacks those that git ignores.
func (a *Attempt) createLogDirs() {
	job := a.slurmJob()
	if job == nil {
		return
	}
	work, err := a.Dir.OpenFolder(a.Dir.Work())
	if err != nil {
		return // failureOfSlurmStart reports a missing directory
	}
	defer work.Close()

	for _, log := range job.Logs {
		dir, isInCopy := strings.CutPrefix(filepath.Dir(log), a.Dir.Work()+"/")
		if isInCopy && !strings.Contains(dir, "%") {
			_ = work.MkdirAll(dir, 0o777) // likewise
		}
	}
}
