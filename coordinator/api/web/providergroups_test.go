package web_test

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/openid"
	"consort/coordinator/openid/openidtest"
	"consort/shared/siteapi"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

const (
	hessMembers = "/hess/members"
	groupsValid = time.Hour
	logInAgain  = "has lapsed; to renew it, log in again"
)

// memberWorld has a provider that grants the group hess, and ada, who has logged in as a member.
type memberWorld struct {
	*providerWorld
	ahead atomic.Int64 // how far the coordinator's clock is ahead
	ada   *coordtest.Browser
	token string // ada's
}

func newMemberWorld(t *testing.T, change ...func(*openid.Config)) *memberWorld {
	t.Parallel()
	w := &memberWorld{providerWorld: &providerWorld{t: t, first: openidtest.New(t)}}
	provider := openid.Config{
		Issuer: w.first.URL, ClientID: "consort", CreateUsers: true,
		GroupsClaim: "groups", Groups: map[string]string{hessMembers: "hess"}, GroupsValid: groupsValid,
	}
	for _, c := range change {
		c(&provider)
	}
	w.World = coordtest.NewWorld(t, func(c *coordinator.Config) {
		c.OpenID = []openid.Config{provider}
		c.WallClock = func() time.Time { return time.Now().Add(time.Duration(w.ahead.Load())) }
	})
	w.Site.Clock = w.Config.WallClock
	w.must(w.API().AddGroup(t.Context(), userapi.SaveGroup{Name: "hess"}))
	w.logIn(hessMembers)
	token, err := w.API().AddToken(t.Context(), userapi.AddToken{User: "ada"})
	w.must(err)
	w.token = token.Token
	return w
}

func (w *memberWorld) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *memberWorld) logIn(groups ...string) {
	w.first.SetPerson("ada", groups...)
	w.first.Claims["exp"] = time.Now().Add(100 * groupsValid).Unix()
	w.ada = w.browser()
	w.ada.LoginAt(w.first)
}

// passTime lets ada's membership run out. The leader has not noticed that yet.
func (w *memberWorld) passTime() { w.ahead.Add(int64(groupsValid + time.Minute)) }

// lapse is passTime, and waits until the lapse is recorded.
func (w *memberWorld) lapse() {
	w.t.Helper()
	w.passTime()
	w.must(w.API().ChangeUser(w.t.Context(), "bob", userapi.SaveUser{FullName: new("Bob")})) // wakes the leader
	testenv.WaitFor(w.t, "the membership lapses", func() bool { return w.groupsOf("ada") == "" })
}

func (w *memberWorld) groupsOf(user string) string {
	w.t.Helper()
	account, err := w.API().Account(w.t.Context(), user)
	w.must(err)
	return strings.Join(account.Memberships(), " ")
}

func (w *memberWorld) wantGroups(when, user, want string) {
	w.t.Helper()
	if got := w.groupsOf(user); got != want {
		w.t.Errorf("%s, %s is in %q, want %q", when, user, got, want)
	}
}

func (w *memberWorld) restrict(kind, name string) {
	w.t.Helper()
	w.must(w.API().SetAccess(w.t.Context(), userapi.Access{Kind: kind, Name: name, Groups: []string{"hess"}}))
	if kind == "definition" {
		w.must(w.API().GrantSite(w.t.Context(), name, "paris", true))
	}
}

func (w *memberWorld) client(token string) *userapi.Client {
	c, err := userapi.New(userapi.Config{Server: w.URL, Token: token, HTTPClient: w.Client})
	w.must(err)
	return c
}

func (w *memberWorld) sendJSON(token, method, path, body string) *coordtest.Answer {
	return w.Do(coordtest.Request{
		Method: method, Path: path, Token: token, Type: "application/json", Body: strings.NewReader(body),
	})
}

// sharedJob returns the id of a job of bob that the group may read.
func (w *memberWorld) sharedJob(pairs ...string) string {
	id := coordtest.JobID(w.CreateAs(coordtest.Bob, "strict", pairs...))
	w.Want(http.StatusNoContent, w.sendJSON(coordtest.Bob, "PATCH", "/api/v1/jobs/"+id+"/sharing", `{"addGroups": ["hess"]}`))
	return id
}

func (w *memberWorld) waitReason(job, words string) {
	w.t.Helper()
	testenv.WaitFor(w.t, "the job says: "+words, func() bool { return strings.Contains(w.View(job).Reason, words) })
}

