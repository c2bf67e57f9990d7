package agent

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/pelletier/go-toml/v2"

	"consort/agent/attempt/job"
	"consort/agent/attempt/observe"
	"consort/agent/attempt/trial"
	"consort/agent/batch"
	"consort/agent/policy"
	"consort/shared/definition"
	"consort/shared/shellword"
	"consort/shared/siteapi"
)

// LoadKey reads the site's private key. It refuses a file that other accounts can read.
func (c *Config) LoadKey() (ed25519.PrivateKey, error) { return loadKey(c.KeyFile) }

const (
	trialQueryGap = 2 * time.Second
	trialRunLimit = time.Minute
	trialMemory   = 256 << 20
	// trialName begins the names of the folders of trial jobs. It is not a valid job id, so that no attempt has it.
	trialName = "doctor"
)

// Trial is a job that checks the site. It is prepared, submitted and followed by the code for real jobs.
type Trial struct {
	Command   []string
	Placement batch.Placement
	Policy    *policy.Policy     // gives variables and software; its rules are not used. nil: it has none
	Software  string             // name of the software that the job needs; empty: none
	Code      *definition.Bundle // in place of Software: the job gets its software, files and variables
	Resources siteapi.Resources  // what is 0 is as small as the partition allows
	RunLimit  time.Duration      // 0: a minute
	MPI       bool               // the site's launcher starts the command once for each task
	Sandbox   batch.Confinement  // as for a rule

	// Observed gets what the site can observe of a script's reads, if the job has ended. It may be nil.
	Observed func(observe.Report)

	hidden *[]string // replaces the proof of the sandbox, for the job that is to give one
	avoid  []batch.Avoidance
}

// BatchCheck examines the batch system of a site for package doctor. It works while the agent runs.
type BatchCheck struct{ cfg Config }

// NewBatchCheck returns a BatchCheck for the batch system in cfg.
func NewBatchCheck(cfg Config) *BatchCheck {
	cfg.Logger, cfg.Site, cfg.Batch.QueryGap = nil, cmp.Or(cfg.Site, "here"), trialQueryGap
	return &BatchCheck{cfg.withDefaults()}
}

// Check checks that the batch system works.
func (b *BatchCheck) Check(ctx context.Context) []batch.Finding {
	var found []batch.Finding
	err := b.with(ctx, func(a *Agent) error {
		found = a.batch.Check(ctx)
		return nil
	})
	if err != nil {
		return []batch.Finding{{
			Subject: b.cfg.Batch.System, Problem: err.Error(), Fix: "make the state and work directories writable " +
				"for this account",
		}}
	}
	return found
}

// with calls use with an agent that has only a batch system, and new folders below state and work. The list of jobs of
// a running agent is locked.
func (b *BatchCheck) with(ctx context.Context, use func(*Agent) error) error {
	var opened closers
	defer func() { _ = opened.closeAll() }() // what is left in the folders does not change the result
	var dirs [2]string
	for i, parent := range []string{b.cfg.State, b.cfg.Work} {
		err := os.MkdirAll(parent, 0o700)
		if err == nil {
			dirs[i], err = os.MkdirTemp(parent, trialName+"-")
		}
		if err != nil {
			return fmt.Errorf("create a directory for the check: %w", err)
		}
		opened = append(opened, func() error { return os.RemoveAll(dirs[i]) })
	}

	a := &Agent{cfg: b.cfg, logger: slog.New(slog.DiscardHandler)}
	if err := a.openAlone(ctx, dirs[0], dirs[1], &opened); err != nil {
		return err
	}
	return use(a)
}

// Capacity returns what the batch system has for jobs.
func (b *BatchCheck) Capacity(ctx context.Context) (c batch.Capacity, err error) {
	err = b.with(ctx, func(a *Agent) error {
		err := a.batch.QueryCapacity(ctx)
		c = a.batch.Capacity()
		return err
	})
	return c, err
}

// Capabilities returns what the site offers to one job with a placement.
func (b *BatchCheck) Capabilities(ctx context.Context, where batch.Placement) (c siteapi.Capabilities, err error) {
	err = b.with(ctx, func(a *Agent) error {
		c, err = a.queryCapabilities(ctx, where)
		return err
	})
	return c, err
}

// queryCapabilities asks the batch system. It fails if the site would accept no job with the placement.
func (a *Agent) queryCapabilities(ctx context.Context, where batch.Placement) (siteapi.Capabilities, error) {
	if err := a.batch.QueryCapacity(ctx); err != nil {
		return siteapi.Capabilities{}, err
	}
	if problem := a.batch.Problem(where); problem != "" {
		return siteapi.Capabilities{}, errors.New(problem)
	}
	return a.capabilities(where), nil
}

