package pbs_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"consort/agent/batch"
	"consort/agent/batch/batchtest"
	"consort/agent/batch/pbs"
	"consort/agent/batch/sitetest"
	"consort/shared/testenv"
)

// TestSlurmAsPBS submits, lists and cancels jobs by Slurm's imitation of the commands of PBS, which has no job history.
func TestSlurmAsPBS(t *testing.T) {
	testenv.Need(t, "/opt/slurm-pbs/qsub")
	site := sitetest.Start(t, sitetest.Slurm, sitetest.Options{
		Settings: []string{"PBS=1", "ACCT=0", "NODES=1", "MINJOBAGE=900"},
	})
	t.Setenv("PATH", filepath.Join(site.Dir, "pbs")+":"+os.Getenv("PATH"))
	system, err := pbs.New()
	if err != nil {
		t.Fatal(err)
	}
	if c, err := system.Capacity(t.Context()); err != nil || c.Partition("low").NodeCores != 4 {
		t.Errorf("%+v, %v", c, err)
	}

	run := func(script string) batchtest.Tracked {
		spec := batchtest.NewSpecWith(t, site.Dir, batch.Variables{Visible: []string{"SLURM_*"}}, script)
		spec.Resources.Cores, spec.Placement.Partition = 3, "low" // only one job runs at a time
		return batchtest.Track(t, system, spec)
	}
	runs := run(`echo "$SLURM_CPUS_ON_NODE cores, $SLURM_MEM_PER_NODE MB, $SLURM_JOB_PARTITION"; exec sleep 600`)
	if got := runs.Output("\n"); got != "3 cores, 20 MB, low\n" {
		t.Errorf("the code got %q", got)
	}
	waits, fails := run("true"), run("exit 3")

	list, err := system.Queue(t.Context())
	states := map[string]batch.State{}
	for _, s := range list {
		states[s.ID+s.Name] = s.State
	}
	state := func(j batchtest.Tracked) batch.State { return states[j.Ref().ID+j.Ref().Name] }
	if state(runs) != batch.Running || state(waits) != batch.Queued {
		t.Errorf("%+v, %v", list, err)
	}

	for _, j := range []batchtest.Tracked{waits, runs} {
		j.Cancel()
		j.WaitState(batch.Ended)
		if got := site.Run("squeue", "-h", "-t", "all", "-o", "%T", "-j", j.Ref().ID); !strings.Contains(
			"CANCELLED COMPLETING", got) || j.Verdict().Record.Cause != batch.Cancelled {
			t.Errorf("%s in Slurm, and %+v", got, j.Verdict())
		}
	}
	fails.WaitState(batch.Ended)
	if r := fails.Verdict().Record; r.Cause != batch.Exited || r.ExitCode != 3 {
		t.Errorf("%+v", r)
	}

	batchtest.ShareBatchJob(t, system, t.TempDir(), 3)

	wrong := batchtest.NewSpec(t, site.Dir, "true")
	wrong.Placement.Partition = "nothing"
	batchtest.Refused(t, system, wrong, batch.ErrRejected)
	batchtest.Refused(t, system, batchtest.NewSpec(t, filepath.Join(site.Dir, "a;b"), "true"), batch.ErrRejected)
}
