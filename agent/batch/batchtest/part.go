package batchtest

import (
	"fmt"
	"testing"
	"time"

	"consort/agent/batch"
)

// Saves returns a script that prints "up", and at USR1 needs some seconds until it ends with 85. It fails if TERM has
// reached its worker before that.
func Saves(seconds int) string {
	return fmt.Sprintf(`sleep 600 & worker=$!
trap 'trap "" USR1; sleep %d; grep -q "^State:.S" /proc/$worker/status || exit 1; kill -s KILL $worker; exit 85' USR1
echo up; while :; do sleep 0.2; done`, seconds)
}

// EndsChild is the start of a script that continues only if TERM ends its child.
const EndsChild = `mkfifo born; sh -c 'echo >born; exec sleep 600' & read _ <born; kill $!; wait; rm born; `

// NewPart returns a job that runs a script with checkpoints, whose signal is USR1. p has further settings; its Args
// come before the script.
func NewPart(t testing.TB, dir, script string, p batch.Program) batch.Spec {
	t.Helper()
	p.RunLimit = 20 * time.Minute
	p.Notice = batch.Notice{Signal: "USR1", Step: 10 * time.Second, Limit: p.RunLimit}
	spec := newSpec(t, dir, script, p)
	if err := batch.RequestNotice(spec.Dir, ""); err != nil {
		t.Fatal(err)
	}
	spec.HasCheckpoint, spec.Notice, spec.RunLimit = true, 5*time.Minute, p.RunLimit
	spec.Resources.MemoryBytes = 200 << 20
	return spec
}

// WaitSaved waits for the end of a job of NewPart, and checks that it has saved after a warning of the batch system.
func (j Tracked) WaitSaved() {
	j.env.Helper()
	j.WaitState(batch.Ended)
	exit, err := batch.ReadExit(j.spec.Dir)
	cause, notice := j.Verdict().Record.Cause, batch.ReadNotice(j.spec.Dir)
	if err != nil || exit.Status != 85 || notice != batch.NoticeBatchSystem ||
		cause != batch.Exited && cause != batch.Preempted {
		j.env.Errorf("the job ended as %s with %+v (%v) after the notice %q, want 85 after a warning; it wrote %q",
			cause, exit, err, notice, j.env.read(j.spec, "stderr"))
	}
}
