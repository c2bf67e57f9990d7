package agent

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"consort/agent/agenttest"
	"consort/shared/siteapi"
)

// TestSlowStageIsReported: users see that a job is staged or uploads its outputs while that takes long.
func TestSlowStageIsReported(t *testing.T) {
	for _, c := range []struct{ state, request, reason string }{
		{"staging", "/content/", "downloads the inputs"},
		{"uploading", "/seal", "uploads the outputs"},
	} {
		t.Run(c.state, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			lease := w.c.Lease(agenttest.Code(agenttest.Hello))

			released := make(chan struct{})
			release := sync.OnceFunc(func() { close(released) })
			t.Cleanup(release)
			w.c.SetFault(func(r *http.Request) agenttest.Fault {
				if strings.Contains(r.URL.Path, c.request) {
					<-released
				}
				return agenttest.None
			})
			w.start()

			ref := w.c.Queue(lease)
			j := w.c.Wait(ref, c.state, func(j agenttest.Job) bool { return j.Reported == c.state })
			f := j.Facts
			if f.Accepted.IsZero() || f.Ended.IsZero() == (c.state == "uploading") || !strings.Contains(f.Reason, c.reason) {
				t.Errorf("the facts are %+v", f)
			}
			release()
			w.c.WaitPhase(ref, "COMPLETED")
		})
	}
}

// TestQuickStagesAreNotReported: each report costs the coordinators an entry in their log.
func TestQuickStagesAreNotReported(t *testing.T) {
	w := newWorld(t)
	var mu sync.Mutex
	var states []string
	w.c.SetFault(func(r *http.Request) agenttest.Fault {
		if !strings.HasSuffix(r.URL.Path, "/report") {
			return agenttest.None
		}
		data, err := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(data))
		var report siteapi.Report
		if err != nil || json.Unmarshal(data, &report) != nil {
			t.Errorf("cannot read the report %q: %v", data, err)
		}
		mu.Lock()
		defer mu.Unlock()
		states = append(states, report.State)
		return agenttest.None
	})
	w.start()

	// The code runs long enough to be reported as running.
	ref := w.c.Queue(w.c.Lease(agenttest.Code("sleep 0.3; echo x > answer.txt")))
	w.c.WaitPhase(ref, "COMPLETED")
	failed := w.c.Queue(w.c.Lease(agenttest.Code("exit 2")))
	w.c.WaitPhase(failed, "ERROR")

	mu.Lock()
	defer mu.Unlock()
	if !slices.Contains(states, "running") || slices.Contains(states, "staging") || slices.Contains(states, "uploading") {
		t.Errorf("reported %v; want running, and neither staging nor uploading", states)
	}
}
