package attempt

import (
	"errors"
	"os"
	"testing"

	"consort/agent/attempt/job"
	"consort/agent/batch"
	"consort/shared/definition"
)

// TestOutgrownLane: a lane has refused a step of the code. The job is repeated, and no further one is packed.
func TestOutgrownLane(t *testing.T) {
	a, b := newAttempt(t), &definition.Bundle{Digest: "d"}
	a.Lease.Epoch = 1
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

// TestKillBesideLane: only a code that was seen above its memory is blamed when the memory of all lanes runs out.
func TestKillBesideLane(t *testing.T) {
	a := newAttempt(t)
	a.Lease.Epoch = 1
	failed := job.Failf(definition.ClassDefinition, "failed")
	if err := a.excuseLane(batch.Record{Cause: batch.Exited}, failed); !errors.Is(err, failed) {
		t.Errorf("without a kill: %v, want the failure of the code", err)
	}
	err := errors.Join(os.MkdirAll(a.Dir.Meta(), 0o700), os.WriteFile(a.Dir.MetaFile("node-memory"), nil, 0o600))
	if err != nil {
		t.Fatal(err)
	}
	for cause, want := range map[batch.Cause]definition.Class{
		batch.Exited: definition.ClassPreempted, batch.Unknown: definition.ClassPreempted,
		batch.OutOfMemory: failed.Class, batch.Cancelled: failed.Class,
	} {
		if got, ok := errors.AsType[*job.Failure](a.excuseLane(batch.Record{Cause: cause}, failed)); !ok || got.Class != want {
			t.Errorf("%s: got %+v, want the class %s", cause, got, want)
		}
	}
}
