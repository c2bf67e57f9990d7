package local

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"consort/agent/batch"
	"consort/agent/batch/batchtest"
)

// mountGone is what bubblewrap 0.12 prints if a mount disappears while it starts.
const mountGone = `bwrap: Can't bind mount /tmp on /tmp: Unable to apply mount flags: remount "/newroot/tmp/m": No such file or directory`

// failingSandbox returns a fixture whose bubblewrap fails so many times, and then works.
func failingSandbox(t *testing.T, failures int) *fixture {
	f := newFixture(t)
	box, _ := newSandbox(t, f.jobs)
	script := fmt.Sprintf(`#!/bin/sh
echo >>"$0.tries"
[ "$(wc -l <"$0.tries")" -le %d ] || exec %s "$@"
cat >&2 <<'END'
%s
END
exit 1
`, failures, box.program, mountGone)
	box.program = filepath.Join(t.TempDir(), "failing")
	if err := os.WriteFile(box.program, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	f.cfg.Sandbox = box
	f.Restart(t)
	return f
}

func TestSandboxStartsAgain(t *testing.T) {
	f := failingSandbox(t, sandboxTries-1)
	f.finishOnce(t, submit(t, f, nil, once))
}

func TestSandboxNeverStarts(t *testing.T) {
	f := failingSandbox(t, sandboxTries)
	if a := f.ended(t, submit(t, f, nil, "exit 0").Name); a.Cause != batch.Unknown || !strings.Contains(a.Reason, mountGone) {
		t.Errorf("the job ended as %+v, want the message of bubblewrap as its reason", a)
	}
}

func TestSandboxFailsWithoutAgent(t *testing.T) {
	f := failingSandbox(t, 1)
	spec := batchtest.NewSpec(t, f.jobs, once)
	p, err := spawn(spec, f.cfg.Sandbox)
	if err != nil {
		t.Fatal(err)
	}
	p.reap()
	p.release()
	f.plant(t, jobState{Spec: spec, Phase: running, Boot: f.s.boot, PID: p.pid, Ticks: p.ticks})
	f.finishOnce(t, spec)
}

func TestProbeTriesAgain(t *testing.T) {
	if err := failingSandbox(t, sandboxTries-1).cfg.Sandbox.probe(t.Context(), Protected{}); err != nil {
		t.Errorf("the check of a sandbox that works at its last try: %v", err)
	}
}
