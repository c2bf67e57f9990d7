package schedulertest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

func TestReasonNamesChosenSite(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := newQuietWorld(t)
		for _, name := range []string{"sa", "sb", "sc"} {
			w.AddSite(name).Poll(1, 0)
		}
		chosen := w.AddSite("sd")
		job := w.Run("trial", "RUNSITE", "sd")
		want := func(reason string) {
			t.Helper()
			var got userapi.Job
			w.JSON(coordtest.Operator, "/jobs/"+coordtest.JobID(job), &got)
			if !strings.HasPrefix(got.Reason, "no online site can run it: sd: ") || !strings.HasSuffix(got.Reason, reason) {
				t.Errorf("got the reason %q, want only that of sd: %s", got.Reason, reason)
			}
		}
		want("it is offline")
		chosen.ChangePoll = func(r *siteapi.PollRequest) { r.Drain, r.Problem = true, "its disk is full" }
		chosen.Poll(1, 0)
		want("its disk is full")
	})
}

func TestReasonOfRefusedTest(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := newTestedWorld(t)
		agreeToTests(w.Site, "a", siteapi.AcceptRule{Definition: "tested", MaxMemoryBytes: 1})
		w.Site.Poll(1, 0)
		time.Sleep(time.Minute)
		w.WantWords(testedAtParis(w, coordtest.Alice).Message, "the site refuses the test sun", "memory")
		coordtest.CheckHas(t, w.GetAs(coordtest.Alice, "/sites").Text(), "the site refuses the test sun")
	})
}

// TestListWithManySites: reasons follow the sites with a short delay, and the filter has no menu of all sites.
func TestListWithManySites(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := newQuietWorld(t)
		for i := range 100 {
			w.AddSite(fmt.Sprint("site-", i)).Poll(0, 0)
		}
		job := w.Run("trial")
		w.WantReason(job, "no online site can run it", "more sites")
		w.Site.Poll(1, 0)
		time.Sleep(time.Second / 2)
		w.WantReason(job, "waiting for a free slot")
		coordtest.CheckHas(t, w.Get("/jobs").Text(), `<input name="site"`)
	})
}

func TestReasonBeginsWithSiteThatCouldRun(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, coordtest.InMemory)
		useless := w.AddSite("aachen")
		w.Site.ChangePoll = func(r *siteapi.PollRequest) { r.Drain, r.Problem = true, "its disk is full" }
		w.Site.Poll(1, 0)
		useless.Poll(0, 0)
		job := w.Run("trial")
		w.WantReason(job, "can run it: paris: ")
		time.Sleep(10 * time.Minute)
		useless.Poll(0, 0)
		w.WantReason(job, "can run it: paris: it is offline")
	})
}
