package agent

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"consort/agent/agenttest"
	"consort/agent/batch"
	"consort/agent/client"
	"consort/shared/siteapi"
)

func TestIsDoubled(t *testing.T) {
	for _, c := range []struct {
		now, was int
		want     bool
	}{{0, 0, false}, {1, 0, true}, {1, 1, false}, {2, 1, true}, {3, 2, false}, {4, 2, true}, {3, 4, false}} {
		if got := isDoubled(c.now, c.was); got != c.want {
			t.Errorf("%d after %d: %v", c.now, c.was, got)
		}
	}
}

// TestFullSitePollsQuietly: a site without free slots sends few polls.
func TestFullSitePollsQuietly(t *testing.T) {
	w := newWorld(t)
	lease, started := w.c.CountingLease("sleep 2; " + agenttest.Hello)
	lease.Resources.Cores = 4 // all of them, but only one of the slots
	ref := w.c.Queue(lease)
	w.start()
	w.c.Wait(ref, "running", func(j agenttest.Job) bool { return j.Phase == "EXECUTING" && started() == 1 })
	w.c.WaitPhase(ref, "COMPLETED")
	if n := len(w.c.Polls()); n > 12 {
		t.Errorf("the site polled %d times for one job", n)
	}
}

func TestFreeCapacityOfIdleSite(t *testing.T) {
	a := &Agent{
		cfg:   Config{Batch: Batch{Slots: 2, Cores: 2, GPUs: 3, MemoryBytes: 1}},
		batch: batch.NewTracker(batch.TrackerConfig{}),
	}
	if got, want := a.newSlots().Free(), (siteapi.Capacity{Slots: 2, Cores: 2, GPUs: 3, MemoryBytes: 1}); got != want {
		t.Errorf("an idle site offers %+v, want %+v", got, want)
	}
}

// TestDescribePollError: the log distinguishes problems of the enrolment from those of the network.
func TestDescribePollError(t *testing.T) {
	for _, c := range []struct {
		status int
		code   string
		want   string
	}{
		{http.StatusUnauthorized, siteapi.CodeRefused, "do not accept this site's key"},
		{http.StatusForbidden, siteapi.CodeRevoked, "do not accept this site's key"},
		{http.StatusUnauthorized, "", "cannot poll"}, // a proxy's
		{http.StatusServiceUnavailable, siteapi.CodeBusy, "cannot poll"},
	} {
		err := fmt.Errorf("poll: %w", &client.Error{Status: c.status, Code: c.code})
		if got := describePollError(err); !strings.Contains(got, c.want) {
			t.Errorf("%d %s: %q, want %q", c.status, c.code, got, c.want)
		}
	}
}
