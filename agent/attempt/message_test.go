package attempt

import (
	"os/exec"
	"strings"
	"testing"

	"consort/shared/definition"
)

const noWords = "the code ended with exit code 1"

func TestLongMessage(t *testing.T) {
	a := newAttempt(t)
	write(t, a.dir.metaFile(stderrFile), "start "+strings.Repeat("é", maxMessage))
	got := a.exitMessage(1, &definition.Definition{})
	if len(got) > maxMessage || !strings.HasPrefix(got, "start é") || !strings.HasSuffix(got, "é…") {
		t.Errorf("got %d bytes: %q; want the start of the line and a sign of the cut", len(got), got)
	}
}

// TestLinesBeforeLaunch: what modules and containers print is not the message of a code that prints nothing.
func TestLinesBeforeLaunch(t *testing.T) {
	a := newAttempt(t)
	write(t, a.dir.metaFile(stderrFile), "WARNING: underlay needs many mounts\n")
	for _, c := range [][2]string{{"true", noWords}, {"echo own >>../meta/stderr", "own"}} {
		cmd := exec.Command(markLaunched[0], append(markLaunched[1:], "sh", "-c", c[0])...)
		cmd.Dir = a.dir.work()
		if err := cmd.Run(); err != nil {
			t.Fatal(err)
		}
		if got := a.exitMessage(1, &definition.Definition{}); got != c[1] {
			t.Errorf("after %q: got %q, want %q", c[0], got, c[1])
		}
	}
}
