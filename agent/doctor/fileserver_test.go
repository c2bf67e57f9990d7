package doctor

import (
	"strings"
	"testing"
	"time"
)

func TestFileClock(t *testing.T) {
	for ours, want := range map[time.Duration]string{0: "", time.Hour: "behind", -time.Hour: "ahead of"} {
		r := checkFileClock(t.TempDir(), "NFS", func() time.Time { return time.Now().Add(ours) })
		if r.OK != (want == "") || !strings.Contains(r.Problem, want) {
			t.Errorf("with our clock moved by %v: %+v, want the problem %q", ours, r, want)
		}
	}
}
