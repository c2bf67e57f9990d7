package slurm_test

import (
	"testing"
	"time"

	"consort/agent/batch"
	"consort/agent/batch/batchtest"
	"consort/agent/batch/slurm"
	"consort/agent/batch/slurm/slurmtest"
	"consort/shared/siteapi"
)

// TestOwnStepLosesTask: the task on the second node is killed for memory, and the other one waits for it. The test
// would fail before the job reaches its run limit.
func TestOwnStepLosesTask(t *testing.T) {
	t.Parallel()
	cluster := slurmtest.Start(t, slurmtest.Options{NoAccounting: true})
	cluster.NeedCgroups(t)
	work := t.TempDir()

	spec := batchtest.NewSpecWith(t, work, slurm.Variables, "export SLURM_CONF="+cluster.ConfFile+
		`; srun sh -c '[ "$SLURM_NODEID" = 0 ] && exec sleep 3000; `+usesMuch+"'")
	spec.Resources, spec.RunLimit = siteapi.Resources{Nodes: 2, Tasks: 2, Cores: 1, MemoryBytes: 64 << 20}, time.Hour/2
	system := slurm.New(slurm.Config{ConfFile: cluster.ConfFile})
	j := batchtest.NewPacker(t, system, work, false).SubmitAll(spec)[0]
	j.WaitState(batch.Ended)
	if r := j.Verdict().Record; r.Cause != batch.OutOfMemory {
		t.Errorf("the job ended as %+v, want %s", r, batch.OutOfMemory)
	}
}
