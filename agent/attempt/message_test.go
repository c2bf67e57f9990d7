package attempt

import (
	"errors"
	"os/exec"
	"strings"
	"testing"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/workspace"
	"consort/agent/batch"
	"consort/shared/definition"
)

const noWords = "the code ended with exit code 1"

// TestLinesBeforeLaunch: what modules and containers print is not the message of a code that prints nothing.
func TestLinesBeforeLaunch(t *testing.T) {
	a := newAttempt(t)
	write(t, a.Dir.MetaFile(jobdir.Stderr), "WARNING: underlay needs many mounts\n")
	for _, c := range [][2]string{{"true", noWords}, {"echo own >>../meta/stderr", "own"}} {
		cmd := exec.Command("/bin/sh", "-c", markLaunched, "consort", "sh", "-c", c[0])
		cmd.Dir = a.Dir.Work()
		if err := cmd.Run(); err != nil {
			t.Fatal(err)
		}
		if got := a.ended().ExitMessage(1, &definition.Definition{}); got != c[1] {
			t.Errorf("after %q: got %q, want %q", c[0], got, c[1])
		}
	}
}

// TestBrokenLauncher: if no task has started, the site is the cause, not the code.
func TestBrokenLauncher(t *testing.T) {
	const said = "srun: error: Invalid MPI type"
	a, d := newAttempt(t), &definition.Definition{}
	a.rt.Wrapper.MPI, d.Run.Launcher = []string{"sh", "-c", "echo " + said + " >>../meta/stderr; exit 1"}, "mpi"
	p := batch.Program{Args: []string{"true"}}
	if err := a.addLaunch(t.Context(), &p, &workspace.Ready{Filled: &workspace.Filled{Empty: &workspace.Empty{
		OnDisk: *a.onDisk(), Bundle: &definition.Bundle{Definition: d}, Permission: new(job.Permission),
	}}}); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(p.Args[0], p.Args[1:]...)
	cmd.Dir = a.Dir.Work()
	_ = cmd.Run()

	var f *job.Failure
	err := a.failureOf(batch.Record{Cause: batch.Exited, ExitCode: 1}, d)
	if !errors.As(err, &f) || f.Class != definition.ClassSiteTransient || !strings.HasSuffix(f.Message, said) {
		t.Errorf("got %#v, want the class site-transient and the launcher's error", err)
	}
}