// wantNextLease checks that the site gets a new job of the operator before any that ada has queued.
func (w *memberWorld) wantNextLease() {
	w.t.Helper()
	w.TakeLeaseOf(w.CreateAs(coordtest.Operator, "trial", "PHASE", "RUN")).Commit(siteapi.Facts{}, coordtest.MainOutput("1"))
}

func TestOnlyALoginAtTheProviderSetsGroups(t *testing.T) {
	w := newMemberWorld(t)
	w.wantGroups("after the first login", "ada", "hess")
	coordtest.CheckHas(t, w.ada.Open(200, "/account"), "Groups from a login", w.first.URL)

	operator := w.browser().Login(coordtest.Operator)
	coordtest.CheckHas(t, operator.Open(200, "/admin/users/ada"), "Groups from a login", `name="groups" value=""`)
	coordtest.CheckHas(t, operator.Open(200, "/admin/groups/hess"), "/admin/users/ada")
	w.must(w.API().ChangeUser(t.Context(), "ada", userapi.SaveUser{Groups: &[]string{}}))
	w.wantGroups("after an operator has cleared the list", "ada", "hess")

	w.first.InfoStatus = http.StatusUnauthorized
	w.logIn()
	w.wantGroups("after a login without user info", "ada", "hess")
	w.first.InfoStatus = 0
	w.logIn()
	w.wantGroups("after a login without the claim", "ada", "")

	w.logIn(hessMembers)
	w.lapse()
	w.browser().Login(w.token)
	w.wantGroups("after a login with a token", "ada", "")
}

func TestRefusedLoginEndsGroups(t *testing.T) {
	w := newMemberWorld(t, func(c *openid.Config) { c.RequireClaim, c.RequireValues = "groups", []string{hessMembers} })
	w.logIn("/alumni")
	if user := userOf(w.ada); user != "" {
		t.Fatalf("%s is logged in, want a refusal", user)
	}
	w.wantGroups("after a refused login", "ada", "")
}

func TestEveryConnectionSetsGroups(t *testing.T) {
	w := newMemberWorld(t)
	for i, way := range []string{"address", "invitation", "account", "address", "invitation", "account"} {
		name, isRemembered := fmt.Sprint(way, i), i >= 3
		w.AddUser(name, adaPassword)
		claims := map[string]any{"sub": name, "groups": hessMembers, "email": name + "@x.example", "email_verified": true}
		if isRemembered {
			claims["auth_time"] = time.Now().Add(-time.Hour).Unix()
		}

		b, address := w.browser(), "/login/openid"
		switch way {
		case "address":
			w.must(w.API().ChangeUser(t.Context(), name, userapi.SaveUser{Email: new(name + "@x.example")}))
		case "invitation":
			invitation, err := w.API().InviteUser(t.Context(), name)
			w.must(err)
			address = w.link(b.Open(200, invitation.Link), "/login/openid?invitation=")
		case "account":
			b.Submit("/login", "username", name, "password", adaPassword)
			address = w.link(b.Open(200, "/account"), "/login/openid?connect=")
		}
		answer := w.follow(b, address, claims)
		if isRemembered {
			w.wantGroups("before the confirmation", name, "")
			ticket := regexp.MustCompile(`name="ticket" value="([^"]+)"`).FindStringSubmatch(answer.Text())[1]
			b.Submit("/login/openid/callback", "ticket", ticket)
		}
		w.wantGroups("after the connection", name, "hess")
	}
}

func TestLeaderRecordsALapseByItself(t *testing.T) {
	w := newMemberWorld(t, func(c *openid.Config) { c.GroupsValid = 500 * time.Millisecond })
	testenv.WaitFor(t, "the audit log has the lapse", func() bool {
		list, err := w.API().Audit(t.Context(), userapi.AuditQuery{User: "ada"})
		w.must(err)
		return slices.ContainsFunc(list.Entries, func(e userapi.AuditEntry) bool { return e.Action == "lapse" })
	})
}

func TestGroupsFollowTheConfiguration(t *testing.T) {
	for what, change := range map[string]func(*coordinator.Config){
		"no provider":   func(c *coordinator.Config) { c.OpenID = nil },
		"another value": func(c *coordinator.Config) { c.OpenID[0].Groups = map[string]string{"/hess/board": "hess"} },
		"shorter time":  func(c *coordinator.Config) { c.OpenID[0].GroupsValid = time.Millisecond },
	} {
		t.Run(what, func(t *testing.T) {
			w := newMemberWorld(t)
			w.must(w.Stop(t.Context()))
			before := w.Config
			before.OpenID = slices.Clone(before.OpenID)
			w.Node = coordtest.New(t, func(c *coordinator.Config) { *c = before }, change)
			testenv.WaitFor(t, "the membership ends", func() bool { return w.groupsOf("ada") == "" })
		})
	}
}

