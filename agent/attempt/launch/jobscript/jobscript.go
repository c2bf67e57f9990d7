// Package jobscript is the launch of a job script that its owner's Slurm runs as sbatch would: with the script's own
// options, logs and environment. See DESIGN.md in package batch.
package jobscript

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/launch"
	"consort/agent/attempt/workspace"
	"consort/agent/batch"
	"consort/agent/batch/slurm"
	"consort/shared/definition"
	"consort/shared/retry"
	"consort/shared/siteapi"
)

// Launch implements launch.Launch.
type Launch struct {
	*job.Job
	Turn *launch.Turn
}

// Admit makes the job wait in Slurm's queue and not in the agent's, because only Slurm knows what it needs.
func (l *Launch) Admit() { l.Slot.Shrink() }

// Prepare writes the wrapper, and puts the call of sbatch into the plan.
func (l *Launch) Prepare(ctx context.Context, r *workspace.Ready) (launch.Plan, error) {
	d, site, argv, env := r.Bundle.Definition, r.Permission, r.Argv, r.Env
	if site.Login == nil || d.JobScript() == nil {
		return launch.Plan{}, job.Failf(definition.ClassDefinition, "only a job script at a personal site can have [script.site.slurm]")
	}
	submitted, onNode := splitSlurmVariables(d, env)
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
		IsDeferred: l.isDeferred(),
	}}
	findFiles(s)
	l.createLogDirs(s.Logs)
	l.Turn.SetNames(slurm.ScriptNames(&s.Script))

	plan := launch.NewPlan(r)
	plan.Slurm, plan.OwnBatchJob, plan.NoArray = s, !l.IsLocal, !l.IsLocal
	plan.AskedVersions, _ = launch.VersionCommands(d, site.Software) // the record calls their versions unknown
	return plan, launch.WriteWrapper(r, batch.Program{
		Args: args, Env: onNode, Srun: l.Wrapper.Srun,
		JobScript: &batch.ScriptProgram{
			Header: s.Script.Header, StartDir: s.Script.StartDir, IsInPlace: d.OwnSite().InPlace != nil,
			Submitted: slices.DeleteFunc(submitted, isOptionOfSbatch), RerunFiles: l.rerunFiles(d, argv, env),
		},
	})
}

// awaitingEarlier is the reason for a job that waits for that order.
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
		select {
		case <-changed:
		case <-ctx.Done():
			return p, context.Cause(ctx)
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
