package uws_test

import (
	"encoding/base64"
	"net/http"
	"strings"
	"testing"
	"time"

	"consort/coordinator/coordtest"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// startSync sends a request, and returns the attempt of its job, and a function that follows it to its answer.
func startSync(w *coordtest.World, r coordtest.Request) (*coordtest.Attempt, func() *coordtest.Answer) {
	first := make(chan *coordtest.Answer, 1)
	go func() {
		defer close(first)
		first <- w.Do(r)
	}()
	attempt := w.Site.TakeLease()
	attempt.Report("running")
	return attempt, func() *coordtest.Answer {
		a := <-first
		for a.Status == http.StatusSeeOther { // on a slow machine
			a = w.Do(coordtest.Request{Method: "GET", Path: a.Header.Get("Location"), Token: r.Token, Header: r.Header})
		}
		return a
	}
}

var aliceByBasic = "Basic " + base64.StdEncoding.EncodeToString([]byte("alice:"+coordtest.Alice))

func TestSyncAnswersWithTheMainResult(t *testing.T) {
	w := coordtest.NewWorld(t)
	const path = "/sync/trial?NUMBER=7&ResponseFormat=text"
	for name, r := range map[string]coordtest.Request{
		"GET":  {Method: "GET", Path: path},
		"POST": coordtest.Form("/sync/trial", "number", "7", "PHASE", "RUN"),
		"TOPCAT": {Method: "GET", Path: path, Header: http.Header{
			"Authorization": {aliceByBasic}, "Accept": {"text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2"},
		}},
		"a page with a token": {
			Method: "GET", Path: path, Token: coordtest.Alice, Header: http.Header{"User-Agent": {"Mozilla/5.0"}},
		},
	} {
		attempt, answer := startSync(w, r)
		if got := attempt.Parameters; len(got) != 1 || got[0].Values[0] != "7" {
			t.Errorf("%s: the site got %v, want number=7", name, got)
		}
		attempt.Commit(siteapi.Facts{}, coordtest.Output{Output: "side", Path: "side.txt"}, coordtest.MainOutput("42"))
		a := w.Want(http.StatusOK, answer())
		w.WantWords(strings.Join(a.Header.Values("Link"), ","), "/rest/trial/"+attempt.Job+`>; rel="monitor"`)
		if a.Text() != "42" {
			t.Errorf("%s: got %q, want the main result", name, a.Text())
		}
	}
	w.WantWords(w.Get("/capabilities").Text(), uws.StandardSync, w.URL+"/sync/trial<")
}

func TestSyncErrors(t *testing.T) {
	w := coordtest.NewWorld(t)
	for class, status := range map[definition.Class]int{definition.ClassUser: 400, definition.ClassDefinition: 502} {
		attempt, answer := startSync(w, coordtest.Form("/sync/strict"))
		attempt.Fail(class, "no such star", siteapi.Facts{})
		w.WantWords(w.Want(status, answer()).Text(), "no such star", "/rest/strict/"+attempt.Job)
	}
	attempt, answer := startSync(w, coordtest.Form("/sync/strict"))
	w.Post("/rest/strict/"+attempt.Job+"/phase", "PHASE", "ABORT")
	w.WantWords(w.Want(http.StatusConflict, answer()).Text(), "ABORTED")

	for query, words := range map[string]string{
		"number=10":              "number",
		"nope=1":                 "unknown parameter",
		"RESPONSEFORMAT=votable": "supported: text/plain",
		"PHASE=ABORT":            "must be RUN",
		"UPLOAD=data,param:x":    "in the body",
		"UPLOAD=data,ivo:x":      "neither a file nor a reference",
	} {
		w.WantWords(w.Want(http.StatusBadRequest, w.Get("/sync/trial?"+query)).Text(), words)
	}
	w.Want(http.StatusNotFound, w.GetAs(coordtest.Alice, "/sync/nope"))

	draft := "/sync/trial/" + coordtest.JobID(w.CreateAs(coordtest.Alice, "trial"))
	w.Want(http.StatusForbidden, w.GetAs(coordtest.Bob, draft))
	w.WantWords(w.Want(http.StatusConflict, w.GetAs(coordtest.Alice, draft)).Text(), "PENDING")
}

// TestSyncOfLongJob: no request takes longer than proxies allow, and the job runs once.
func TestSyncOfLongJob(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, coordtest.InMemory)
		next, seen := "/sync/trial", map[string]bool{}
		for range 3 {
			begun := time.Now()
			next = w.Want(http.StatusSeeOther, w.Get(next)).Header.Get("Location")
			if took := time.Since(begun); took < 45*time.Second || took > 55*time.Second || seen[next] {
				t.Fatalf("a redirect to %s after %v; want a new address after 50 s", next, took)
			}
			seen[next] = true
		}
		w.Site.TakeLease().Commit(siteapi.Facts{}, coordtest.MainOutput("late"))
		w.WantWords(w.Want(http.StatusOK, w.Get(next)).Text(), "late")
		wantJobs(w, "", 1)
	})
}