func TestMissingGroupNeedsAttention(t *testing.T) {
	w := newMemberWorld(t, func(c *openid.Config) { c.Groups["/cta"] = "cta" })
	w.logIn(hessMembers, "/cta")
	w.wantGroups("while cta does not exist", "ada", "hess")
	testenv.WaitFor(t, "the operator is told", func() bool {
		list, err := w.API().Attention(t.Context())
		return err == nil && strings.Contains(fmt.Sprint(list), "consort group add cta")
	})
}

func TestLapseSaysToLogInAgain(t *testing.T) {
	w := newMemberWorld(t)
	w.restrict("definition", "trial")
	w.must(w.API().SetAccess(t.Context(), userapi.Access{Kind: "definition", Name: "wide", Users: []string{"bob"}}))
	shared, private := w.sharedJob(), coordtest.JobID(w.CreateAs(coordtest.Bob, "strict"))
	others := coordtest.JobID(w.CreateAs(coordtest.Operator, "trial"))
	draft := coordtest.JobID(w.CreateAs(w.token, "trial"))
	sweep, err := w.client(coordtest.Bob).SubmitSweep(t.Context(), userapi.SubmitSweep{
		Name: "s", Definition: "strict", Each: []userapi.Each{{Name: "number", Text: "1"}},
	})
	w.must(err)
	w.must(w.client(coordtest.Bob).ShareSweep(t.Context(), "s", userapi.ChangeSharing{AddGroups: []string{"hess"}}))
	reader, err := w.API().AddToken(t.Context(), userapi.AddToken{User: "ada", Scope: "read"})
	w.must(err)

	get := func(path string) func() *coordtest.Answer {
		return func() *coordtest.Answer { return w.GetAs(w.token, path) }
	}
	post := func(token, path string, pairs ...string) func() *coordtest.Answer {
		return func() *coordtest.Answer {
			r := coordtest.Form(path, pairs...)
			r.Token = token
			return w.Do(r)
		}
	}
	send := func(method, path, body string) func() *coordtest.Answer {
		return func() *coordtest.Answer { return w.sendJSON(w.token, method, "/api/v1"+path, body) }
	}
	open := func(path string) func() *coordtest.Answer {
		return func() *coordtest.Answer { return w.ada.Send(coordtest.Request{Method: "GET", Path: path}) }
	}
	lapsed := map[string]func() *coordtest.Answer{
		"new job":           post(w.token, "/rest/trial"),
		"old draft":         post(w.token, "/rest/trial/"+draft+"/phase", "PHASE", "RUN"),
		"repeat":            send("POST", "/jobs/"+draft+"/repeat", "{}"),
		"sweep":             send("POST", "/sweeps", `{"name": "a", "definition": "trial", "each": [{"name": "number", "text": "1"}]}`),
		"shared input":      post(w.token, "/rest/strict", "data", "consort:"+shared+"/answer"),
		"gathered input":    post(w.token, "/rest/strict", "data", "sweep:bob:s/answer"),
		"dependency":        post(w.token, "/rest/strict", "RESOURCE_AFTER", shared),
		"definition":        get("/api/v1/definitions/trial"),
		"shared job in UWS": get("/rest/strict/" + shared),
		"shared job":        get("/api/v1/jobs/" + shared),
		"shared provenance": get("/provsap?ID=" + shared),
		"shared sweep":      get("/api/v1/sweeps/" + sweep.Sweep.ID),
		"usage":             get("/api/v1/usage/sums?group=hess"),
		"form":              open("/codes/trial"),
		"job's page":        open("/jobs/" + shared),
	}
	refused := map[string]func() *coordtest.Answer{
		"code of others":      post(w.token, "/rest/wide"),
		"token for reading":   post(reader.Token, "/rest/trial"),
		"private job":         get("/api/v1/jobs/" + private),
		"job of the code":     get("/rest/trial/" + others),
		"abort in UWS":        post(w.token, "/rest/strict/"+shared+"/phase", "PHASE", "ABORT"),
		"change":              send("PATCH", "/jobs/"+shared, `{"label": "x"}`),
		"sharing":             get("/api/v1/jobs/" + shared + "/sharing"),
		"deletion of a sweep": send("DELETE", "/sweeps/"+sweep.Sweep.ID, ""),
		"another user":        post(coordtest.Alice, "/rest/trial"),
	}

	w.passTime()
	for what, do := range lapsed {
		if a := do(); a.Status != http.StatusForbidden || !strings.Contains(a.Text(), logInAgain) {
			t.Errorf("%s: %d %.300s; want 403 and the advice to log in again", what, a.Status, a.Text())
		}
	}
	for what, do := range refused {
		if a := do(); a.Status != http.StatusForbidden && a.Status != http.StatusNotFound || strings.Contains(a.Text(), "lapsed") {
			t.Errorf("%s: %d %.300s; want a refusal without advice", what, a.Status, a.Text())
		}
	}
	coordtest.CheckHas(t, lapsed["form"]().Text(), `href="/login?next=%2Fcodes%2Ftrial"`)
	if _, err := w.client(w.token).Job(t.Context(), shared); !userapi.IsAuthError(err) {
		t.Errorf("the client gets %v, want an error about the login", err)
	}

	w.logIn(hessMembers)
	for what, do := range lapsed {
		if a := do(); a.Status >= http.StatusBadRequest {
			t.Errorf("%s after a new login: %d %.300s; want success", what, a.Status, a.Text())
		}
	}
	w.logIn()
	if a := lapsed["new job"](); a.Status != http.StatusNotFound {
		t.Errorf("a former member gets %d %s, want 404", a.Status, a.Text())
	}
}

