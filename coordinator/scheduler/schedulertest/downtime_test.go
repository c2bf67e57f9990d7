package schedulertest

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"consort/coordinator/coordtest"
	"consort/shared/userapi"
)

func planDowntime(w *coordtest.World, from, to time.Duration, status int) {
	w.T.Helper()
	d := userapi.Downtime{Start: time.Now().Add(from), End: time.Now().Add(to), Reason: "new disks"}
	send(w, http.MethodPut, "/sites/paris/downtime", d, status)
}

func wantNoLease(w *coordtest.World, s *coordtest.Site, why string) {
	w.T.Helper()
	if r := s.Poll(1, 5); len(r.Leases) != 0 {
		w.T.Fatalf("%s got job %s, but %s", s.Site, r.Leases[0].Job, why)
	}
}

// wantAttention checks the kinds of what needs attention at the site paris.
func wantAttention(w *coordtest.World, kinds string) {
	w.T.Helper()
	time.Sleep(2 * time.Second) // the answer is kept for a second
	var list userapi.AttentionList
	w.JSON(coordtest.Operator, "/attention", &list)
	var got []string
	for _, line := range list.Attention {
		if line.Site == "paris" {
			got = append(got, line.Kind)
		}
	}
	if strings.Join(got, " ") != kinds {
		w.T.Errorf("paris needs attention for %q, want %q", got, kinds)
	}
}

// TestDowntime: a site takes only the jobs that end before its downtime, also if a longer one is before them.
func TestDowntime(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, coordtest.InMemory)
		planDowntime(w, 30*time.Minute, 40*time.Minute, http.StatusNoContent)
		long, short := w.Run("trial"), w.Run("trial", "EXECUTIONDURATION", "1200")
		w.Site.Complete(short)
		w.WantReason(long, "paris: the job's time limit does not end before the site's planned downtime from", "(new disks)")
		var why userapi.Why
		w.JSON("", "/jobs/"+coordtest.JobID(long)+"/why", &why)
		if len(why.Advice) != 1 {
			t.Fatalf("advice %q, want one about the run limit", why.Advice)
		}
		w.WantWords(why.Advice[0], "With a time limit of at most 28")

		for range 12 {
			w.Site.Poll(1, 50)
		}
		late := w.Run("trial", "EXECUTIONDURATION", "1200")
		wantNoLease(w, w.Site, "only 20 minutes are left")

		time.Sleep(21 * time.Minute) // the agent is switched off
		w.WantReason(late, "paris: it is in a planned downtime", "(new disks)")
		wantAttention(w, "")
		w.Run("trial", "EXECUTIONDURATION", "1")
		wantNoLease(w, w.Site, "it is in its downtime")
		time.Sleep(10 * time.Minute)
		wantAttention(w, "site-offline")
		w.TakeLeaseOf(long)
	})
}

func TestChangesOfDowntimes(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := newQuietWorld(t)
		planDowntime(w, 0, time.Hour, http.StatusNoContent)
		planDowntime(w, 0, 2*time.Hour, http.StatusNoContent) // the same start
		planDowntime(w, 90*time.Minute, 3*time.Hour, http.StatusBadRequest)
		planDowntime(w, 5*time.Hour, 4*time.Hour, http.StatusBadRequest)
		planDowntime(w, -2*time.Hour, -time.Hour, http.StatusBadRequest)
		planDowntime(w, 4*time.Hour, 5*time.Hour, http.StatusNoContent)
		var list userapi.SiteList
		w.JSON(coordtest.Alice, "/sites", &list)
		planned := list.Sites[0].Downtimes
		if len(planned) != 2 || planned[0].End.Sub(planned[0].Start) != 2*time.Hour {
			t.Fatalf("got %+v, want two downtimes, the first one of two hours", planned)
		}

		job := w.Run("trial")
		wantNoLease(w, w.Site, "it is in its downtime")
		send(w, http.MethodDelete, "/sites/paris/downtime", nil, http.StatusBadRequest)
		first := "/sites/paris/downtime?start=" + planned[0].Start.Format(time.RFC3339)
		send(w, http.MethodDelete, first, nil, http.StatusNoContent)
		send(w, http.MethodDelete, first, nil, http.StatusNotFound)
		w.TakeLeaseOf(job)
	})
}

// TestAnnouncementAfterLastYear: JSON cannot write such a time, so nobody could read the announcement.
func TestAnnouncementAfterLastYear(t *testing.T) {
	w := coordtest.NewWorld(t, coordtest.InMemory)
	send(w, http.MethodPut, "/announcement", object{"text": "Slow", "until": "9999-12-31T23:00:00-12:00"}, 400)
}
