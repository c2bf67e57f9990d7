package nodestest

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"consort/coordinator/coordtest"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

func outdate(r *siteapi.PollRequest) {
	r.Protocol = siteapi.OldestProtocol
	r.Capabilities.Features = siteapi.FeatureLevels(definition.LevelFloor - 1)
}

// wantReminder sends a poll that must fail with an error which the agent logs and survives.
func wantReminder(t testing.TB, site *coordtest.Site, command string, at ...siteapi.AttemptInfo) {
	t.Helper()
	_, refusal := site.Call(siteapi.PollPath, site.PollRequest(1, 0, at...), nil)
	if refusal == nil || refusal.Code != siteapi.CodeBusy || !strings.Contains(refusal.Message, command) {
		t.Fatalf("the poll got the error %+v, want the code %q and the command %q", refusal, siteapi.CodeBusy, command)
	}
}

// TestOutdatedAgentIsDrained: the site talks to a follower, so all of it must pass between nodes.
func TestOutdatedAgentIsDrained(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		nodes := coordtest.NewCluster(t, 3, simulated, coordtest.WithTestDefinitions)
		nodes[0].Lead()
		w := &coordtest.World{T: t, Node: nodes[1]}
		w.Site = w.AddSite("paris")
		finished, aborted := w.Run("trial"), w.Run("trial")
		first, second := w.Site.TakeLease(), w.Site.TakeLease()
		running := []siteapi.AttemptInfo{{Job: first.Job, Epoch: first.Epoch}, {Job: second.Job, Epoch: second.Epoch}}

		const command = "/agent/install.sh | sh"
		w.Site.ChangePoll = outdate
		wantReminder(t, w.Site, command, running...)
		waiting := w.Run("trial")
		if leases := w.Site.Poll(1, 30, running...).Leases; len(leases) > 0 {
			t.Fatalf("the outdated agent got %+v, want no lease", leases)
		}

		w.WantReason(waiting, command)
		for _, path := range []string{"/api/v1/sites", "/api/v1/attention", "/admin"} {
			coordtest.CheckHas(t, w.GetAs(coordtest.Operator, path).Text(), command)
		}

		first.Report("running")
		files := w.Want(http.StatusConflict, w.Get("/api/v1/jobs/"+first.Job+"/files"))
		coordtest.CheckHas(t, files.Text(), command)

		w.Want(http.StatusSeeOther, w.Do(coordtest.Form(aborted+"/phase", "PHASE", "ABORT")))
		cancel := w.Site.Poll(1, 0, running...).Cancel
		if !slices.Contains(cancel, siteapi.AttemptRef{Job: second.Job, Epoch: second.Epoch}) {
			t.Errorf("the outdated agent must cancel %v, want the aborted job %s", cancel, aborted)
		}
		first.Commit(siteapi.Facts{}, coordtest.MainOutput("x"))
		w.WantPhase(finished, "COMPLETED")

		time.Sleep(11 * time.Minute)
		wantReminder(t, w.Site, command)

		w.Site.ChangePoll = func(r *siteapi.PollRequest) { // the agent of the floor
			r.Protocol = siteapi.OldestProtocol
			r.Capabilities.Features = siteapi.FeatureLevels(definition.LevelFloor)
		}
		w.TakeLeaseOf(waiting)
		time.Sleep(2 * time.Second)
		if text := w.GetAs(coordtest.Operator, "/api/v1/sites").Text(); strings.Contains(text, command) {
			t.Errorf("after the upgrade, the sites are %s; want no advice", text)
		}
	})
}

func TestOutdatedPersonalAgent(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		const command = "consort site connect --upgrade den"
		w := coordtest.NewWorld(t, coordtest.InMemory)
		site := w.AddSiteAs(coordtest.Alice, userapi.AddSite{Name: "den", Personal: true})
		site.ChangePoll = outdate
		wantReminder(t, site, command)

		alice := noError(userapi.New(userapi.Config{Server: w.URL, Token: coordtest.Alice, HTTPClient: w.Client}))
		_, err := alice.AskSite(t.Context(), site.Site, siteapi.FileQuestion{ID: "a"})
		if err == nil || !strings.Contains(err.Error(), command) {
			t.Errorf("a question about the site's files got the error %v, want the command %q", err, command)
		}
	})
}
