package schedulertest

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/definitions"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

func testedCode(version string) []byte {
	return fmt.Appendf(nil, `format = 2
name = "tested"
version = %q
title = "Tested"
files = ["lc.csv"]
run.command = ["/bin/true"]
input = [{ name = "curve", required = false }]
output = [{ name = "answer", main = true, file = "answer.txt", values = true }]
test = [{ name = "sun", inputs.curve = "lc.csv", expect.period = { value = 11, tolerance = 0.5 } }]
`, version)
}

// withTested adds versions 1 and 2 of the definition "tested".
func withTested(c *coordinator.Config) {
	files := fstest.MapFS{}
	for _, version := range []string{"1", "2"} {
		files[version+"/lc.csv"] = &fstest.MapFile{Data: []byte("1,2\n")}
		files[version+"/definition.toml"] = &fstest.MapFile{Data: testedCode(version)}
	}
	c.Definitions = append(c.Definitions, definitions.Folder{Name: "tested", FS: files})
}

func newTestedWorld(t *testing.T) *coordtest.World {
	return coordtest.NewWorld(t, coordtest.InMemory, withTested, func(c *coordinator.Config) { c.OfflineAfter = time.Hour })
}

func agreeToTests(s *coordtest.Site, policy string, rule siteapi.AcceptRule) {
	s.ChangePoll = func(r *siteapi.PollRequest) { r.Tests, r.Accepts = policy, []siteapi.AcceptRule{rule} }
}

// takeTest takes the next lease, which must be the test of a version.
func takeTest(w *coordtest.World, version string) *coordtest.Attempt {
	w.T.Helper()
	a := w.Site.TakeLease()
	if a.Owner != siteapi.TestOwner || a.Label != "sun" || a.Definition.Version != version || len(a.Inputs) != 1 {
		w.T.Fatalf("got %+v, want the test of version %s with its input", a.Lease, version)
	}
	return a
}

func returnPeriod(a *coordtest.Attempt, period string) {
	a.Commit(siteapi.Facts{}, coordtest.MainOutput(`{"period": `+period+`}`))
}

// testedAtParis returns the code as a user sees it at the site paris, or the zero value.
func testedAtParis(w *coordtest.World, token string) userapi.SiteCode {
	w.T.Helper()
	var list userapi.SiteStatusList
	w.JSON(token, "/site-status?search=paris", &list)
	for _, site := range list.Sites {
		if i := slices.IndexFunc(site.Codes, func(c userapi.SiteCode) bool { return c.Name == "tested" }); i >= 0 {
			return site.Codes[i]
		}
	}
	return userapi.SiteCode{}
}

func waitOutcome(w *coordtest.World, outcome string) (code userapi.SiteCode) {
	w.T.Helper()
	testenv.WaitFor(w.T, "the outcome "+outcome, func() bool {
		time.Sleep(time.Second)
		code = testedAtParis(w, coordtest.Operator)
		return code.Outcome == outcome && code.Running.IsZero()
	})
	return code
}

func TestWhenTestsRun(t *testing.T) {
	testenv.Slow(t)
	coordtest.FakeTime(t, func(t *testing.T) {
		w := newTestedWorld(t)
		wantNoLease(w, w.Site, "it has not agreed to tests")
		send(w, http.MethodPost, "/sites/paris/tests", nil, http.StatusBadRequest)

		// Neither the site's owners nor its access rule keep tests away.
		send(w, http.MethodPut, "/access", object{"kind": "site", "name": "paris", "users": []string{"alice"}}, 204)
		rule := siteapi.AcceptRule{Definition: "tested", Versions: []string{"1"}, Owners: []string{"alice"}}
		agreeToTests(w.Site, "a", rule)
		returnPeriod(takeTest(w, "1"), "11.5")
		first := waitOutcome(w, definition.Passed)
		wantNoLease(w, w.Site, "nothing has changed")

		rule.Versions = nil // as if version 2 was published just now
		agreeToTests(w.Site, "a", rule)
		returnPeriod(takeTest(w, "2"), "12")
		w.WantWords(waitOutcome(w, definition.Differs).Message, "sun: period is 12, but the author expects 11 ± 0.5")
		w.Want(http.StatusNotFound, w.GetAs(coordtest.Operator, "/api/v1/jobs/"+first.Job))

		agreeToTests(w.Site, "b", rule)
		returnPeriod(takeTest(w, "2"), "11")
		waitOutcome(w, definition.Passed)

		send(w, http.MethodPost, "/sites/paris/tests", nil, http.StatusNoContent)
		returnPeriod(takeTest(w, "2"), "11")
		waitOutcome(w, definition.Passed)

		time.Sleep(23*time.Hour + 50*time.Minute)
		wantNoLease(w, w.Site, "the day is not over")
		time.Sleep(10 * time.Minute)
		takeTest(w, "2").Fail(definition.ClassDefinition, "no such module", siteapi.Facts{})
		waitOutcome(w, definition.Failed)

		agreeToTests(w.Site, "", rule)
		w.Site.Poll(0, 0)
		waitOutcome(w, "")
	})
}

