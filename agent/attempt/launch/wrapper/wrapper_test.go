package wrapper

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"consort/agent/attempt/inputs"
	"consort/agent/attempt/job"
	"consort/agent/attempt/job/jobtest"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/launch"
	"consort/agent/attempt/workspace"
	"consort/agent/attempt/workspace/published"
	"consort/agent/attempt/workspace/workspacetest"
	"consort/agent/batch"
	"consort/shared/definition"
)

const noWords = "the code ended with exit code 1"

// launchCode prepares a published code with a command, and runs its wrapper. It returns how the launch judges the end.
func launchCode(t *testing.T, j *job.Job, run string) (launch.Plan, error) {
	t.Helper()
	b := workspacetest.Code(t, j, "output = [{ name = 'out', main = true, file = 'out' }]\n[run]\n"+run, nil)
	r := workspacetest.Prepare(t, published.New(&inputs.Stager{Job: j}), b)
	l := &Launch{Job: j}
	plan, err := l.Prepare(t.Context(), r)
	if err != nil {
		t.Fatal(err)
	}

	_ = exec.Command("/bin/sh", plan.Spec(&r.OnDisk).Wrapper).Run() // the file exit has the status
	exit, err := batch.ReadExit(j.Dir.Meta())
	if err != nil {
		t.Fatal(err)
	}
	e := &workspace.Ended{OnDisk: r.OnDisk, End: batch.Record{Ended: true, Cause: batch.Exited, ExitCode: exit.Status}}
	return plan, l.Judge(b, plan, e, func() error { return nil })
}

func TestCodeRunsWithItsSeedAndLogs(t *testing.T) {
	j := jobtest.New(t)
	plan, err := launchCode(t, j, `command = ["sh", "-c", "echo $PYTHONHASHSEED; echo no data >&2; exit 3"]`)
	if f, ok := errors.AsType[*job.Failure](err); !ok || f.Class != definition.ClassDefinition || f.Message != "no data" {
		t.Errorf("got %#v, want a failure of the code with its words", err)
	}

	f, log, err := (&Launch{Job: j}).OpenLog(jobdir.Stdout)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if got, _ := io.ReadAll(log); string(got) != plan.HashSeed(j.Dir)+"\n" || len(got) < 2 {
		t.Errorf("the code has printed the seed %q, and the plan has %q", got, plan.HashSeed(j.Dir))
	}
}

func TestWhichJobsShareABatchJob(t *testing.T) {
	for command, want := range map[string][2]bool{"true": {}, "true $SLURM_JOB_ID": {true, false}, "true scancel $SLURM_JOB_ID": {true, true}} {
		j := jobtest.New(t)
		j.IsLocal = false
		plan, err := launchCode(t, j, fmt.Sprintf(`command = ["sh", "-c", %q]`, command))
		if got := [2]bool{plan.OwnBatchJob, plan.NoArray}; err != nil || got != want {
			t.Errorf("%s: own batch job and no array are %v (%v), want %v", command, got, err, want)
		}
	}
}

// TestBrokenLauncher: if no task has started, the site is the cause, not the code.
func TestBrokenLauncher(t *testing.T) {
	const said = "srun: error: Invalid MPI type"
	j := jobtest.New(t)
	j.Wrapper.MPI = []string{"sh", "-c", "echo " + said + " >&2; exit 1"}
	_, err := launchCode(t, j, "command = ['true']\nlauncher = 'mpi'")
	if f, ok := errors.AsType[*job.Failure](err); !ok || f.Class != definition.ClassSiteTransient || !strings.HasSuffix(f.Message, said) {
		t.Errorf("got %#v, want the class site-transient and the launcher's error", err)
	}
}

// TestLinesBeforeLaunch: what modules and containers print is not the message of a code that prints nothing.
func TestLinesBeforeLaunch(t *testing.T) {
	a := workspace.Ended{OnDisk: workspace.OnDisk{Job: jobtest.New(t)}}
	jobtest.Write(t, a.Dir.MetaFile(jobdir.Stderr), "WARNING: underlay needs many mounts\n")
	for _, c := range [][2]string{{"true", noWords}, {"echo own >>../meta/stderr", "own"}} {
		cmd := exec.Command("/bin/sh", "-c", markLaunched, "consort", "sh", "-c", c[0])
		cmd.Dir = a.Dir.Work()
		if err := cmd.Run(); err != nil {
			t.Fatal(err)
		}
		if got := a.ExitMessage(1, &definition.Definition{}); got != c[1] {
			t.Errorf("after %q: got %q, want %q", c[0], got, c[1])
		}
	}
}

// TestHashSeedAfterLaunch: the variable is what a module or an image has left.
func TestHashSeedAfterLaunch(t *testing.T) {
	a := &Launch{Job: jobtest.New(t)}
	d := new(definition.Definition)
	if err := os.MkdirAll(a.Dir.Meta(), 0o700); err != nil {
		t.Fatal(err)
	}

	byDefault := a.ForCode(d).HashSeed()
	for variable, want := range map[string][2]string{
		"OTHER=1":            {byDefault + "\n", byDefault},
		"PYTHONHASHSEED=0":   {"0\n", "0"},
		"PYTHONHASHSEED=":    {"\n", "random"},
		"PYTHONHASHSEED=abc": {"abc\n", ""},
	} {
		cmd := exec.Command("/bin/sh", "-c", a.hashSeedCommands(d)+"printenv PYTHONHASHSEED")
		cmd.Dir = a.Dir.Meta()
		cmd.Env = []string{variable}

		seen, err := cmd.Output()
		if got := [2]string{string(seen), new(launch.Plan).HashSeed(a.Dir)}; err != nil || got != want {
			t.Errorf("%s: the code and the record have %q (%v), want %q", variable, got, err, want)
		}
	}
}

// TestOutgrownLane: a lane has refused a step of the code. The job is repeated, and no further one is packed.
func TestOutgrownLane(t *testing.T) {
	a, b := &Launch{Job: jobtest.New(t)}, &definition.Bundle{Digest: "d"}
	a.IsLocal = false
	if err := errors.Join(os.MkdirAll(a.Dir.Meta(), 0o700), a.checkLane(b)); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(a.Dir.MetaFile("outside-lane"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	var failure *job.Failure
	if err := a.checkLane(b); !errors.As(err, &failure) || failure.Class != definition.ClassPreempted {
		t.Errorf("got %v, want a failure of the class %s", err, definition.ClassPreempted)
	}
	if sign, err := a.signInCode(b); sign != "srun" || err != nil {
		t.Errorf("the definition has the sign %q, %v; want srun", sign, err)
	}

	a.Lease.Epoch = 2
	if err := a.checkLane(b); err != nil {
		t.Errorf("an attempt that had no lane: %v, want no further repetition", err)
	}
}
