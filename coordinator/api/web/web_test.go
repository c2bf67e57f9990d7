package web_test

import (
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/testenv"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(testenv.MainInMemory(m), coordtest.KnownLeaks()...)
}

func TestLogin(t *testing.T) {
	n := coordtest.New(t)
	b := coordtest.NewBrowser(t, n)
	coordtest.CheckHas(t, b.Open(200, "/"), `href="/login?next=%2f"`)
	coordtest.CheckHas(t, b.Open(200, "/login?next=%2Fjobs"), `value="/jobs"`)

	wrong := b.SendFrom("/login?next=%2Fjobs", "", "/login", "token", "wrong", "next", "/jobs")
	if wrong.Status != 403 || b.Session != "" {
		t.Errorf("a wrong token: status %d, session %q", wrong.Status, b.Session)
	}
	coordtest.CheckHas(t, wrong.Text(), "This token is not valid", `value="/jobs"`)

	for next, want := range map[string]string{
		"/jobs?search=a": "/jobs?search=a", "": "/", "//evil.example": "/", "https://evil.example/": "/",
		`/\evil.example`: "/", "jobs": "/",
	} {
		if got := b.Submit("/login", "token", coordtest.Alice, "next", next); got != want {
			t.Errorf("after a login, %q leads to %q, want %q", next, got, want)
		}
	}
	coordtest.CheckHas(t, b.Open(200, "/"), "alice", "Log out")

	// The session also works for results, which pages link to, but not for requests of other pages.
	if a := b.Send(coordtest.Request{Method: "GET", Path: "/api/v1/jobs"}); a.Header.Get("X-Vo-Authenticated") != "alice" {
		t.Errorf("the session is not used: %v", a.Header)
	}
	foreign := coordtest.Form("/rest/probe")
	foreign.Header = http.Header{"Cookie": {"consort-session=" + b.Session}, "Origin": {"https://evil.example"}}
	if a := n.Do(foreign); a.Status != 403 {
		t.Errorf("a form of another page: status %d", a.Status)
	}

	if next := b.Submit("/logout"); next != "/login" || b.Session != "" {
		t.Errorf("logout leads to %q, with session %q", next, b.Session)
	}
}

// TestLoginNeeded checks that browsers get the login page, and programs a challenge.
func TestLoginNeeded(t *testing.T) {
	n := coordtest.New(t, func(c *coordinator.Config) { c.Auth.Anonymous = false })
	b := coordtest.NewBrowser(t, n)
	for _, path := range []string{"/", "/jobs?search=a"} {
		a := b.Send(coordtest.Request{Method: "GET", Path: path})
		if want := "/login?next=" + url.QueryEscape(path); a.Status != 303 || a.Header.Get("Location") != want {
			t.Errorf("%s: status %d, location %q, want %q", path, a.Status, a.Header.Get("Location"), want)
		}
		if a := n.Get(path); a.Status != 401 || a.Header.Get("WWW-Authenticate") == "" {
			t.Errorf("a program at %s: status %d, %v", path, a.Status, a.Header)
		}
	}
}

func TestErrorPage(t *testing.T) {
	b := coordtest.NewBrowser(t, coordtest.New(t))
	coordtest.CheckHas(t, b.Open(404, "/nothing"), "<h1>Not found</h1>")
	coordtest.CheckHas(t, b.Open(400, "/jobs?phase=%3Cscript%3E"), "Unknown phase &#34;&lt;script&gt;&#34;")
}

func TestJobList(t *testing.T) {
	n := coordtest.New(t)
	alice, bob := coordtest.NewBrowser(t, n).Login(coordtest.Alice), coordtest.NewBrowser(t, n).Login(coordtest.Bob)
	coordtest.CheckHas(t, alice.Open(200, "/jobs"), "There are no jobs yet")

	first := alice.Submit("/rest/probe", "RUNID", `<b>Night</b> "3"`)
	second := alice.Submit("/rest/probe", "RUNID", "Day 4", "PHASE", "RUN")
	one, two := coordtest.JobID(first), coordtest.JobID(second)

	page := alice.Open(200, "/jobs")
	coordtest.CheckHas(t, page, "&lt;b&gt;Night&lt;/b&gt;", "Day 4", one, two, "Drafts <small>1</small>", "Waiting <small>1</small>")
	if strings.Index(page, two) > strings.Index(page, one) {
		t.Error("the newest job is not the first one")
	}
	for query, want := range map[string]string{
		"search=night": one, "search=day": two, "search=" + one[:20]: one, "phase=waiting": two, "phase=draft": one,
		"search=3&definition=probe": one,
	} {
		page := alice.Open(200, "/jobs?"+query)
		if ids := idsIn(page); len(ids) != 1 || ids[0] != want {
			t.Errorf("%s: jobs %v, want %s", query, ids, want)
		}
	}
	coordtest.CheckHas(t, alice.Open(200, "/jobs?search=nothing"), "No job matches")
	if ids := idsIn(bob.Open(200, "/jobs")); len(ids) != 0 {
		t.Errorf("bob sees %v", ids)
	}
}