func TestPagesOfASiteInTrouble(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := newTestedWorld(t)
		open := func(path string) string { return w.Want(http.StatusOK, w.GetAs(coordtest.Operator, path)).Text() }
		agreeToTests(w.Site, "a", siteapi.AcceptRule{Definition: "tested"})
		returnPeriod(takeTest(w, "2"), "12")
		waitOutcome(w, definition.Differs)
		coordtest.CheckHas(t, open("/site/paris"), "period is 12")

		send(w, http.MethodPost, "/sites/paris/tests", nil, http.StatusNoContent)
		testenv.WaitFor(t, "the next test", func() bool {
			time.Sleep(time.Second)
			return strings.Contains(open("/sites"), "running again now")
		})
		w.Site.ChangePoll = func(r *siteapi.PollRequest) { r.Tests, r.Problem = "a", siteapi.ProblemDiskFull }
		w.Site.Poll(0, 0)
		coordtest.CheckHas(t, open("/site/paris"), siteapi.ProblemDiskFull)
	})
}

func TestNoTestRunsAtAnOfflineSite(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := newTestedWorld(t)
		agreeToTests(w.Site, "a", siteapi.AcceptRule{Definition: "tested"})
		takeTest(w, "2")
		time.Sleep(61 * time.Minute)
		coordtest.CheckHas(t, w.GetAs(coordtest.Operator, "/sites").Text(), ">Offline<", "Not tested yet")
	})
}

// TestBrokenModule: a job that fails because of a site leads to a test. While that fails, jobs go elsewhere if they can.
func TestBrokenModule(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := newTestedWorld(t)
		lyon := w.AddSite("lyon")
		agreeToTests(w.Site, "a", siteapi.AcceptRule{})
		returnPeriod(takeTest(w, "2"), "11")
		waitOutcome(w, definition.Passed)

		w.TakeLeaseOf(w.Run("tested")).Fail(definition.ClassSiteConfig, "no module fftw", siteapi.Facts{})
		time.Sleep(3 * time.Minute)
		takeTest(w, "2").Fail(definition.ClassSiteConfig, "no module fftw", siteapi.Facts{})
		failed := waitOutcome(w, definition.Failed)
		w.WantWords(failed.Message, "sun: no module fftw")
		wantAttention(w, "site-test")

		w.Site.Complete(w.Run("trial")) // other codes are not affected
		lyon.Poll(1, 2)
		elsewhere := w.Run("tested")
		wantNoLease(w, w.Site, "the test fails there, and lyon accepts the job")
		lyon.Complete(elsewhere, coordtest.MainOutput("{}"))
		if notes := w.View(elsewhere).Notes; len(notes) > 0 {
			t.Errorf("the job at lyon has the notes %q", notes)
		}
		onlyHere := w.Run("tested", "AVOIDSITE", "lyon")
		w.Site.Complete(onlyHere, coordtest.MainOutput("{}"))
		w.WantWords(strings.Join(w.View(onlyHere).Notes, " "), "the test of this code was failing at paris")

		checkWhoSees(w, failed.Job)

		time.Sleep(time.Hour)
		returnPeriod(takeTest(w, "2"), "11")
		waitOutcome(w, definition.Passed)
		wantAttention(w, "")
		lyon.Poll(1, 2)
		w.TakeLeaseOf(w.Run("tested"))
	})
}

