package attempt

import (
	"errors"
	"os"
	"testing"

	"consort/shared/definition"
)

// TestOutgrownLane: a lane has refused a step of the code. The job is repeated, and no further one is packed.
func TestOutgrownLane(t *testing.T) {
	a, b := &Attempt{rt: &Runtime{Definitions: &Definitions{}}, dir: folder(t.TempDir())}, &definition.Bundle{Digest: "d"}
	a.lease.Epoch = 1
	if err := errors.Join(os.Mkdir(a.dir.meta(), 0o700), a.checkLane(b)); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(a.dir.metaFile("outside-lane"), nil, 0o600); err != nil {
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
