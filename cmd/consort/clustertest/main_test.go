package clustertest

import (
	"context"
	"flag"
	"os"
	"strconv"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"consort/coordinator/coordtest"
	"consort/shared/testenv"
)

var (
	duration = flag.Duration("duration", 0, "with -soak: how long TestHistories begins new rounds")
	seed     = flag.Uint64("seed", 1, "with -soak: the number from which faults and their nodes are chosen")
	only     = flag.String("faults", "", "regular expression: TestHistories causes only these faults")
)

// waitLimit is long, because a slow machine is no error.
const waitLimit = 2 * time.Minute

func TestMain(m *testing.M) {
	testenv.SlowPackage()
	raisePriority()
	goleak.VerifyTestMain(m, coordtest.KnownLeaks()...)
}

// raisePriority saves CPU time on a busy machine: the simulated users compute until a test ends, and a higher priority
// ends it sooner. Only root may do this.
func raisePriority() {
	threads, _ := os.ReadDir("/proc/self/task")
	for _, thread := range threads {
		id, _ := strconv.Atoi(thread.Name())
		_ = syscall.Setpriority(syscall.PRIO_PROCESS, id, -5)
	}
}

// pause limits the rate of a loop. It returns false if ctx has ended.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