var rowID = regexp.MustCompile(`<tr id="(j[0-9a-z]{26})"`)

// idsIn returns the jobs of a list.
func idsIn(page string) (ids []string) {
	for _, m := range rowID.FindAllStringSubmatch(page, -1) {
		ids = append(ids, m[1])
	}
	return ids
}

func TestConfirm(t *testing.T) {
	n := coordtest.New(t)
	alice, bob := coordtest.NewBrowser(t, n).Login(coordtest.Alice), coordtest.NewBrowser(t, n).Login(coordtest.Bob)
	var ids []string
	for range 3 {
		ids = append(ids, coordtest.JobID(alice.Submit("/rest/probe")))
	}
	foreign := coordtest.JobID(bob.Submit("/rest/probe"))

	query := "/jobs/confirm?do=delete&job=" + ids[0] + "&job=" + ids[1] + "&job=" + foreign + "&job=x"
	page := alice.Open(200, query)
	coordtest.CheckHas(t, page, "Delete 2 jobs?", ids[0], ids[1], "2 jobs have not ended")
	if strings.Contains(page, foreign+`"`) || len(idsIn(alice.Open(200, "/jobs"))) != 3 {
		t.Error("the question itself changed something, or names a job of somebody else")
	}

	coordtest.CheckHas(t, page, "Left out, because you cannot delete them: 2 jobs.")
	alice.Submit("/jobs/confirm", "do", "delete", "job", ids[0])
	report := alice.Send(coordtest.Form("/jobs/confirm", "do", "delete", "job", ids[0], "job", ids[1], "job", foreign))
	coordtest.CheckHas(t, report.Text(), "You have deleted 1 of 3 jobs.", "Already deleted, or not yours: 2 jobs.")
	if left := idsIn(alice.Open(200, "/jobs")); len(left) != 1 || left[0] != ids[2] {
		t.Errorf("left are %v, want %s", left, ids[2])
	}
	if left := idsIn(bob.Open(200, "/jobs")); len(left) != 1 {
		t.Errorf("bob has the jobs %v", left)
	}

	if next := alice.Submit("/jobs/confirm", "do", "abort", "job", ids[2]); next != "/jobs/"+ids[2] {
		t.Errorf("after an abort, the next page is %s", next)
	}
	coordtest.CheckHas(t, alice.Open(200, "/jobs?phase=aborted"), ids[2])
	coordtest.CheckHas(t, alice.Open(200, "/jobs/confirm?do=abort&job="+ids[2]), "Nothing to abort")
	waiting := coordtest.JobID(alice.Submit("/rest/probe"))
	report = alice.Send(coordtest.Form("/jobs/confirm", "do", "abort", "job", ids[2], "job", waiting))
	coordtest.CheckHas(t, report.Text(), "You have aborted 1 of 2 jobs.", "1 job has already ended.")
	alice.Open(400, "/jobs/confirm?do=burn&job="+ids[2])
}

// TestStreamPlaces checks that requests without a body do not use up the event streams of a user.
func TestStreamPlaces(t *testing.T) {
	n := coordtest.New(t)
	b := coordtest.NewBrowser(t, n).Login(coordtest.Alice)
	for range 30 {
		if a := b.Send(coordtest.Request{Method: "HEAD", Path: "/jobs/live"}); a.Status != 200 {
			t.Fatalf("HEAD: status %d", a.Status)
		}
	}

	stream, stop := b.Follow("/jobs/live", "same-origin")
	defer stop()
	if stream.StatusCode != 200 {
		t.Errorf("after HEAD requests, a stream has status %d", stream.StatusCode)
	}
	foreign, stop := b.Follow("/jobs/live", "cross-site")
	defer stop()
	if foreign.StatusCode != 403 {
		t.Errorf("a page of another site can follow the list: status %d", foreign.StatusCode)
	}
}

// TestSeveralSessions checks that a cookie which somebody else has set does not lock a user out.
func TestSeveralSessions(t *testing.T) {
	n := coordtest.New(t)
	b := coordtest.NewBrowser(t, n).Login(coordtest.Alice)
	b.Session = "wrong; consort-session=" + b.Session
	coordtest.CheckHas(t, b.Open(200, "/"), "alice")
}

// TestPublicPath checks the addresses of a server whose public URL has a path, which the proxy removes.
func TestPublicPath(t *testing.T) {
	n := coordtest.New(t, func(c *coordinator.Config) {
		c.PublicURL, c.Auth.Anonymous = "https://example.org/consort", false
	})
	b := coordtest.NewBrowser(t, n)
	a := b.Send(coordtest.Request{Method: "GET", Path: "/jobs?search=a"})
	next := "/consort/jobs?search=a"
	if want := "/consort/login?next=" + url.QueryEscape(next); a.Header.Get("Location") != want {
		t.Errorf("location %q, want %q", a.Header.Get("Location"), want)
	}
	if got := b.Submit("/login", "token", coordtest.Alice, "next", next); got != next {
		t.Errorf("after the login, the next page is %q", got)
	}
}
