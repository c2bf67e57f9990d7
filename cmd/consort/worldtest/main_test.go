package worldtest

import (
	"testing"

	"go.uber.org/goleak"

	"consort/coordinator/coordtest"
	"consort/shared/testenv"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m, coordtest.KnownLeaks()...)
}

// programs returns consort and consort-agent, built with failpoints.
func programs(t testing.TB) testenv.Programs {
	t.Helper()
	return testenv.Build{Failpoints: true, Race: race && *soak}.Programs(t)
}