// Run runs a trial job, and returns its standard output. See trial.Run for its errors.
func (b *BatchCheck) Run(ctx context.Context, t Trial) (output string, err error) {
	err = b.withTrial(ctx, t, func(rt *job.Services, lease siteapi.Lease) error {
		output, err = trial.Run(ctx, rt, lease, t.Observed)
		return err
	})
	return output, err
}

// offer submits a trial job, and cancels it if the batch system accepts it.
func (b *BatchCheck) offer(ctx context.Context, t Trial) error {
	return b.withTrial(ctx, t, func(rt *job.Services, lease siteapi.Lease) error {
		return trial.Offer(ctx, rt, lease)
	})
}

func (b *BatchCheck) withTrial(ctx context.Context, t Trial, use func(*job.Services, siteapi.Lease) error) error {
	return b.with(ctx, func(a *Agent) error {
		has, err := a.queryCapabilities(ctx, t.Placement)
		if err != nil {
			return err
		}
		t.Resources.Nodes = max(1, t.Resources.Nodes, has.Limits.MinNodes)
		bundle, err := t.bundle()
		if err != nil {
			return fmt.Errorf("describe the trial job: %w", err)
		}
		lease, err := (&TryJob{Bundle: bundle}).lease(a.rt.Cache)
		if err != nil {
			return err
		}

		a.batch.Avoid(t.avoid)
		proof := a.sandboxAt(t.Placement)
		if t.hidden != nil {
			proof.Hidden = *t.hidden
		} else if t.Sandbox == batch.Inside && !proof.Works() {
			return ErrNoSandbox
		}
		a.rt.Allow = func(d *definition.Definition, _ *siteapi.Lease) (job.Permission, error) {
			permission, err := permissionOf(cmp.Or(t.Policy, new(policy.Policy)), d)
			permission.Placement, permission.Sandbox, permission.Hidden = t.Placement, t.Sandbox, proof.Hidden
			return permission, err
		}
		lease.Owner = trialName
		return use(&a.rt.Services, *lease)
	})
}

// trialDefinition has the nodes, tasks, cores, GPUs, memory, seconds and launcher of a trial job.
const trialDefinition = `format = 2
name = "` + trialName + `"
version = "1"
title = "Trial job"
resources = { nodes = %d, tasks = %d, cores = %d, gpus = %d, memory = "%d MiB" }
duration = { default = "%[6]ds", max = "%[6]ds" }
output = [{ name = "none", main = true, file = "none" }]

[run]
command = ["/bin/sh", "` + trialScript + `"]
%s
`

const trialScript = "consort-trial.sh"

// bundle returns the code of the trial job.
func (t Trial) bundle() (*definition.Bundle, error) {
	var head struct {
		Files    []string            `toml:"files"`
		Software []map[string]string `toml:"software,inline"`
	}
	var run struct {
		Launcher    string            `toml:"launcher,omitempty"`
		Environment map[string]string `toml:"environment,inline,omitempty"`
	}
	files := map[string]definition.File{}
	if t.Software != "" {
		head.Software = append(head.Software, map[string]string{"name": t.Software})
	}
	if t.MPI {
		run.Launcher = "mpi"
	}
	if t.Code != nil {
		files, run.Environment = maps.Clone(t.Code.ByPath()), maps.Clone(t.Code.Definition.Run.Environment)
		delete(files, definition.MainFile)
		maps.DeleteFunc(run.Environment, func(_, text string) bool { return strings.Contains(text, "{") }) // of a job
		for _, s := range t.Code.Definition.Software {
			head.Software = append(head.Software, map[string]string{"name": s.Name})
		}
	}
	head.Files = append(slices.Sorted(maps.Keys(files)), trialScript)

	text, headErr := toml.Marshal(head)
	runText, err := toml.Marshal(run)
	if err := errors.Join(headErr, err); err != nil {
		return nil, err
	}
	r := t.Resources
	text = fmt.Appendf(text, trialDefinition, r.Nodes, r.TotalTasks(), max(1, r.Cores), r.GPUs,
		max(1, cmp.Or(r.MemoryBytes, trialMemory)>>20), cmp.Or(t.RunLimit, trialRunLimit)/time.Second, runText)
	maps.Copy(files, definition.NewFiles(map[string][]byte{
		definition.MainFile: text, trialScript: []byte("exec " + shellword.Join(t.Command) + "\n"),
	}))
	return definition.FromSources(files)
}
