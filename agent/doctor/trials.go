package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"

	"consort/agent"
	"consort/agent/attempt/observe"
	"consort/agent/attempt/trial"
	"consort/agent/batch"
	"consort/agent/policy"
	"consort/shared/siteapi"
)

func checkBatch(ctx context.Context, cfg Config, site agent.Config) []Result {
	system := cfg.Batch(site)
	var all []Result
	for _, f := range system.Check(ctx) {
		all = append(all, Result{Check: f.Subject, OK: f.Problem == "", Detail: f.Detail, Problem: f.Problem, Fix: f.Fix})
	}

	hasRun := false
	placements := trialsOf(cfg, site)
	if !site.IsPersonal() {
		all = append(all, listOutside(site, placements[0].policy)...)
	}
	for _, t := range placements {
		has, err := system.Capabilities(ctx, t.where)
		if err != nil {
			all = append(all, t.problem("trial job", err))
			continue
		}

		var reads []Result
		plain := agent.Trial{Command: t.withPackages(site, trialCommand(site))}
		if !hasRun && !site.IgnoreReads {
			plain.Observed = func(r observe.Report) { reads = []Result{judgeReads(r)} }
		}
		output, err := t.runPlain(ctx, has, plain)
		switch {
		case errors.Is(err, trial.ErrNotShared):
			return append(all, ok("trial job", "it was accepted"), problem("work folder", err.Error(),
				"set work in agent.toml (or --work when you enrol) to a directory that this machine and all "+
					"compute nodes share"))
		case err != nil && site.IsPersonal():
			all = append(all, t.problemUnlessWaiting("trial job", err))
			continue
		case err != nil:
			all = append(all, t.problem("trial job", err))
			continue
		}

		var sandbox []Result
		isProtected := false
		if !site.IsPersonal() {
			result, works := t.checkSandbox(ctx, site)
			sandbox, isProtected = []Result{result}, works && allDemandSandbox(site, t.policy)
			if works && t.rulesInSandbox(site) != "" {
				t.sandbox = batch.Inside
			}
		}
		if hasRun {
			all = append(all, ok("trial job", "it also ran"+t.forRule()))
		} else {
			all = slices.Concat(all, readTrial(site, output, isProtected), reads, t.checkPackages(site, output), t.checkSoftware(ctx))
			hasRun = true
		}
		all = append(all, sandbox...)
		if !site.IsPersonal() { // its owner would pay for a GPU, and starts tasks in scripts
			all = append(all, t.runLarger(ctx, has)...)
		}
		all = append(all, t.checkCodes(ctx, site)...)
	}
	return all
}

// judgeReads says what the site can observe. Jobs run in any case.
func judgeReads(r observe.Report) Result {
	const check = "reads of scripts"
	switch {
	case r.Unobserved != "":
		return ok(check, "warning: the provenance will list every uploaded file as an input, because "+r.Unobserved+
			`; see "Observing reads" in docs/sites/file-system.md`)
	case r.OnlyNode:
		return ok(check, "the watcher observes them for jobs on one node; access times do not show those of other nodes")
	}
	return ok(check, "access times show them on all nodes")
}

// trials runs trial jobs where the jobs of some rules run.
type trials struct {
	cfg    Config
	system Batch
	policy *policy.Policy // nil: it cannot be read
	where  batch.Placement
	rule   int // the first of the rules, from 1; 0: there is no rule
	gpus   int // that each job must ask for

	sandbox batch.Confinement // Inside if it works, and a rule demands it
}

// trialsOf returns one for each different placement of the policy. Without rules, that is the batch system's default.
func trialsOf(cfg Config, site agent.Config) (all []*trials) {
	p, err := policy.Load(site.Policy)
	if err != nil || len(p.Allow) == 0 { // checkPolicy reports it
		return []*trials{{cfg: cfg, system: cfg.Batch(site), policy: p}}
	}
	for i := range p.Allow {
		next := agent.PlacementOf(&p.Allow[i])
		if !slices.ContainsFunc(all, func(t *trials) bool { return reflect.DeepEqual(t.where, next) }) {
			all = append(all, &trials{cfg: cfg, system: cfg.Batch(site), policy: p, where: next, rule: i + 1})
		}
	}
	return all
}

func (t *trials) run(ctx context.Context, job agent.Trial) (output string, err error) {
	ctx, cancel := context.WithTimeout(ctx, t.cfg.TrialTimeout)
	defer cancel()
	return t.system.Run(ctx, t.placed(job))
}

func (t *trials) placed(job agent.Trial) agent.Trial {
	job.Placement, job.Policy, job.Resources.GPUs = t.where, t.policy, max(job.Resources.GPUs, t.gpus)
	return job
}