func TestLapsedQuotaSaysToLogInAgain(t *testing.T) {
	w := newMemberWorld(t)
	w.must(w.API().ChangeGroup(t.Context(), "users", userapi.SaveGroup{MaxJobs: new(int64(1))}))
	w.must(w.API().ChangeGroup(t.Context(), "hess", userapi.SaveGroup{MaxJobs: new(int64(5))}))
	w.CreateAs(w.token, "trial", "PHASE", "RUN")
	w.CreateAs(w.token, "trial", "PHASE", "RUN")
	w.lapse()
	w.WantWords(w.PostAs(w.token, "/rest/trial", http.StatusForbidden, "PHASE", "RUN").Text(), "limit is 1", logInAgain)
}

func TestLapseEndsAnOpenStream(t *testing.T) {
	w := newMemberWorld(t)
	answer, stop := w.ada.Follow("/api/v1/events?job="+w.sharedJob(), "same-origin")
	defer stop()
	w.lapse()
	var seen []byte
	for part := make([]byte, 4096); !strings.Contains(string(seen), `"gone"`); {
		n, err := answer.Body.Read(part)
		if seen = append(seen, part[:n]...); err != nil && n == 0 {
			t.Fatalf("the stream ends with %v after %s, want the event gone", err, seen)
		}
	}
}

func TestProgramLoginRenewsGroups(t *testing.T) {
	w := newMemberWorld(t)
	w.lapse()
	sum := sha256.Sum256([]byte("the token of the program"))
	begun, err := w.client("").BeginLogin(t.Context(), userapi.BeginLogin{
		SHA256: fmt.Sprintf("%x", sum), Machine: "laptop", Scope: "all", Days: 1,
	})
	w.must(err)

	step := func(path string) string {
		return w.Want(http.StatusSeeOther, w.ada.Send(coordtest.Request{Method: "GET", Path: path})).Header.Get("Location")
	}
	toProvider := step(begun.URL)
	next, err := url.Parse(toProvider)
	w.must(err)
	coordtest.CheckHas(t, w.ada.Open(200, next.Query().Get("next")), "this confirmation does not renew it")

	back := step("/login/openid/callback?" + w.first.LogIn(step(toProvider)).Encode())
	coordtest.CheckHas(t, w.ada.Open(200, back), "The code is the same")
	w.wantGroups("after the way through the provider", "ada", "hess")
}

