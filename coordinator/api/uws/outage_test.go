package uws_test

import (
	"fmt"
	"net/http"
	"strconv"
	"testing"
	"time"

	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

func planDowntime(w *coordtest.World, site string, start, end time.Time) {
	w.T.Helper()
	operate(w, "PUT /sites/"+site+"/downtime",
		fmt.Sprintf(`{"start":%q,"end":%q,"reason":"new disks"}`, start.Format(time.RFC3339), end.Format(time.RFC3339)))
}

func countJobs(w *coordtest.World) int {
	var list userapi.JobList
	w.JSON(coordtest.Operator, "/jobs", &list)
	return len(list.Jobs)
}

// wantOutage checks that the code trial is unavailable for about that long.
func wantOutage(w *coordtest.World, retry time.Duration, words ...string) {
	w.T.Helper()
	before, begun := countJobs(w), time.Now()
	for _, path := range []string{"/sync/trial", "/vo/trial/sync"} {
		a := w.Want(http.StatusServiceUnavailable, w.Get(path))
		w.WantWords(a.Text(), words...)
		seconds, _ := strconv.Atoi(a.Header.Get("Retry-After"))
		if got := time.Duration(seconds) * time.Second; got < retry || got > retry+2*time.Second {
			w.T.Errorf("%s: Retry-After is %s, want %s", path, got, retry)
		}
	}
	if made, took := countJobs(w)-before, time.Since(begun); made != 0 || took > time.Second {
		w.T.Errorf("the refused requests have made %d jobs in %s, want none, at once", made, took)
	}
	w.WantWords(w.Get("/vo/trial/availability").Text(), append(words, "available>false<")...)
}

func wantNoOutage(w *coordtest.World) {
	w.T.Helper()
	w.WantWords(w.Get("/vo/trial/availability").Text(), "available>true<")
	before := countJobs(w)
	w.Want(http.StatusSeeOther, w.Get("/sync/trial"))
	if made := countJobs(w) - before; made != 1 {
		w.T.Errorf("/sync has made %d jobs, want 1", made)
	}
}

func TestSyncInADowntime(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, coordtest.InMemory)
		w.Site.Complete(w.Run("trial", "number", "7"), coordtest.MainOutput("42"))
		end := time.Now().Add(4 * time.Hour).Truncate(time.Second)
		planDowntime(w, "paris", time.Now(), end)
		wantOutage(w, time.Until(end)-time.Second, "paris: it is in a planned downtime", "new disks")
		w.WantWords(w.Get("/vo/trial/availability").Text(), "backAt>"+end.UTC().Format("2006-01-02T15:04:05"))
		w.WantWords(w.Get("/availability").Text(), "available>true<")

		w.WantReason(w.Run("trial"), "paris: it is in a planned downtime")
		w.Want(http.StatusBadRequest, w.Get("/sync/trial?number=wrong"))
		w.WantWords(w.Want(http.StatusOK, w.Get("/sync/trial?number=7&REUSE=true")).Text(), "42")

		time.Sleep(2 * time.Hour) // the agent is down, too
		wantOutage(w, time.Until(end)-time.Second, "paris: it is in a planned downtime")
		time.Sleep(time.Until(end) + time.Minute)
		wantNoOutage(w)
	})
}

func TestSyncBeforeADowntime(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, coordtest.InMemory)
		w.Site.Poll(1, 0)
		end := time.Now().Add(5 * time.Hour)
		planDowntime(w, "paris", time.Now().Add(20*time.Minute), end)
		w.WantWords(w.Want(http.StatusServiceUnavailable, w.Get("/sync/trial?EXECUTIONDURATION=3600")).Text(), "time limit")
		w.Want(http.StatusSeeOther, w.Get("/sync/trial?EXECUTIONDURATION=60"))
	})
}

func TestSyncWithSeveralSites(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, coordtest.InMemory)
		nice := w.AddSite("nice")
		poll := func(change func(*siteapi.PollRequest)) {
			nice.ChangePoll = change
			nice.Poll(0, 0)
			w.Site.Poll(0, 0)
		}
		full := siteapi.Capacity{Slots: 1, Cores: 1, MemoryBytes: 64 << 30}
		withSlots := func(r *siteapi.PollRequest) { r.Total = full }
		w.Site.ChangePoll = withSlots
		operate(w, "PUT /closed", `{"kind":"site","name":"paris","closed":true,"message":"new cooling"}`)

		poll(withSlots) // nice is only busy
		wantNoOutage(w)
		w.Want(http.StatusServiceUnavailable, w.Get("/sync/trial?RUNSITE=paris"))

		poll(func(r *siteapi.PollRequest) { r.Total, r.Drain, r.Problem = full, true, siteapi.ProblemDiskFull })
		wantNoOutage(w)

		poll(func(r *siteapi.PollRequest) {
			r.Total, r.Drain, r.Problem = full, true, siteapi.ProblemDrained+": moving"
		})
		wantOutage(w, 10*time.Minute, "new cooling", "nice: the administrator has drained the site: moving")

		poll(func(r *siteapi.PollRequest) { r.Total, r.Accepts = full, []siteapi.AcceptRule{{Definition: "other"}} })
		wantOutage(w, 10*time.Minute, "paris: it takes no new jobs at present: new cooling")

		poll(withSlots)
		time.Sleep(30 * time.Minute) // nice may come back
		wantNoOutage(w)
		time.Sleep(time.Hour)
		wantOutage(w, 10*time.Minute, "new cooling")
	})
}

// TestDowntimeOfASiteThatWouldRefuse: the job would not run after the downtime either, so Retry-After would mislead.
func TestDowntimeOfASiteThatWouldRefuse(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, coordtest.InMemory)
		w.Site.ChangePoll = func(r *siteapi.PollRequest) { r.Accepts = []siteapi.AcceptRule{{Definition: "other"}} }
		w.Site.Poll(1, 0)
		planDowntime(w, "paris", time.Now(), time.Now().Add(time.Hour))
		wantNoOutage(w)
	})
}

func TestAvailabilityOfAClosedCode(t *testing.T) {
	w := coordtest.NewWorld(t)
	operate(w, "PUT /closed", `{"kind":"site","name":"paris","closed":true}`)
	operate(w, "PUT /closed", `{"kind":"definition","name":"trial","closed":true,"message":"wrong results"}`)
	w.WantWords(w.Get("/vo/trial/availability").Text(), "available>false<", "wrong results")
	w.WantWords(w.Want(http.StatusForbidden, w.Get("/sync/trial")).Text(), "wrong results")
}
