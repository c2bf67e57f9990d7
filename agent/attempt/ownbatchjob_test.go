package attempt

import (
	"errors"
	"os"
	"testing"

	"consort/agent/attempt/jobdir"
	"consort/agent/batch"
	"consort/shared/definition"
)

// TestOutgrownLane: a lane has refused a step of the code. The job is repeated, and no further one is packed.
func TestOutgrownLane(t *testing.T) {
	a, b := &Attempt{rt: &Runtime{Definitions: &Definitions{}}, dir: jobdir.Dir(t.TempDir())}, &definition.Bundle{Digest: "d"}
	a.lease.Epoch = 1
	if err := errors.Join(os.Mkdir(a.dir.Meta(), 0o700), a.checkLane(b)); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(a.dir.MetaFile("outside-lane"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	var failure *Failure
	if err := a.checkLane(b); !errors.As(err, &failure) || failure.Class != definition.ClassPreempted {
		t.Errorf("got %v, want a failure of the class %s", err, definition.ClassPreempted)
	}
	if sign, err := a.rt.Definitions.signs.of(b); sign != "srun" || err != nil {
		t.Errorf("the definition has the sign %q, %v; want srun", sign, err)
	}

	a.lease.Epoch = 2
	if err := a.checkLane(b); err != nil {
		t.Errorf("an attempt that had no lane: %v, want no further repetition", err)
	}
}

// TestKillBesideLane: only a code that was seen above its memory is blamed when the memory of all lanes runs out.
func TestKillBesideLane(t *testing.T) {
	a := &Attempt{dir: jobdir.Dir(t.TempDir())}
	a.lease.Epoch = 1
	failed := failf(definition.ClassDefinition, "failed")
	if err := a.excuseLane(batch.Record{Cause: batch.Exited}, failed); !errors.Is(err, failed) {
		t.Errorf("without a kill: %v, want the failure of the code", err)
	}
	err := errors.Join(os.Mkdir(a.dir.Meta(), 0o700), os.WriteFile(a.dir.MetaFile("node-memory"), nil, 0o600))
	if err != nil {
		t.Fatal(err)
	}
	for cause, want := range map[batch.Cause]definition.Class{
		batch.Exited: definition.ClassPreempted, batch.Unknown: definition.ClassPreempted,
		batch.OutOfMemory: failed.Class, batch.Cancelled: failed.Class,
	} {
		if got, ok := errors.AsType[*Failure](a.excuseLane(batch.Record{Cause: cause}, failed)); !ok || got.Class != want {
			t.Errorf("%s: got %+v, want the class %s", cause, got, want)
		}
	}
}
