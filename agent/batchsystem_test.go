package agent

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"consort/agent/attempt"
	"consort/agent/attempt/job"
	"consort/agent/batch"
	"consort/agent/disk"
	"consort/agent/staging"
)

func TestFindBatchSystem(t *testing.T) {
	for commands, want := range map[string]string{
		"": systemLocal, "sbatch qsub pbsnodes": systemSlurm, "condor_submit": systemHTCondor,
		"qsub qconf": systemGridEngine, "oarsub": systemOAR, "qsub pbsnodes": systemPBS,
	} {
		dir := t.TempDir()
		t.Setenv("PATH", dir)
		for name := range strings.FieldsSeq(commands) {
			if err := os.WriteFile(filepath.Join(dir, name), nil, 0o700); err != nil {
				t.Fatal(err)
			}
		}
		if got := FindBatchSystem(); got != want {
			t.Errorf("with %q: %s, want %s", commands, got, want)
		}
	}
}

// fourNodes is a batch system with four nodes of two GPUs each.
type fourNodes struct{ batch.System }

func (fourNodes) Capacity(context.Context) (batch.Capacity, error) {
	return batch.Capacity{Partitions: []batch.Partition{{Nodes: 4, GPUs: 8, NodeGPUs: 2}}}, nil
}

func TestOfferedNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rt := &attempt.Runtime{Services: job.Services{Disk: disk.Unlimited(), WorkFolder: t.TempDir(), Cache: new(staging.Cache)}}
		a := &Agent{rt: rt, batch: batch.NewTracker(batch.TrackerConfig{System: fourNodes{}})}
		go a.batch.Run(t.Context())
		synctest.Wait()

		for system, nodes := range map[string]int{systemSlurm: 4, systemHTCondor: 1, systemGridEngine: 1} {
			a.cfg.Batch.System = system
			if c := a.capabilities(batch.Placement{}); c.Nodes != nodes || c.GPUs != 2*nodes {
				t.Errorf("%s offers %+v", system, c)
			}
		}
	})
}
