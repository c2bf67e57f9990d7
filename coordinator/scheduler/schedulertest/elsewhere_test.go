package schedulertest

import (
	"strings"
	"testing"
	"time"

	"consort/coordinator/coordtest"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// TestSiteCannotTakeJob: three sites fail a job in the same way, which its policy for retries does not list.
func TestSiteCannotTakeJob(t *testing.T) {
	accepted := siteapi.Facts{Accepted: time.Now()}
	staged := siteapi.Facts{Accepted: time.Now(), Staged: time.Now()}
	for name, c := range map[string]struct {
		report siteapi.FailRequest
		others func(*siteapi.PollRequest)
		tries  int
	}{
		"input too large":   {report: siteapi.FailRequest{Facts: accepted}, tries: 3},
		"limit of account":  {report: siteapi.FailRequest{Facts: staged, Refused: true}, tries: 3},
		"cancelled at site": {report: siteapi.FailRequest{Facts: staged}, tries: 1},
		"others do not allow it": {
			siteapi.FailRequest{Facts: accepted}, func(p *siteapi.PollRequest) { p.Accepts[0].Definition = "other" }, 1,
		},
	} {
		t.Run(name, func(t *testing.T) {
			coordtest.FakeTime(t, func(t *testing.T) {
				w := newQuietWorld(t)
				sites := []*coordtest.Site{w.Site, w.AddSite("lyon"), w.AddSite("brest")}
				for _, s := range sites[1:] {
					s.ChangePoll = c.others
					s.Poll(1, 2)
				}
				job := w.Run("trial")
				for i, s := range sites[:c.tries] {
					w.WantPhase(job, "QUEUED")
					if i > 0 && len(sites[i-1].Poll(1, 2).Leases) > 0 {
						t.Fatalf("the job went back to %s, although %s has not tried it", sites[i-1].Site, s.Site)
					}
					c.report.Class, c.report.Message = definition.ClassSiteConfig, "input data: too large for "+s.Site
					if status, e := s.Call(s.TakeLease().Path()+"/fail", c.report, nil); e != nil {
						t.Fatalf("the report was refused: %d %+v", status, e)
					}
				}
				w.WantPhase(job, "ERROR")
				if got := w.View(job).Error.Message; got != c.report.Message {
					t.Errorf("the job ended with %q, want %q", got, c.report.Message)
				}
			})
		})
	}
}

// TestRefusedJobWaitsForPausedSite: a job does not go back to a site whose limit it is over, while another one is left.
func TestRefusedJobWaitsForPausedSite(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, coordtest.InMemory)
		lyon := w.AddSite("lyon")
		lyon.ChangePoll = func(p *siteapi.PollRequest) { p.Drain, p.Problem = true, siteapi.ProblemDrained }
		lyon.Poll(1, 2)
		job := w.Run("trial")
		refuse := func() {
			t.Helper()
			report := siteapi.FailRequest{
				Class: definition.ClassSiteConfig, Message: "input data: too large", Facts: siteapi.Facts{Accepted: time.Now()},
			}
			if status, e := w.Site.Call(w.Site.TakeLease().Path()+"/fail", report, nil); e != nil {
				t.Fatalf("the report was refused: %d %+v", status, e)
			}
		}
		wantWait := func(why string) {
			t.Helper()
			if len(w.Site.Poll(1, 2).Leases) > 0 {
				t.Fatalf("the job went back, although lyon is only %s", why)
			}
			w.WantPhase(job, "QUEUED")
			if got := w.View(job).Reason; !strings.HasPrefix(got, "waiting for the site lyon") || !strings.Contains(got, why) {
				t.Errorf("the reason is %q, want that lyon is %s", got, why)
			}
		}
		refuse()
		wantWait("drained")
		for range 3 {
			time.Sleep(25 * time.Minute)
			w.Site.Poll(1, 2)
			wantWait("offline")
			lyon.Poll(1, 2)
		}

		time.Sleep(time.Hour + 3*time.Minute)
		refuse()
		w.WantPhase(job, "ERROR")
	})
}
