package slurm_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"consort/agent/batch"
	"consort/agent/batch/batchtest"
	"consort/agent/batch/slurm"
	"consort/agent/batch/slurm/slurmtest"
	"consort/shared/siteapi"
)

// TestOwnSteps runs an array whose members signal their own id, and then reach the run limit in a step on two nodes.
func TestOwnSteps(t *testing.T) {
	t.Parallel()
	cluster := slurmtest.Start(t, slurmtest.Options{NoAccounting: true})
	system := slurm.New(slurm.Config{ConfFile: cluster.ConfFile})
	const task = `srun sh -c 'trap "sleep 2; echo saved$SLURM_OPEN_MODE; exit" TERM; while :; do sleep 1; done'`
	const signal = `until [ -e ../../ready ]; do sleep 0.1; done; scancel -b -s USR1 $SLURM_JOB_ID; `

	work := t.TempDir()
	var specs []batch.Spec
	for _, script := range []string{": >../../ready; " + task + "; echo went on", signal + "exec " + task} {
		spec := batchtest.NewSpec(t, work, "")
		spec.Resources = siteapi.Resources{Nodes: 2, Tasks: 2, Cores: 1, MemoryBytes: 128 << 20}
		log := filepath.Join(spec.Dir, "stdout")
		_, err := batch.WriteWrapper(spec.Dir, batch.Program{
			Job: spec.Job, Epoch: 1, Args: []string{"sh", "-c", script}, WorkDir: spec.WorkDir, Variables: slurm.Variables,
			Env: []string{"PATH=/usr/bin:/bin"}, Stdout: log, Stderr: log, RunLimit: 10 * time.Second,
		})
		if err != nil {
			t.Fatal(err)
		}
		specs = append(specs, spec)
	}
	array, err := batch.WriteArray(work, system.IndexVariable(), specs)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := system.SubmitArray(t.Context(), array, len(specs)); err != nil {
		t.Fatal(err)
	}

	for i, spec := range specs {
		cluster.Run("timeout", "90", "sh", "-c", `until [ -e "$0"/exit ]; do sleep 0.2; done`, spec.Dir)
		data, _ := os.ReadFile(filepath.Join(spec.Dir, "stdout"))
		log := string(data)
		if strings.Count(log, "saved\n") != 2 || strings.Contains(log, "went on") {
			t.Errorf("member %d wrote %q, want that both tasks save and the script ends", i, log)
		}
		if i == 1 && !strings.Contains(log, "scancel:") {
			t.Errorf("the last member wrote %q, want a message of scancel", log)
		}
	}
}
