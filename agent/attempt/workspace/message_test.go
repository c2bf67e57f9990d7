package workspace

import (
	"strings"
	"testing"

	"go.uber.org/goleak"

	"consort/agent/attempt/job/jobtest"
	"consort/agent/attempt/jobdir"
	"consort/shared/definition"
	"consort/shared/testenv"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(testenv.Main(m)) }

func TestLongMessage(t *testing.T) {
	a := Ended{OnDisk: OnDisk{Job: jobtest.New(t)}}
	jobtest.Write(t, a.Dir.MetaFile(jobdir.Stderr), "start "+strings.Repeat("é", maxMessage))
	got := a.ExitMessage(1, &definition.Definition{})
	if len(got) > maxMessage || !strings.HasPrefix(got, "start é") || !strings.HasSuffix(got, "é…") {
		t.Errorf("got %d bytes: %q; want the start of the line and a sign of the cut", len(got), got)
	}
}