// checkWhoSees checks the page /sites while the test fails at paris.
func checkWhoSees(w *coordtest.World, job string) {
	page := func(token string) string { return w.Want(http.StatusOK, w.GetAs(token, "/sites")).Text() }
	lacks := func(token string, texts ...string) {
		w.T.Helper()
		for _, text := range texts {
			if strings.Contains(page(token)+w.GetAs(token, "/api/v1/site-status").Text(), text) {
				w.T.Errorf("%s reads %q", token, text)
			}
		}
	}
	coordtest.CheckHas(w.T, page(coordtest.Operator), "1 test fails", "tested at paris", "/jobs/"+job, "1 failed", "of 3")
	coordtest.CheckHas(w.T, page(coordtest.Bob), "2 of 2 sites take jobs", "1 test fails", "no module fftw")
	lacks(coordtest.Bob, job, "1 failed", "activity")
	w.Want(http.StatusNotFound, w.GetAs(coordtest.Bob, "/api/v1/jobs/"+job))

	for _, role := range []string{"site-admin:paris", "author:tested"} {
		send(w, http.MethodPatch, "/users/alice", object{"roles": []string{role}}, http.StatusNoContent)
		coordtest.CheckHas(w.T, page(coordtest.Alice), "/jobs/"+job)
		coordtest.CheckHas(w.T, w.Want(http.StatusOK, w.GetAs(coordtest.Alice, "/jobs/"+job)).Text(), "no module fftw")
	}
	w.Want(http.StatusOK, w.GetAs(coordtest.Operator, "/api/v1/jobs/"+job+"/provenance"))

	send(w, http.MethodPut, "/definitions/tested/sites/paris", nil, http.StatusNoContent)
	only := []string{"alice"}
	send(w, http.MethodPut, "/access", object{"kind": "definition", "name": "tested", "users": only}, 204)
	send(w, http.MethodPut, "/access", object{"kind": "site", "name": "lyon", "users": only}, 204)
	coordtest.CheckHas(w.T, page(coordtest.Bob), "1 of 1 site takes jobs")
	lacks(coordtest.Bob, "/codes/tested", `"name":"tested"`, "test fails", "fftw", "lyon")
	send(w, http.MethodPut, "/access", object{"kind": "definition", "name": "tested"}, 204)
	send(w, http.MethodPut, "/access", object{"kind": "site", "name": "lyon"}, 204)
}

// TestTestReadsNoJob: the input of a test is a link to the result of somebody else.
func TestTestReadsNoJob(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		const server = "https://consort.example"
		w := coordtest.NewWorld(t, coordtest.InMemory, func(c *coordinator.Config) {
			c.PublicURL, c.OfflineAfter = server, time.Hour
		})
		private := w.CreateAs(coordtest.Bob, "trial", "PHASE", "RUN")
		w.Site.Complete(private, coordtest.MainOutput("private"))
		private = coordtest.JobID(private)
		code, err := definition.FromFiles(map[string][]byte{"definition.toml": fmt.Appendf(nil, `format = 2
name = "tested"
version = "3"
title = "Tested"
run.command = ["/bin/true"]
input = [{ name = "curve" }]
output = [{ name = "answer", main = true, file = "answer.txt" }]
test = [{ inputs.curve = "%s/api/v1/jobs/%s/results/result" }]
`, server, private)})
		if err == nil {
			_, err = w.API().Publish(t.Context(), code, false)
		}
		if err != nil {
			t.Fatal(err)
		}
		w.Site.ChangePoll = func(r *siteapi.PollRequest) { r.Tests, r.URLs = "a", []string{server + "/"} }
		w.Site.Poll(1, 1)
		time.Sleep(time.Minute)
		wantNoLease(w, w.Site, "the test may not read its input")
		w.WantWords(waitOutcome(w, definition.Failed).Message, "there is no job "+private+" that you may read")
	})
}

// TestTestsAtSiteForOthers: a test runs at a site that is not for everybody, and does not open it.
func TestTestsAtSiteForOthers(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := newTestedWorld(t)
		send(w, http.MethodPatch, "/users/alice", object{"roles": []string{"author:tested"}}, http.StatusNoContent)
		agreeToTests(w.Site, "a", siteapi.AcceptRule{Definition: "tested", Owners: []string{"alice"}})
		returnPeriod(takeTest(w, "2"), "11")
		job := "/api/v1/jobs/" + waitOutcome(w, definition.Passed).Job
		if code := testedAtParis(w, coordtest.Bob); code.Name != "" {
			t.Errorf("bob reads %+v, want no code that the site runs only for alice", code)
		}

		w.Want(http.StatusOK, w.GetAs(coordtest.Alice, job))
		send(w, http.MethodPut, "/access", object{"kind": "site", "name": "paris", "users": []string{"bob"}}, 204)
		w.Want(http.StatusNotFound, w.GetAs(coordtest.Alice, job))
	})
}