func wantJobs(w *coordtest.World, token string, want int) {
	w.T.Helper()
	var list userapi.JobList
	if w.JSON(token, "/jobs", &list); len(list.Jobs) != want {
		w.T.Errorf("there are %d jobs, want %d", len(list.Jobs), want)
	}
}

// TestBrowsersStartNothingByGET has what browsers send by themselves: with a cookie, with cached credentials, and
// without a login.
func TestBrowsersStartNothingByGET(t *testing.T) {
	w := coordtest.NewWorld(t)
	session, _, _ := strings.Cut(w.Post("/login", "token", coordtest.Alice).Header.Get("Set-Cookie"), ";")
	const path, html = "/sync/trial?number=3", "text/html,application/xhtml+xml"
	for _, login := range [][2]string{{"Cookie", session}, {"Authorization", aliceByBasic}, {"X-None", "1"}} {
		for name, c := range map[string]struct {
			method string
			status int
			header http.Header
		}{
			"link":                {"GET", 303, http.Header{"Accept": {html}, "Sec-Fetch-Site": {"cross-site"}}},
			"link in a mail":      {"GET", 303, http.Header{"Accept": {html}, "Sec-Fetch-Site": {"none"}}},
			"after a login":       {"GET", 303, http.Header{"Accept": {html}, "Sec-Fetch-Site": {"same-origin"}}},
			"link without HTTPS":  {"GET", 303, http.Header{"Accept": {html}}},
			"image":               {"GET", 403, http.Header{"Sec-Fetch-Site": {"same-site"}}},
			"image without HTTPS": {"GET", 403, http.Header{"User-Agent": {"Mozilla/5.0 (X11; Linux x86_64)"}}},
			"with a referrer":     {"GET", 403, http.Header{"Referer": {"https://other.example/"}}},
			"prefetch":            {"GET", 403, http.Header{"Sec-Purpose": {"prefetch"}}},
			"HEAD":                {"HEAD", 405, http.Header{}},
			"foreign form":        {"POST", 403, http.Header{"Origin": {"https://other.example"}}},
		} {
			c.header.Set(login[0], login[1])
			a := w.Do(coordtest.Request{Method: c.method, Path: path, Header: c.header})
			if to := a.Header.Get("Location"); a.Status != c.status || to != "" && to != w.URL+"/codes/trial?number=3" {
				t.Errorf("%s with %s: status %d to %q, want %d, and no address but the form", name, login[0], a.Status, to,
					c.status)
			}
		}
	}
	loggedIn := coordtest.Request{Method: "GET", Path: "/account", Header: http.Header{"Cookie": {session}}}
	w.Want(http.StatusOK, w.Do(loggedIn))
	wantJobs(w, coordtest.Alice, 0)
	wantJobs(w, "", 0)
}
