package agent

import (
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/batch"
	"consort/agent/batch/gridengine"
	"consort/agent/batch/htcondor"
	"consort/agent/batch/local"
	"consort/agent/batch/oar"
	"consort/agent/batch/pbs"
	"consort/agent/batch/slurm"
	"consort/shared/siteapi"
)

// batchSystem is a supported batch system.
type batchSystem struct {
	// open opens it. dir is a folder of its own for what it has to remember.
	open func(a *Agent, dir string, opened *closers) (batch.System, error)
	// wrapper is what the batch system leaves to the wrapper.
	wrapper job.WrapperOptions
	// checkPlacement returns an error if the batch system does not support what a rule of the policy sets.
	checkPlacement func(batch.Placement) error
	// wayOut is how a job would leave the sandbox through it.
	wayOut batch.WayOut
	// oneNode is whether the adapter gives a job only one node of the cluster, and cannot start MPI programs.
	oneNode bool
	// patience is outlook.Queue.Patience, for a batch system that starts jobs in scheduling cycles.
	patience time.Duration
}

const (
	systemLocal      = "local"
	systemSlurm      = "slurm"
	systemHTCondor   = "htcondor"
	systemGridEngine = "gridengine"
	systemOAR        = "oar"
	systemPBS        = "pbs"
)

// batchSystems has the values of batch.system in agent.toml.
var batchSystems = map[string]batchSystem{
	systemLocal: {open: openLocal, checkPlacement: refusePlacement},
	systemSlurm: {
		open: openSlurm,
		wrapper: job.WrapperOptions{
			KeepRunLimit: true, Variables: slurm.Variables, MPI: []string{"srun"},
		},
		checkPlacement: func(p batch.Placement) error { return slurm.CheckOptions(p.Options) },
		wayOut:         slurm.WayOut,
	},
	systemHTCondor: {
		open:           func(*Agent, string, *closers) (batch.System, error) { return htcondor.New() },
		wrapper:        job.WrapperOptions{KeepRunLimit: true, Variables: htcondor.Variables},
		checkPlacement: htcondor.CheckPlacement,
		wayOut:         htcondor.WayOut,
		patience:       siteapi.Soon,
		oneNode:        true,
	},
	systemGridEngine: {
		open: func(a *Agent, _ string, _ *closers) (batch.System, error) {
			return gridengine.New(a.cfg.Batch.ParallelEnvironment)
		},
		wrapper:        job.WrapperOptions{KeepRunLimit: true, Variables: gridengine.Variables},
		checkPlacement: gridengine.CheckPlacement,
		wayOut:         gridengine.WayOut,
		patience:       siteapi.Soon,
		oneNode:        true,
	},
	systemOAR: {
		open:           func(*Agent, string, *closers) (batch.System, error) { return &oar.System{}, nil },
		wrapper:        job.WrapperOptions{KeepRunLimit: true, Variables: oar.Variables},
		checkPlacement: oar.CheckPlacement,
		wayOut:         oar.WayOut,
		patience:       siteapi.Soon,
		oneNode:        true,
	},
	systemPBS: {
		open:           func(*Agent, string, *closers) (batch.System, error) { return pbs.New() },
		wrapper:        job.WrapperOptions{KeepRunLimit: true, Variables: pbs.Variables},
		checkPlacement: pbs.CheckPlacement,
		wayOut:         pbs.WayOut,
		patience:       siteapi.Soon,
	},
}

// typicalCommands has a command by which each batch system is found, in the order of the search. Several have a qsub.
var typicalCommands = []struct{ command, system string }{
	{"sbatch", systemSlurm},
	{"condor_submit", systemHTCondor},
	{"qconf", systemGridEngine},
	{"oarsub", systemOAR},
	{"pbsnodes", systemPBS},
}

// FindBatchSystem returns the name of the batch system whose commands are in PATH, or local.
func FindBatchSystem() string {
	for _, c := range typicalCommands {
		if _, err := exec.LookPath(c.command); err == nil {
			return c.system
		}
	}
	return systemLocal
}

func systemNames() string { return strings.Join(slices.Sorted(maps.Keys(batchSystems)), ", ") }

func openLocal(a *Agent, dir string, opened *closers) (batch.System, error) {
	b := a.cfg.Batch
	system, err := local.New(local.Config{
		Dir: dir, Cores: b.Cores, MemoryBytes: b.MemoryBytes, Sandbox: a.openLocalSandbox(), Logger: a.logger,
	})
	if err != nil {
		return nil, err
	}
	*opened = append(*opened, system.Close)
	return system, nil
}

func refusePlacement(p batch.Placement) error {
	if p.Partition != "" || p.Account != "" || p.QOS != "" || len(p.Options) > 0 {
		return fmt.Errorf("the batch system %s does not support partitions, accounts, QoS or options", systemLocal)
	}
	return nil
}

// openBatch opens the batch system.
func (a *Agent) openBatch(dir string, opened *closers) error {
	system, err := batchSystems[a.cfg.Batch.System].open(a, dir, opened)
	if err != nil {
		return fmt.Errorf("open the batch system %s: %w", a.cfg.Batch.System, err)
	}
	if len(a.cfg.Batch.MPI) > 0 {
		a.rt.Wrapper.MPI = a.cfg.Batch.MPI
	}
	if a.cfg.Batch.System == systemSlurm {
		a.rt.Wrapper.Srun = findSrun()
		a.rt.Wrapper.MPI = slurmLauncher(a.rt.Wrapper.Srun, a.rt.Wrapper.MPI)
	}
	a.batch = batch.NewTracker(batch.TrackerConfig{
		System: system, Work: a.rt.WorkFolder, QueryGap: a.cfg.Batch.QueryGap, Logger: a.logger,
		Pack: a.cfg.Batch.Pack, WholeNodes: a.cfg.Batch.WholeNodes,
		IsGapStrict: a.cfg.Batch.QueryGap > 0, Rest: a.rest, HasJobScripts: a.cfg.IsPersonal(),
		Starter: a.openSandboxOnNodes(),
	})
	return nil
}
