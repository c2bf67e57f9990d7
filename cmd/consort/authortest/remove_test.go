package authortest

import (
	"net/http"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
)

func (u user) wantWithout(name, line string) {
	u.t.Helper()
	if out := u.ok(line); strings.Contains(out, name) {
		u.t.Errorf("%s still has %s:\n%s", line, name, out)
	}
}

// wantExplained checks that the job of alice still has its result, its page and its provenance.
func (w *world) wantExplained(job string, words ...string) {
	w.T.Helper()
	job = coordtest.JobID(job)
	w.WantWords(w.Want(http.StatusOK, w.GetAs(coordtest.Operator, "/rest/trial/"+job+"/results/answer")).Text(), "42")
	w.WantWords(w.Want(http.StatusOK, w.GetAs(coordtest.Operator, "/jobs/"+job)).Text(), words...)
	w.WantWords(w.Want(http.StatusOK, w.GetAs(coordtest.Operator, "/rest/trial/"+job+"/results/provjson")).Text(), words...)
}

func TestRemoveUser(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.operator.ok("user set alice --email alice@example.org")
	job := w.CreateAs(coordtest.Alice, "trial", "PHASE", "RUN")
	w.bob.want(6, "", "user remove alice --yes")
	w.operator.want(1, "not confirmed", "user remove alice")
	w.operator.want(1, "1 jobs that wait or run", "user remove alice --yes")
	w.TakeLeaseOf(job).Commit(siteapi.Facts{}, coordtest.MainOutput("42"))
	w.WaitPhase(job, "COMPLETED")
	w.operator.ok("access set definition trial --user alice")
	for range 2 {
		w.operator.ok("user remove alice --yes")
	}

	w.wantExplained(job, "alice")
	w.alice.want(6, "", "job ls")
	w.operator.wantWithout("alice", "user ls")
	w.operator.wantWithout("example.org", "user show alice -o json")
	w.operator.want(0, "remove", "audit --user alice")
	w.bob.wantWithout("trial", "definition ls")
	for _, line := range []string{"user add alice", "user set alice --disabled=false", "user invite alice", "token add --name x --user alice"} {
		w.operator.want(1, "was removed", line)
	}
}

func TestRemoveSite(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	job := w.CreateAs(coordtest.Alice, "trial", "PHASE", "RUN")
	attempt := w.TakeLeaseOf(job)
	w.operator.ok("user set bob --role site-admin:paris")
	w.bob.want(6, "", "site remove paris --yes")
	w.operator.want(1, "drain the site and wait", "site remove paris --yes")
	attempt.Commit(siteapi.Facts{}, coordtest.MainOutput("42"))
	w.WaitPhase(job, "COMPLETED")
	w.operator.ok("site remove paris --yes")

	w.wantExplained(job, "paris")
	w.operator.wantWithout("paris", "site ls")
	for _, line := range []string{"site add paris", "site downtime paris --end 12h --reason x",
		"budget set users --core-hours 5 --after 2100-01-01 --before 2101-01-01 --site paris"} {
		w.operator.want(1, "was removed", line)
	}

	w.operator.ok("site add rome")
	w.operator.ok("site remove rome --yes")
	w.operator.want(1, "no site", "site remove oslo --yes")
}

func TestRemoveCode(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.alice.ok(publish, folder(t, source("mine", "1", ""), "true"))
	job := w.CreateAs(coordtest.Alice, "trial", "PHASE", "RUN")
	w.alice.want(6, "", "definition remove mine --yes")
	w.operator.want(1, "are queued", "definition remove trial --yes")
	w.TakeLeaseOf(job).Commit(siteapi.Facts{}, coordtest.MainOutput("42"))
	w.WaitPhase(job, "COMPLETED")
	w.operator.ok("definition remove trial --yes")
	w.operator.ok("definition remove mine --yes")

	w.wantExplained(job, "trial")
	w.alice.wantWithout("trial", "definition ls")
	w.alice.want(1, "trial was removed", "job submit trial")
	w.operator.want(1, "was removed", "definition open trial")
	w.alice.want(0, "closed to new jobs: mine was removed", publish, folder(t, source("mine", "1", ""), "true"))
	for _, u := range []user{w.alice, w.operator} {
		u.want(1, "was removed", publish, folder(t, source("mine", "2", ""), "true"))
	}
}
