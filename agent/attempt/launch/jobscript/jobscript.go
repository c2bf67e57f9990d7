// Package jobscript is the launch of a job script that its owner's Slurm runs as sbatch would: with the script's own
// options, logs and environment. See DESIGN.md in package batch.
package jobscript

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/launch"
	"consort/agent/attempt/workspace"
	"consort/agent/batch"
	"consort/agent/batch/slurm"
	"consort/agent/software"
	"consort/shared/definition"
	"consort/shared/retry"
	"consort/shared/sbatch"
	"consort/shared/siteapi"
	"consort/shared/wake"
)

// Launch implements launch.Launch.
type Launch struct {
	*job.Job
	Turn *launch.Turn
}

// Announce makes the job wait in Slurm's queue and not in the agent's, because only Slurm knows what it needs.
func (l *Launch) Announce() { l.Slot.Shrink() }

// Prepare writes the wrapper, and puts the call of sbatch into the plan.
func (l *Launch) Prepare(ctx context.Context, r *workspace.Ready) (launch.Plan, error) {
	d, site, argv, env := r.Bundle.Definition, r.Permission, r.Argv, r.Env
	if site.Login == nil || d.JobScript() == nil {
		return launch.Plan{}, job.Failf(definition.ClassDefinition, "only a job script at a personal site can have [script.site.slurm]")
	}
	submitted, onNode := splitSlurmVariables(d, env)
	task, err := l.task(d)
	if err == nil {
		onNode, err = l.withArrayID(d, onNode)
	}
	if err != nil {
		return launch.Plan{}, err
	}
	args, err := l.slurmCommand(ctx, r, slices.Concat(submitted, onNode))
	if err != nil {
		return launch.Plan{}, err
	}

	request := l.slurmRequest(d)
	s := &launch.SlurmJob{Script: batch.JobScript{
		StartDir: filepath.Clean(r.StartDir), SubmitDir: r.SubmitDir, Sweep: l.Lease.Sweep,
		Header:    slurm.ScriptHeader(request.Header, d.JobScript().JobName, site.Placement),
		Arguments: request.Arguments, Overrides: l.slurmOverrides(d),
		Env:   slices.Concat(loginVariables(site), submitted, []string{batch.JobVariable + "=" + l.Lease.Job}),
		Umask: site.Login.Umask, Limits: site.Login.Limits,
		IsDeferred: l.isDeferred(), Task: task, Digest: l.Lease.Definition.Digest,
	}}
	s.Script.Dependency = slurm.OwnDependency(&s.Script)
	findFiles(s)
	l.createLogDirs(s.Logs)
	l.Turn.SetNames(slurm.ScriptNames(&s.Script))

	plan := launch.NewPlan(r)
	plan.Slurm, plan.OwnBatchJob, plan.NoArray = s, !l.IsLocal, !l.IsLocal
	plan.AskedVersions, _ = launch.VersionCommands(d, site.Software) // the record calls their versions unknown
	return plan, launch.WriteWrapper(r, batch.Program{
		Args: args, Env: onNode, Srun: l.Wrapper.Srun,
		JobScript: &batch.ScriptProgram{
			Header: s.Script.Header, StartDir: s.Script.StartDir, IsInPlace: d.OwnSite().InPlace != nil, Task: task,
			Submitted: slices.DeleteFunc(submitted, isOptionOfSbatch), RerunFiles: l.rerunFiles(d, argv, env),
		},
	})
}

// awaitingEarlier is the reason for a job that waits for earlier jobs of its name.
const awaitingEarlier = "the job has --dependency=singleton, and waits until your earlier jobs are in Slurm's queue"

// AwaitTurn lets a singleton job wait until the earlier jobs of its name are submitted or have ended. It releases its
// slot meanwhile, because these jobs may need it.
func (l *Launch) AwaitTurn(ctx context.Context, p launch.Plan) (launch.Plan, error) {
	if !p.KeepsOrder() || l.Turn.NextChange() == nil {
		return p, nil
	}

	l.Slot.Release()
	observe := retry.Observe(ctx)
	observe(retry.Expected(awaitingEarlier))
	defer observe(nil)
	for changed := l.Turn.NextChange(); changed != nil; changed = l.Turn.NextChange() {
		if err := wake.Await(ctx, changed); err != nil {
			return p, err
		}
	}

	p.Slurm = new(*p.Slurm)
	p.Slurm.Script.IsDeferred = l.isDeferred()
	return p, nil
}

