package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync/atomic"
)

// delayFilter lets each batch job wait 30 s, apart from the job by which slurm-up checks the cluster. Slurm notices the
// end of that time only in its next round, up to 30 s later.
const delayFilter = `function slurm_job_submit(job, partitions, uid)
	if job.name ~= "up" then job.begin_time = os.time() + 30 end
	return slurm.SUCCESS
end
function slurm_job_modify(job, record, partitions, uid) return slurm.SUCCESS end`

// slurmClusters counts the clusters of this run. Each needs its own name and 40 ports.
var slurmClusters atomic.Int32

// slurmCluster is a Slurm cluster with one node and Slurm's default intervals.
type slurmCluster struct{ state string }

// startSlurm starts a cluster, with further settings of slurm-up. The caller must call stop, also after an error.
func (b *bench) startSlurm(ctx context.Context, cores int, settings ...string) (slurmCluster, error) {
	number := slurmClusters.Add(1)
	name := fmt.Sprint("bench", number)
	c := slurmCluster{filepath.Join(b.dir, name)}
	if err := os.Chmod(b.dir, 0o755); err != nil { // Slurm's own account must reach its folder
		return c, err
	}

	_, err := c.run(ctx, slices.Concat(
		[]string{"env", "TUNED=0", "NODES=1", fmt.Sprint("CPUS=", cores), fmt.Sprint("MEMORY=", 2000*cores)},
		settings,
		[]string{"scripts/sites/slurm-up", c.state, name, fmt.Sprint(12000 + 40*number)},
	)...)
	return c, err
}

func (c slurmCluster) stop() error { return runCommand("scripts/sites/slurm-down", c.state) }

func (c slurmCluster) variable() string {
	return "SLURM_CONF=" + filepath.Join(c.state, "etc", "slurm.conf")
}

func (c slurmCluster) run(ctx context.Context, words ...string) (string, error) {
	return commandOutput(ctx, "", []string{c.variable()}, words...)
}

// startAgent starts the agent of an enrolled site at this cluster.
func (c slurmCluster) startAgent(b *bench, config string) (*process, error) {
	program := filepath.Join(b.bin, "consort-agent")
	return startProcess(filepath.Dir(config), nil, "/usr/bin/env", c.variable(), program, "run", "--config", config)
}

// commandOutput runs a command in a directory, with further variables, and returns its standard output.
func commandOutput(ctx context.Context, dir string, variables []string, words ...string) (string, error) {
	var problems bytes.Buffer
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), variables...)
	cmd.Stderr = &problems

	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", words[0], err, bytes.TrimSpace(problems.Bytes()))
	}
	return string(out), nil
}
