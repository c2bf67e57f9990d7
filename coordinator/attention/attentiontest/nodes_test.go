package attentiontest

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"consort/coordinator/coordtest"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

// TestSuspectedNode: operators read what a site reports, and so does a user whose job has failed on the node.
func TestSuspectedNode(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, coordtest.InMemory)
		failOn := func(node string, ended time.Time) string {
			job := w.Run("trial")
			w.TakeLeaseOf(job).Fail(definition.ClassDefinition, "no space", siteapi.Facts{Node: node, Ended: ended})
			return job
		}
		began := time.Now()
		earlier, there, elsewhere := failOn("n2", began.Add(-time.Hour)), failOn("n2", began), failOn("n1", began)
		report := func(suspects ...siteapi.Suspect) {
			r := w.Site.PollRequest(1, 2)
			r.Suspects = suspects
			w.SendPoll(w.Site, r)
			time.Sleep(2 * time.Second)
		}

		report(siteapi.Suspect{Node: "n2", Code: "trial", Failed: 9, Job: "j9", Since: began, Until: began.Add(time.Hour)})
		wantLines(t, w.Node, coordtest.Operator, "site-node paris")
		for _, path := range []string{"/api/v1/attention", "/api/v1/sites", "/sites"} {
			w.WantWords(get(w.Node, coordtest.Operator, path).Text(), "node n2", "9 jobs of trial", "avoided until")
		}
		if text := get(w.Node, coordtest.Alice, "/api/v1/sites").Text(); strings.Contains(text, "j9") {
			t.Errorf("a user reads of the jobs of others: %s", text)
		}
		for job, want := range map[string]bool{earlier: false, there: true, elsewhere: false} {
			if got := w.View(job).NodeNotice; strings.Contains(got, "node n2 of site paris may be broken") != want {
				t.Errorf("%s has the notice %q; want one: %v", job, got, want)
			}
		}
		page := w.Want(http.StatusOK, get(w.Node, coordtest.Operator, "/jobs/"+coordtest.JobID(there)))
		w.WantWords(page.Text(), "node n2 of site paris may be broken")

		report()
		wantLines(t, w.Node, coordtest.Operator, "")
	})
}

// TestBadURLsOfOneUser: they raise no line, and are not among the failures of the site.
func TestBadURLsOfOneUser(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, coordtest.InMemory)
		for range 4 {
			w.TakeLeaseOf(w.Run("trial")).Fail(definition.ClassTransfer, "input data: no such host", siteapi.Facts{})
		}
		time.Sleep(2 * time.Second)
		wantLines(t, w.Node, coordtest.Operator, "")
		var list userapi.SiteStatusList
		w.JSON(coordtest.Operator, "/site-status", &list)
		if ended, failed := list.Sites[0].Activity.Sums(); ended != 4 || failed != 0 {
			t.Errorf("%d of %d attempts failed because of the site, want 0 of 4", failed, ended)
		}
	})
}