// isDeferred reports whether "consort sbatch" has returned, so that it cannot show a refusal any more.
func (l *Launch) isDeferred() bool {
	return l.Lease.Deferred || l.Lease.Sweep != "" || time.Since(l.Lease.Created) > siteapi.SbatchPatience
}

func findFiles(s *launch.SlurmJob) {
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
func (l *Launch) createLogDirs(logs []string) {
	work, err := l.Dir.OpenFolder(l.Dir.Work())
	if err != nil {
		return // failureOfSlurmStart reports a missing directory
	}
	defer work.Close()

	for _, log := range logs {
		dir, isInCopy := strings.CutPrefix(filepath.Dir(log), l.Dir.Work()+"/")
		if isInCopy && !strings.Contains(dir, "%") {
			_ = work.MkdirAll(dir, 0o777) // likewise
		}
	}
}

// rerunFiles returns the files with which a job script can run without the attempt's folder, or nil if it cannot.
func (l *Launch) rerunFiles(d *definition.Definition, argv, env []string) (files []batch.RerunFile) {
	hasSecrets := slices.Contains(env, "CONSORT_SECRETS="+l.Dir.MetaFile(jobdir.SecretsFile))
	needsFolder := hasSecrets || d.Packages != nil || len(l.Lease.Inputs) > 0
	if d.OwnSite().InPlace == nil || needsFolder {
		return nil
	}

	for _, path := range slices.Concat(argv, []string{l.Dir.MetaFile(jobdir.ParamsFile)}) {
		if !strings.HasPrefix(path, string(l.Dir)+"/") {
			continue
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return nil // the wrapper says that it cannot start the script again
		}
		files = append(files, batch.RerunFile{Path: path, Text: string(text)})
	}
	return files
}

// slurmRequest returns what this job asks of sbatch. The definition must have such a table.
func (l *Launch) slurmRequest(d *definition.Definition) definition.ScriptSlurm {
	request := *d.OwnSite().Slurm
	if l.Lease.ForSlurm.IsTask() {
		if len(request.Header) > 0 && request.Header[0] == defaultLogOfTask {
			request.Header = request.Header[1:]
		}
		return request
	}
	task := l.signedTask(d) // so a retry does not overwrite the logs of an earlier array in Slurm

	header, headerErr := sbatch.Parse(strings.Join(request.Header, "\n"))
	arguments, _, err := sbatch.ParseArguments(request.Arguments, nil)
	if task.Index == "" || headerErr != nil || err != nil { // sbatch reports an error
		return request
	}
	header.Options = task.Options(header.Options)
	request.Header = header.Lines()
	request.Arguments = sbatch.Words(task.Options(arguments))
	return request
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
func (l *Launch) slurmOverrides(d *definition.Definition) []string {
	own := d.OwnSite()
	options := slices.Concat(own.Options,
		slurm.Option("partition", own.Partition), slurm.Option("account", own.Account), slurm.Option("qos", own.QOS))
	if limit := l.TimeLeft(); limit != d.Duration.Default.Std() {
		minutes := int((limit + time.Minute - 1) / time.Minute)
		options = append(options, "--time="+strconv.Itoa(minutes))
	}
	if l.Lease.WasHeld {
		options = append(options, "--hold")
	}
	return options
}

// slurmCommand puts modules, packages and secrets before the script's command, if it has any. env are its own variables.
func (l *Launch) slurmCommand(ctx context.Context, r *workspace.Ready, env []string) ([]string, error) {
	d, site, argv := r.Bundle.Definition, r.Permission, r.Argv
	before, err := launch.Software(ctx, r, software.Job{Env: env})
	if err != nil {
		return nil, err
	}

	steps := r.Exports
	if before.IsEmpty() && steps == "" {
		return argv, nil
	}
	if len(before.Enter) > 0 { // a container starts in work/
		if d.OwnSite().InPlace != nil {
			return nil, job.Failf(definition.ClassDefinition, "a job with --chdir cannot have an image; start the container in the script")
		}
		steps = `cd "./$1" && shift && ` + steps
		argv = slices.Concat([]string{strings.TrimPrefix(r.StartDir, l.Dir.Work()+"/")}, argv)
	}

	if err := launch.ExpectLaunch(l.Dir); err != nil {
		return nil, err
	}
	steps += `: >"${CONSORT_PARAMS%/*}/` + jobdir.LaunchFile + `" && exec "$@"`
	return before.Command(slices.Concat([]string{site.Setup.Shell(), "-c", steps, "consort"}, argv)), nil
}