// TestWaitingJobsNeedTheMembership has one rule for a lapse and for an operator, and for a code and a site.
func TestWaitingJobsNeedTheMembership(t *testing.T) {
	for _, c := range []struct {
		kind, name string
		byOperator bool
		reason     string
	}{
		{"definition", "trial", false, "logs in again"},
		{"site", "paris", false, "logs in again"},
		{"definition", "trial", true, "may not run this code any more"},
		{"site", "paris", true, "no online site can run it"},
	} {
		t.Run(fmt.Sprint(c.kind, c.byOperator), func(t *testing.T) {
			w := newMemberWorld(t)
			lose, regain := w.lapse, func() { w.logIn(hessMembers) }
			if c.byOperator {
				hess := &[]string{"hess"}
				lose = func() { w.must(w.API().ChangeUser(t.Context(), "ada", userapi.SaveUser{RemoveGroups: hess})) }
				regain = func() { w.must(w.API().ChangeUser(t.Context(), "ada", userapi.SaveUser{AddGroups: hess})) }
				w.logIn()
				regain()
			}
			w.restrict(c.kind, c.name)
			run := func(pairs ...string) string { return w.CreateAs(w.token, "trial", append(pairs, "PHASE", "RUN")...) }
			running := w.TakeLeaseOf(run())
			running.Report("running")
			inBatchQueue := w.TakeLeaseOf(run())
			inBatchQueue.Report("submitted")
			queued, chained := run(), run("data", "consort:"+running.Job+"/answer")

			lose()
			poll := w.Site.Poll(0, 0, siteapi.AttemptInfo{Job: running.Job, Epoch: 1},
				siteapi.AttemptInfo{Job: inBatchQueue.Job, Epoch: 1, Recallable: true})
			if len(poll.Recall) != 1 || poll.Recall[0].Job != inBatchQueue.Job || len(poll.Cancel) > 0 {
				t.Fatalf("the poll recalls %v and cancels %v, want only a recall of %s", poll.Recall, poll.Cancel, inBatchQueue.Job)
			}
			w.Want(http.StatusOK, w.Site.Post(inBatchQueue.Path()+"/return", siteapi.ReturnRequest{Reason: "recalled"}))
			running.Commit(siteapi.Facts{}, coordtest.MainOutput("42"))
			w.wantNextLease()
			waiting := []string{inBatchQueue.Job, coordtest.JobID(queued), coordtest.JobID(chained)}
			for _, job := range waiting {
				w.waitReason(job, c.reason)
			}

			regain()
			var started []string
			for range waiting {
				started = append(started, w.Site.TakeLease().Job)
			}
			if slices.Sort(started); !slices.Equal(started, slices.Sorted(slices.Values(waiting))) {
				t.Errorf("with the membership, the site gets %v, want %v", started, waiting)
			}
		})
	}
}

func TestRowsAndSharedSourcesWaitForALogin(t *testing.T) {
	w := newMemberWorld(t)
	w.restrict("definition", "trial")
	source := w.TakeLeaseOf(w.sharedJob("PHASE", "RUN"))
	chained := w.CreateAs(w.token, "strict", "data", "consort:"+source.Job+"/answer", "PHASE", "RUN")
	ada := w.client(w.token)
	submit := func(name, code, field, text string) {
		_, err := ada.SubmitSweep(t.Context(), userapi.SubmitSweep{
			Name: name, Definition: code, Each: []userapi.Each{{Name: field, Text: text}},
		})
		w.must(err)
	}
	submit("first", "strict", "number", "1")
	submit("second", "trial", "data", "sweep:first/answer")
	row := w.Site.TakeLease()

	w.lapse()
	source.Commit(siteapi.Facts{}, coordtest.MainOutput("1"))
	row.Commit(siteapi.Facts{}, coordtest.MainOutput("2"))
	w.waitReason(chained, "logs in again")
	testenv.WaitFor(t, "the sweep says why it waits", func() bool {
		sweep, err := ada.Sweep(t.Context(), "second")
		return err == nil && strings.Contains(sweep.Reason, "logs in again")
	})
	w.wantNextLease()

	w.logIn(hessMembers)
	codes := []string{w.View(w.Site.TakeLease().Job).Definition, w.View(w.Site.TakeLease().Job).Definition}
	if slices.Sort(codes); !slices.Equal(codes, []string{"strict", "trial"}) {
		t.Errorf("after the login, the site gets jobs of %v, want the chained job and the row", codes)
	}
}

func TestNoLinkToTheJobOfAUserWhoIsGone(t *testing.T) {
	w := newMemberWorld(t)
	job := coordtest.JobID(w.CreateAs(w.token, "trial"))
	wantRefusal := func(words string) {
		t.Helper()
		if _, err := w.API().AddLink(t.Context(), job, userapi.AddLink{}); err == nil || !strings.Contains(err.Error(), words) {
			t.Errorf("a new link: %v, want a refusal with %q", err, words)
		}
	}
	w.must(w.API().ChangeUser(t.Context(), "ada", userapi.SaveUser{Disabled: new(true)}))
	wantRefusal("while this user is disabled")
	w.must(w.API().Remove(t.Context(), userapi.Removal{Kind: "user", Name: "ada"}))
	wantRefusal("this user was removed")
}
