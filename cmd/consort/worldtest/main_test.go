package worldtest

import (
	"flag"
	"testing"

	"go.uber.org/goleak"

	"consort/coordinator/coordtest"
	"consort/shared/testenv"
)

// withDetector are the tests for the race detector without -soak: they have the coordinator and its agents in this
// process. Most others start programs, which the detector does not watch. "make test-system" runs all tests.
const withDetector = "^Test(InOneProcess|Restart|Checkpoints|InputsAreFetchedOnce|ResultsThatStay)$"

func TestMain(m *testing.M) {
	testenv.SlowPackage()
	flag.Parse()
	if chosen := flag.Lookup("test.run").Value; race && !testenv.SoakTier() && chosen.String() == "" {
		_ = chosen.Set(withDetector) // it takes any text
	}
	goleak.VerifyTestMain(m, coordtest.KnownLeaks()...)
}

// programs returns consort and consort-agent, built with failpoints.
func programs(t testing.TB) testenv.Programs {
	t.Helper()
	return testenv.Build{Failpoints: true, Race: race && testenv.SoakTier()}.Programs(t)
}
