package agent

import (
	"net/http"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"consort/agent/agenttest"
)

// TestFinalRefusals: whichever call is refused for good, the job ends, and its user is told.
func TestFinalRefusals(t *testing.T) {
	w := newWorld(t)
	var refused atomic.Pointer[string]
	var count atomic.Int64
	w.c.SetFault(func(r *http.Request) agenttest.Fault {
		name := path.Base(r.URL.Path)
		if call := refused.Load(); call == nil || *call != name || count.Add(1) > 1 && name == "fail" {
			return agenttest.None
		}
		return agenttest.RefuseForGood
	})
	w.start()

	for _, c := range []struct{ call, exit, phase, words string }{
		{"stdout", "0", "COMPLETED", "stdout is not stored"},
		{"stderr", "2", "ERROR", "stderr is not stored"},
		{"seal", "0", "ERROR", "the results of the job were refused"},
		{"manifest", "2", "ERROR", "the outputs are not stored"},
		{"commit", "0", "ERROR", "the results of the job were refused"},
		{"fail", "2", "ERROR", "outputs and logs are not stored"},
	} {
		count.Store(0)
		refused.Store(&c.call)
		j := w.c.WaitPhase(w.c.Queue(w.c.Lease(agenttest.Code(agenttest.Hello+"exit "+c.exit))), c.phase)
		told := strings.Join(slices.Concat([]string{j.Message}, j.Facts.Notes), "; ")
		if !strings.Contains(told, c.words) || count.Load() > 2 {
			t.Errorf("%s was sent %d times, and the user reads %q; want at most 2, and %q",
				c.call, count.Load(), told, c.words)
		}
	}
}