// TestBudgetStopsNoTest: the budget of all users is used up, and tests still run.
func TestBudgetStopsNoTest(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := newTestedWorld(t)
		budget := object{"after": "2000-01", "before": "2001-01", "coreHours": 0} // simulated time begins in 2000
		send(w, http.MethodPut, "/groups/users/budget", budget, http.StatusNoContent)
		w.CreateAs(coordtest.Alice, "trial", "PHASE", "RUN")
		wantNoLease(w, w.Site, "the budget is used up")
		agreeToTests(w.Site, "a", siteapi.AcceptRule{})
		takeTest(w, "2")
	})
}

// TestNewLeaderKeepsTheRules: a running test, a downtime and a budget that is used up outlast changes of the leader.
func TestNewLeaderKeepsTheRules(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		patient := func(c *coordinator.Config) { c.OfflineAfter = time.Hour }
		w := coordtest.NewWorld(t, coordtest.InMemory, coordtest.WithPeers, withTested, patient)
		other := w.AddNode(coordtest.InMemory, patient, func(c *coordinator.Config) { c.Definitions = nil })
		agreeToTests(w.Site, "a", siteapi.AcceptRule{})
		test := takeTest(w, "2")
		budget := object{"after": "2000-01", "before": "2001-01", "coreHours": 0}
		send(w, http.MethodPut, "/groups/users/budget", budget, http.StatusNoContent)
		planDowntime(w, 30*time.Minute, 40*time.Minute, http.StatusNoContent)
		spent := w.CreateAs(coordtest.Alice, "trial", "PHASE", "RUN", "EXECUTIONDURATION", "60")
		long := w.Run("trial")

		other.Lead()
		if r := w.Site.Poll(1, 5, siteapi.AttemptInfo{Job: test.Job, Epoch: test.Epoch, Watching: true}); len(r.Leases) > 0 {
			t.Fatalf("got %+v, but the test runs, the budget is used up, and the other job is too long", r.Leases)
		}
		test.Fail(definition.ClassSiteConfig, "no module fftw", siteapi.Facts{})
		waitOutcome(w, definition.Failed)
		w.Lead()
		wantNoLease(w, w.Site, "only the leader has changed")
		waitOutcome(w, definition.Failed)

		budget["coreHours"] = 1
		send(w, http.MethodPut, "/groups/users/budget", budget, http.StatusNoContent)
		w.TakeLeaseOf(spent)
		send(w, http.MethodDelete, "/sites/paris/downtime", nil, http.StatusNoContent)
		w.TakeLeaseOf(long)
	})
}

// TestLongestWaitIsOfUsers: a test job waits for its own site, perhaps for weeks. That says nothing about the queue.
func TestLongestWaitIsOfUsers(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := newTestedWorld(t)
		agreeToTests(w.Site, "a", siteapi.AcceptRule{})
		busy := w.Site.PollRequest(1, 0)
		busy.Free = siteapi.Capacity{}
		w.SendPoll(w.Site, busy)
		time.Sleep(3 * time.Minute)
		if testedAtParis(w, coordtest.Operator).Running.IsZero() {
			t.Fatal("the test has not begun")
		}
		saysNone := func() bool {
			return strings.Contains(w.GetAs(coordtest.Operator, "/admin").Text(), "No job is waiting")
		}
		if !saysNone() {
			t.Error("/admin shows the wait of a test job")
		}
		if w.Run("trial"); saysNone() {
			t.Error("/admin does not show the wait of a user's job")
		}
	})
}

// TestTestsFollowTheRuleOfTheSite: an author's tests run only at sites that the author may use.
func TestTestsFollowTheRuleOfTheSite(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := newTestedWorld(t)
		send(w, http.MethodPatch, "/users/alice", object{"roles": []string{"author:tested"}}, http.StatusNoContent)
		send(w, http.MethodPut, "/access", object{"kind": "site", "name": "paris", "users": []string{"bob"}}, 204)
		code, err := definition.FromFiles(map[string][]byte{"lc.csv": []byte("1,2\n"), "definition.toml": testedCode("3")})
		alice, clientErr := userapi.New(userapi.Config{Server: w.URL, Token: coordtest.Alice, HTTPClient: w.Client})
		if err = errors.Join(err, clientErr); err == nil {
			_, err = alice.Publish(t.Context(), code, false)
		}
		if err != nil {
			t.Fatal(err)
		}
		agreeToTests(w.Site, "a", siteapi.AcceptRule{Definition: "tested"})
		returnPeriod(takeTest(w, "2"), "11")
		waitOutcome(w, definition.Passed)

		send(w, http.MethodPut, "/access", object{"kind": "site", "name": "paris", "users": []string{"alice"}}, 204)
		takeTest(w, "3")
	})
}
