package slurm_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"consort/agent/batch"
	"consort/agent/batch/batchtest"
	"consort/agent/batch/slurm"
	"consort/agent/batch/slurm/slurmtest"
	"consort/agent/sandbox"
	"consort/shared/testenv"
)

// TestWarnings repeats a part of TestGraceTime with other versions and settings.
func TestWarnings(t *testing.T) {
	testenv.Soak(t)
	const all = "ProctrackType=proctrack/linuxproc"
	for suite, userSignal := range map[string]string{
		"": "SlurmctldParameters=preempt_send_user_signal", "trixie": "PreemptParameters=send_user_signal",
	} {
		for _, c := range []struct {
			mode, line string
			grace      int
		}{
			{"CANCEL", "", 600}, {"REQUEUE", "", 600}, {"CANCEL", userSignal, 600}, {"REQUEUE", userSignal, 600},
			{"CANCEL", "", 0}, {"REQUEUE", userSignal, 0}, {"CANCEL", all, 600}, {"CANCEL", all, 0},
		} {
			t.Run(fmt.Sprint(suite, ",", c.mode, ",", c.grace, ",", filepath.Base(c.line)), func(t *testing.T) {
				cluster := slurmtest.Start(t, slurmtest.Options{Suite: suite, NoAccounting: true, Nodes: 1, Cores: 8, Lines: []string{
					"PreemptType=preempt/partition_prio", "PreemptMode=" + c.mode, "KillWait=100", c.line,
					fmt.Sprint("PartitionName=weak Nodes=ALL PriorityTier=1 GraceTime=", c.grace),
					"PartitionName=strong Nodes=ALL PriorityTier=100 PreemptMode=OFF",
				}})
				t.Setenv("PATH", cluster.Dir+"/bin:"+os.Getenv("PATH"))
				preemptParts(t, cluster, c.grace > 0, c.line != userSignal)
			})
		}
	}
}

// preemptParts preempts codes with checkpoints in the partition weak. All must save, long before a grace time ends.
func preemptParts(t *testing.T, cluster *slurmtest.Cluster, hasGrace, hasIdleSteps bool) {
	s := slurm.New(slurm.Config{ConfFile: cluster.ConfFile})
	srun, err := exec.LookPath("srun")
	if err != nil {
		t.Fatal(err)
	}
	signalsAll := strings.Contains(cluster.Run("cat", cluster.ConfFile), "linuxproc")
	newPart := func(script string, tasks int, p batch.Program) batch.Spec {
		p.Srun, p.Variables = srun, slurm.Variables
		spec := batchtest.NewPart(t, cluster.Dir, script, p)
		spec.Resources.Tasks, spec.Placement.Partition = tasks, "weak"
		return spec
	}

	serial := batchtest.Saves(1)
	if hasGrace || !signalsAll {
		serial = batchtest.EndsChild + serial
	}
	parts := map[string]batch.Spec{}
	for _, name := range []string{"serial", "member 1", "member 2"} {
		parts[name] = newPart(serial, 1, batch.Program{})
	}
	if _, err := exec.LookPath("bwrap"); err == nil {
		parts["sandbox"] = inSandbox(t, s, newPart(serial, 1, batch.Program{}), srun)
	}
	if hasGrace || !signalsAll { // otherwise srun gets TERM, and kills its tasks
		// The script's first step needs all that the job has. A task saves only at its own signal.
		parts["steps"] = newPart(fmt.Sprintf(`%[1]s sh -c 'test $SLURM_STEP_ID = 0' && exec %[1]s sh -c `+
			`'trap : TERM; trap "exit 85" USR1; echo up; while :; do sleep 0.2; done'`, srun), 2, batch.Program{})
		task := batch.Task{Dir: "..", OK: []int{0, 85}, NoticeSignal: "USR1"}
		script := `trap 'trap "" USR1; sleep 1; exit 85' USR1; [ $CONSORT_PART_END -gt $(date +%s) ] && echo up
while :; do sleep 0.2; done`
		if !signalsAll {
			script = `cd "$(mktemp -d -p .)"; ` + batchtest.EndsChild + script
		}
		parts["tasks"] = newPart(script, 2, batch.Program{HasTasks: true, Args: append([]string{srun}, task.Command()...)})
	}

	array, err := batch.WriteArray(cluster.Dir, s.IndexVariable(), []batch.Spec{parts["member 1"], parts["member 2"]})
	if err == nil {
		_, err = s.SubmitArray(t.Context(), array, 2)
	}
	for name, spec := range parts {
		if err == nil && !strings.HasPrefix(name, "member") {
			err = submitOne(t, s, spec).Err
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	read := func(spec batch.Spec, name string) string {
		text, _ := os.ReadFile(filepath.Join(spec.Dir, name)) // the job may not have made it yet
		return string(text)
	}
	for name, spec := range parts {
		testenv.WaitFor(t, name+" is up", func() bool {
			return strings.Count(read(spec, "stdout"), "up") == spec.Resources.Tasks
		})
	}
	if hasIdleSteps {
		testenv.WaitFor(t, "each job has its idle step", func() bool { return cluster.IdleSteps() == len(parts) })
	}

	cluster.Run("sbatch", "-p", "strong", "-c", "8", "--mem=100", "-o", "/dev/null", "--wrap", "true")
	for name, spec := range parts {
		var exit *batch.Exit
		testenv.WaitFor(t, name+" has ended", func() bool {
			exit, err = batch.ReadExit(spec.Dir)
			return err == nil
		})
		if notice := batch.ReadNotice(spec.Dir); exit.Status != 85 || notice != batch.NoticeBatchSystem {
			t.Errorf("%s ended with %d after the notice %q, want 85 after a warning; it wrote %q", name, exit.Status,
				notice, read(spec, "stderr"))
		}
		if got, want := batch.IgnoresTerm(spec.Dir), signalsAll && (!hasGrace || name == "tasks"); got != want {
			t.Errorf("%s ignores TERM: %v, want %v", name, got, want)
		}
	}
	testenv.WaitFor(t, "the idle steps have ended", func() bool { return cluster.IdleSteps() == 0 })
}

// inSandbox returns a job that runs in the sandbox, where it cannot reach Slurm.
func inSandbox(t *testing.T, s *slurm.System, spec batch.Spec, srun string) batch.Spec {
	box, err := sandbox.New(sandbox.Config{Srun: srun})
	if err != nil {
		t.Fatal(err)
	}
	spec.Sandbox, spec.Hidden = batch.Inside, s.HiddenPaths(t.Context())
	script, err := box.Starter(spec)
	if err != nil {
		t.Fatal(err)
	}
	spec.Wrapper = filepath.Join(spec.Dir, "starter")
	if err := os.WriteFile(spec.Wrapper, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	return spec
}