// runPlain runs the smallest job. Many partitions with GPUs accept only jobs that use one.
func (t *trials) runPlain(ctx context.Context, has siteapi.Capabilities, job agent.Trial) (string, error) {
	output, err := t.run(ctx, job)
	if refusal := new(trial.Refusal); !errors.As(err, &refusal) || refusal.Advice != "" || has.GPUs == 0 {
		return output, err
	}
	job.Resources.GPUs = 1
	output, withGPU := t.run(ctx, job)
	if errors.Is(withGPU, batch.ErrRejected) {
		return "", err
	}
	t.gpus = 1
	return output, withGPU
}

// gpuScript prints the GPUs that the batch system has named to the job.
const gpuScript = `env | grep -E '^(CUDA|ROCR|HIP)_VISIBLE_DEVICES=|^ZE_AFFINITY_MASK=' || true`

// runLarger runs a job with two tasks and a job with a GPU, if the site offers these.
func (t *trials) runLarger(ctx context.Context, has siteapi.Capabilities) []Result {
	var checks []func() Result
	for _, two := range []siteapi.Resources{{Tasks: 2, GPUs: t.gpus}, {Nodes: 2, GPUs: t.gpus}} {
		if slices.Contains(has.Features, siteapi.FeatureMPI) && has.Shortage(two.Demand()).Of == "" {
			checks = append(checks, func() Result { return t.checkTasks(ctx, two) })
			break
		}
	}
	if has.GPUs > 0 {
		checks = append(checks, func() Result { return t.checkGPU(ctx) })
	}

	all := make([]Result, len(checks))
	var jobs sync.WaitGroup
	for i, check := range checks {
		jobs.Go(func() { all[i] = check() })
	}
	jobs.Wait()
	return all
}

// taskScript prints a line, and before it another one if the launcher offers nothing by which MPI finds other tasks.
const taskScript = `[ -n "$PMI_RANK$PMIX_RANK$OMPI_COMM_WORLD_RANK$PALS_RANKID" ] || echo alone; echo task`

func (t *trials) checkTasks(ctx context.Context, r siteapi.Resources) Result {
	const check = "two tasks"
	output, err := t.run(ctx, agent.Trial{Command: []string{"/bin/sh", "-c", taskScript}, Resources: r, MPI: true})
	if err != nil {
		return t.problemUnlessWaiting(check, err)
	}
	if started := strings.Count(output, "task\n"); started != 2 {
		return problem(check, fmt.Sprintf("a job that asked for 2 tasks%s started %d", t.forRule(), started),
			"set batch.mpi in agent.toml to a command that starts a program once for each task of the batch job")
	}
	if strings.Contains(output, "alone\n") { // some libraries ask Slurm itself, and tasks need not use MPI
		return ok(check, "both ran"+t.forRule()+"; warning: the tasks got no PMI environment, so most MPI "+
			`libraries cannot start. Add mpi = ["srun", "--mpi=pmix"] or mpi = ["mpirun"] to the table [batch] of `+
			"agent.toml")
	}
	return ok(check, "both ran"+t.forRule())
}

func (t *trials) checkGPU(ctx context.Context) Result {
	const check = "GPU"
	output, err := t.run(ctx, agent.Trial{
		Command: []string{"/bin/sh", "-c", gpuScript}, Resources: siteapi.Resources{GPUs: 1},
	})
	if err != nil {
		return t.problemUnlessWaiting(check, err)
	}
	detail := fmt.Sprintf("a job with one GPU ran%s, with %s", t.forRule(),
		cmp.Or(strings.Join(strings.Fields(output), " "), "no variable that names the GPU"))
	if t.gpus > 0 {
		detail += "; the batch system refuses jobs without a GPU there"
	}
	return ok(check, detail)
}

func (t *trials) forRule() string {
	if t.rule == 0 {
		return ""
	}
	return fmt.Sprintf(" for rule %d", t.rule)
}

// problemUnlessWaiting is problem for a check that a busy cluster may prevent. Real jobs would only wait, too.
func (t *trials) problemUnlessWaiting(check string, err error) Result {
	if errors.Is(err, trial.ErrWaiting) {
		return ok(check, fmt.Sprintf("the trial job was accepted%s, but not checked: %v; repeat with a larger --wait", t.forRule(), err))
	}
	return t.problem(check, err)
}

func (t *trials) problem(check string, err error) Result {
	fix := "to find the cause, submit a similar job by hand as this account"
	var refusal *trial.Refusal
	switch {
	case errors.As(err, &refusal) && refusal.Advice != "":
		return problem(check, err.Error()+t.inBrackets(), refusal.Advice)
	case errors.Is(err, trial.ErrWaiting):
		fix = "if the queue is long, repeat this check with a larger --wait"
	}
	if t.rule > 0 {
		fix = fmt.Sprintf("check partition, account, qos and options in rule %d of the policy, or %s", t.rule, fix)
	}
	return problem(check, err.Error()+t.inBrackets(), fix)
}

func (t *trials) inBrackets() string {
	if t.rule == 0 {
		return ""
	}
	return fmt.Sprintf(" (rule %d)", t.rule)
}
