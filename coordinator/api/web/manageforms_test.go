package web_test

import (
	"fmt"
	"html"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

func TestStaleFormsOfAccounts(t *testing.T) {
	w := newManageWorld(t)
	const alice, radio, trial = "/admin/users/alice", "/admin/groups/radio", "/admin/codes/trial"
	w.save("/admin/groups", "name", "radio")

	stale := w.tab(alice)
	w.save(alice, "do", "save", "disabled", "on", "roles", "auditor", "jobs", "5")
	w.Want(http.StatusSeeOther, stale.send("do", "save", "email", "alice@example.org", "roles", "author"))
	stale.wantAt(http.StatusConflict, "jobs", "do", "save", "jobs", "7", "groups", "nobody")
	a := w.account("alice")
	if got, want := fmt.Sprint(a.Disabled, a.Roles, a.MaxJobs, a.Email), "true [auditor author] 5alice@example.org"; got != want {
		t.Errorf("after two forms, the user is %q, want %q", got, want)
	}

	coordtest.CheckHas(t, w.Want(http.StatusOK, w.tab(alice).send("do", "invite")).Text(), "If the link gets lost")
	w.Want(http.StatusConflict, stale.send("do", "invite"))
	w.Want(http.StatusOK, w.tab(alice).send("do", "invite"))

	stale = w.tab(radio)
	w.save(radio, "do", "save", "share", "3")
	w.Want(http.StatusSeeOther, stale.send("do", "save", "title", "Radio"))
	coordtest.CheckHas(t, w.open(radio), `name="share" value="3"`, `name="title" value="Radio"`)

	w.save(trial, "do", "access", "groups", "radio", "users", "bob")
	stale = w.tab(trial)
	w.save(trial, "do", "access", "groups", "")
	w.Want(http.StatusConflict, stale.send("do", "access", "users", "")) // it would allow everybody
	w.Want(http.StatusSeeOther, stale.send("do", "access", "groups", "radio, anonymous"))
	coordtest.CheckHas(t, w.open("/admin/access"), "<td>bob, group anonymous</td>")
}

func TestStaleFormsOfSites(t *testing.T) {
	w := newManageWorld(t)
	for _, c := range []struct{ path, close, open string }{
		{"/admin/codes/trial", "close", "open"}, {"/admin/sites/paris", "close", "open"}, {"/site/paris", "drain", "resume"},
	} {
		wasOpen := w.tab(c.path)
		w.save(c.path, "do", c.close, "message", "first")
		w.Want(http.StatusConflict, wasOpen.send("do", c.close, "message", "other"))
		wasClosed := w.tab(c.path)
		w.save(c.path, "do", c.open)
		w.save(c.path, "do", c.close, "message", "second")
		coordtest.CheckHas(t, w.Want(http.StatusConflict, wasClosed.send("do", c.open)).Text(), "changed meanwhile", "second")
		w.save(c.path, "do", c.open)
	}

	const start = "2100-01-05T06:00:00"
	const form = "/site/paris?downtime=" + start
	w.save("/site/paris", "do", "plan", "start", start, "end", "2100-01-06T06:00", "reason", "disks")
	w.tab("/site/paris").wantAt(http.StatusConflict, "start", "do", "plan", "start", start, "end", "2100-01-05T07:00", "reason", "x")
	stale := w.tab(form)
	w.save(form, "do", "change", "downtime", start, "end", "2100-01-07T06:00")
	w.Want(http.StatusConflict, stale.send("do", "cancel", "downtime", start))
	w.Want(http.StatusSeeOther, stale.send("do", "change", "downtime", start, "reason", "fans"))
	coordtest.CheckHas(t, w.open("/sites"), "2100-01-07T06:00:00Z", "fans")

	stale = w.tab("/announcement")
	w.save("/announcement", "text", "Slow today")
	stale.wantAt(http.StatusConflict, "text", "text", "Fast today")
	w.Want(http.StatusSeeOther, stale.send("until", "2100-01-01T00:00"))
	coordtest.CheckHas(t, w.open("/announcement"), `value="Slow today"`, `value="2100-01-01T00:00"`)
}

func TestStaleFormsOfBudgets(t *testing.T) {
	w := newManageWorld(t)
	const form = "/usage/budget?group=users&from=2100-01&to=2100-12&exists=true"
	budget := func(more ...string) []string {
		return append([]string{"group", "users", "from", "2100-01", "to", "2100-12"}, more...)
	}
	w.save("/usage/budget", budget("hours", "100")...)
	w.tab("/usage/budget").wantAt(http.StatusConflict, "group", budget("hours", "5")...)

	stale := w.tab(form)
	w.save(form, budget("exists", "true", "hours", "200")...)
	w.Want(http.StatusSeeOther, stale.send(budget("exists", "true")...))
	stale.wantAt(http.StatusConflict, "hours", budget("exists", "true", "hours", "150")...)
	w.Want(http.StatusConflict, stale.send(budget("exists", "true", "remove", "true")...))
	coordtest.CheckHas(t, w.open(form), `name="hours" value="200"`)

	w.save(form, budget("exists", "true", "remove", "true")...)
	coordtest.CheckHas(t, w.Want(http.StatusConflict, stale.send(budget("exists", "true", "hours", "300")...)).Text(), "removed meanwhile")
}

func TestOperatorsMistakesAreAtTheirFields(t *testing.T) {
	w := newManageWorld(t)
	const budget = "group=users&from=2100-01&to=2100-12&hours=1&"
	for _, c := range []struct {
		path, form, field string
		status            int
	}{
		{"/admin/users", "name=ada&email=ada", "email", 400},
		{"/admin/users/alice", "do=save&jobs=0", "jobs", 400},
		{"/admin/users/alice", "do=save&space=0+GB", "space", 400},
		{"/admin/users/alice", "do=save&roles=author&groups=nobody", "groups", 400},
		{"/admin/users/alice", "do=save&roles=boss&full-name=Alice", "roles", 400},
		{"/admin/groups", "name=users&title=Replaced", "name", 409},
		{"/admin/groups/users", "do=save&share=0", "share", 400},
		{"/admin/groups/users", "do=save&jobs=0", "jobs", 400},
		{"/admin/sites/paris", "do=access&groups=nobody&users=alice", "groups", 400},
		{"/announcement", "until=2100-01-01T00:00", "text", 400},
		{"/announcement", "text=Slow&until=2000-01-01T00:00", "until", 400},
		{"/usage/budget", budget + "group=nobody", "group", 404},
		{"/usage/budget", budget + "site=nowhere", "site", 404},
		{"/usage/budget", budget + "to=2099-01", "to", 400},
		{"/usage/budget", budget + "hours=many", "hours", 400},
	} {
		form := strings.Split(strings.NewReplacer("=", "&", "+", " ").Replace(c.form), "&")
		w.tab(c.path).wantAt(c.status, c.field, form...)
	}
	coordtest.CheckHas(t, w.browser.Open(400, "/usage?from=January"), `value="January" aria-invalid="true"`, "is not a month")
	coordtest.CheckHas(t, w.open("/admin/audit?user=alic"), `aria-invalid="true"`, "There is no user alic.")
}

func TestSiteHasOneState(t *testing.T) {
	w := newManageWorld(t)
	for _, c := range []struct {
		state, word string
		change      func()
	}{
		{userapi.SiteOffline, "Offline", func() {}},
		{userapi.SiteOnline, "Online", func() { w.Site.Poll(4, 0) }},
		{userapi.SitePaused, "Takes no jobs", func() {
			w.Site.ChangePoll = func(r *siteapi.PollRequest) { r.Drain, r.Problem = true, siteapi.AgentStopped }
			w.Site.Poll(4, 0)
		}},
		{userapi.SiteDowntime, "In downtime", func() { w.save("/site/paris", "do", "plan", "end", "2100-01-01", "reason", "fire") }},
	} {
		c.change()
		for _, path := range []string{"/sites", "/site/paris", "/admin/sites", "/admin/sites/paris"} {
			coordtest.CheckHas(t, w.open(path), ">"+c.word+"<")
		}
		list, err := w.API().Sites(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if got := list.Sites[0]; got.Status != c.state || (got.Free > 0) != (c.state == userapi.SiteOnline) {
			t.Errorf("the API has %+v, want the status %s, and free slots only if it is online", got, c.state)
		}
		coordtest.CheckHas(t, w.open("/api/v1/site-status"), `"state":"`+c.state+`"`)
	}
	testenv.WaitFor(t, "/admin counts the downtime", func() bool { return strings.Contains(w.open("/admin"), "In downtime: 1") })
}

// TestLinksOfOperatorsPages follows each link in the main part of these pages, for each kind of reader.
func TestLinksOfOperatorsPages(t *testing.T) {
	w := newManageWorld(t)
	w.Site.ChangePoll = func(r *siteapi.PollRequest) { r.Problem = siteapi.ProblemDiskFull }
	w.Site.Poll(4, 0)
	w.save("/usage/budget", "group", "users", "from", "2020-01", "to", "2039-01", "hours", "0")
	w.save("/admin/users/bob", "do", "save", "roles", "auditor")
	w.save("/admin/users/alice", "do", "save", "roles", "site-admin:paris")
	link := regexp.MustCompile(`<a [^>]*href="([/?][^"#]*)`)
	isOurs := regexp.MustCompile(`^/(admin|site|usage$|announcement)`)

	for token, next := range map[string][]string{
		coordtest.Operator: {"/admin", "/sites", "/usage"}, coordtest.Bob: {"/admin", "/sites", "/usage"},
		coordtest.Alice: {"/admin", "/sites", "/usage"}, "": {"/sites"},
	} {
		b, seen := coordtest.NewBrowser(t, w.Node), map[string]bool{}
		if token != "" {
			b.Login(token)
		}
		for ; len(next) > 0; next = next[1:] {
			text := b.Open(http.StatusOK, next[0])
			if !isOurs.MatchString(next[0]) {
				continue
			}
			_, main, _ := strings.Cut(text, "<main ")
			for _, found := range link.FindAllStringSubmatch(main, -1) {
				from, _ := url.Parse(next[0])
				to, err := from.Parse(html.UnescapeString(found[1]))
				if err != nil {
					t.Fatal(err)
				}
				if !seen[to.String()] {
					seen[to.String()] = true
					next = append(next, to.String())
				}
			}
		}
	}
}

func TestFormOfAGroupSetsTimesAndPublicResults(t *testing.T) {
	w := newManageWorld(t)
	const users = "/admin/groups/users"
	w.save(users, "do", "save", "duration", "3 h", "core-hours", "0.5", "public-results", "on")
	coordtest.CheckHas(t, w.open(users), `name="duration" value="3h"`, `name="core-hours" value="0.5"`, `name="public-results" checked`)
	w.tab(users).wantAt(http.StatusBadRequest, "duration", "do", "save", "duration", "400d")
	w.tab(users).wantAt(http.StatusBadRequest, "core-hours", "do", "save", "core-hours", "NaN")

	w.save("/admin/users/alice", "do", "save", "core-hours", "none")
	if a := w.account("alice"); a.MaxRunLimitSeconds != 3*3600 || a.MaxCoreHours != 0 {
		t.Errorf("alice has %d s and %v core hours, want 3 h of her group, and no limit", a.MaxRunLimitSeconds, a.MaxCoreHours)
	}
}
