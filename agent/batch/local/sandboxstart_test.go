package local

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"consort/agent/batch"
	"consort/agent/batch/batchtest"
	"consort/agent/sandbox"
)

// mountGone is what bubblewrap 0.12 prints if a mount disappears while it starts.
const mountGone = `bwrap: Can't bind mount /tmp on /tmp: Unable to apply mount flags: remount "/newroot/tmp/m": No such file or directory`

// sandboxTries is how often the starter runs bubblewrap.
const sandboxTries = 5

// failingSandbox returns a fixture whose bubblewrap fails so many times, and then works.
func failingSandbox(t *testing.T, failures int) *fixture {
	f := newFixture(t)
	newSandbox(t, f.jobs) // skips the test on a machine without one
	script := fmt.Sprintf(`#!/bin/sh
echo >>"$0.tries"
[ "$(wc -l <"$0.tries")" -le %d ] || exec bwrap "$@"
cat >&2 <<'END'
%s
END
exit 1
`, failures, mountGone)
	program := filepath.Join(t.TempDir(), "failing")
	err := os.WriteFile(program, []byte(script), 0o700)
	if err == nil {
		f.cfg.Sandbox, err = sandbox.New(sandbox.Config{Bwrap: program, Folders: []string{f.jobs}})
	}
	if err != nil {
		t.Fatal(err)
	}
	f.Restart(t)
	return f
}

func TestSandboxStartsAgain(t *testing.T) {
	f := failingSandbox(t, sandboxTries-1)
	f.finishOnce(t, submit(t, f, nil, once))
}

func TestSandboxNeverStarts(t *testing.T) {
	f := failingSandbox(t, sandboxTries)
	spec := submit(t, f, nil, "touch ran")
	a := f.ended(t, spec.Name)
	if a.Succeeded() || !strings.Contains(a.Reason, "sandbox did not start") || !strings.Contains(a.Reason, mountGone) {
		t.Errorf("the job ended as %+v, want the message of bubblewrap as its reason", a)
	}
	if !isMissing(filepath.Join(spec.WorkDir, "ran")) {
		t.Error("the code has run without its sandbox")
	}
}

func TestDemandedSandboxIsMissing(t *testing.T) {
	f := newFixture(t)
	spec := submit(t, f, func(s *batch.Spec) { s.Sandbox = batch.Inside }, "touch ran")
	if a := f.ended(t, spec.Name); a.Succeeded() || !isMissing(filepath.Join(spec.WorkDir, "ran")) {
		t.Errorf("the job ended as %+v, want that its code does not run", a)
	}
}

func TestSandboxEndsWithItsStarter(t *testing.T) {
	f := newFixture(t)
	box, _ := newSandbox(t, f.jobs)
	spec := batchtest.NewSpec(t, f.jobs, "trap '' TERM; echo $$ >../pid; exec sleep 600")
	spec.Sandbox = batch.Inside
	starter, err := spawn(spec, box)
	if err != nil {
		t.Fatal(err)
	}
	defer starter.release()
	pidOf(t, filepath.Join(spec.Dir, "pid"))
	inside := processesOf(markOf(spec), 0)

	if err := syscall.Kill(starter.pid, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	starter.reap()
	for _, st := range inside {
		if p := openProcess(st.pid, st.ticks); p != nil {
			if err := p.wait(t.Context()); err != nil {
				t.Fatal(err)
			}
			p.release()
		}
	}
}
