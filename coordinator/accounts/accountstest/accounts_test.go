package accountstest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"consort/coordinator"
	"consort/coordinator/auth"
	"consort/coordinator/coordtest"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

func TestMain(m *testing.M) {
	testenv.SlowPackage()
	goleak.VerifyTestMain(testenv.MainInMemory(m), coordtest.KnownLeaks()...)
}

// send sends a JSON body, and returns the answer.
func send(n *coordtest.Node, token, method, path string, body any) *coordtest.Answer {
	data, _ := json.Marshal(body)
	return n.Do(coordtest.Request{
		Method: method, Path: "/api/v1" + path, Token: token, Type: "application/json", Body: bytes.NewReader(data),
	})
}

// addToken creates a token for a user, as an operator.
func addToken(t *testing.T, w *coordtest.World, r userapi.AddToken) userapi.Token {
	t.Helper()
	var token userapi.Token
	a := w.Want(http.StatusCreated, send(w.Node, coordtest.Operator, "POST", "/tokens", r))
	if err := json.Unmarshal(a.Body, &token); err != nil || token.Token == "" {
		t.Fatalf("%v: %s", err, a.Text())
	}
	return token
}

func TestUserAndToken(t *testing.T) {
	w := coordtest.NewWorld(t)
	w.Want(201, send(w.Node, coordtest.Operator, "POST", "/users", userapi.SaveUser{Name: "carol"}))
	w.Want(409, send(w.Node, coordtest.Operator, "POST", "/users", userapi.SaveUser{Name: "carol"}))
	token := addToken(t, w, userapi.AddToken{User: "carol", Name: "notebook", Scope: "jobs"})
	job := w.CreateAs(token.Token, "trial")
	w.Want(200, w.GetAs(token.Token, job))

	// The scope does not contain tokens. With the scope "all", users manage their own ones.
	w.Want(403, send(w.Node, token.Token, "POST", "/tokens", userapi.AddToken{}))
	all := addToken(t, w, userapi.AddToken{User: "carol"})
	var own userapi.TokenList
	w.JSON(all.Token, "/tokens", &own)
	if len(own.Tokens) != 2 || own.Tokens[0].ID != token.ID || own.Tokens[0].Token != "" {
		t.Errorf("own tokens: %+v", own)
	}
	w.Want(404, send(w.Node, coordtest.Alice, "DELETE", "/tokens/"+token.ID, nil))
	w.Want(204, send(w.Node, all.Token, "DELETE", "/tokens/"+token.ID, nil))
	w.Want(401, w.GetAs(token.Token, job))

	disabled := true
	w.Want(204, send(w.Node, coordtest.Operator, "PATCH", "/users/carol", userapi.SaveUser{Disabled: &disabled}))
	w.Want(401, w.GetAs(all.Token, job))
}

// TestOnlyOperators checks that other users can neither read nor change accounts, and that bad input is refused.
func TestOnlyOperators(t *testing.T) {
	w := coordtest.NewWorld(t)
	for _, c := range []struct {
		method, path, body string
		operator           int // status
	}{
		{"GET", "/users", "", 200},
		{"GET", "/groups", "", 200},
		{"GET", "/tokens?user=*", "", 200},
		{"GET", "/tokens?user=bob", "", 200},
		{"POST", "/users", `{"name":"x"}`, 201},
		{"POST", "/users", `{"name":"a:b"}`, 400},
		{"POST", "/users", `{"name":"y","roles":["king"]}`, 400},
		{"POST", "/users", `{"name":"z","email":"foo"}`, 400},
		{"PATCH", "/users/x", `{"email":"X <x@example.org>"}`, 400},
		{"PATCH", "/users/x", `{"email":"x@example.org"}`, 204},
		{"PATCH", "/users/x", `{"email":""}`, 204},
		{"PATCH", "/users/nobody", `{}`, 404},
		{"PATCH", "/users/alice", `{"roles":["operator"]}`, 204},
		{"POST", "/groups", `{"name":"g"}`, 201},
		{"PATCH", "/groups/h", `{}`, 404},
		{"POST", "/tokens", `{"user":"bob","scope":"some"}`, 400},
		{"POST", "/tokens", `{"user":"bob","expires":"2020-01-01T00:00:00Z"}`, 400},
		{"POST", "/tokens", `{"user":"nobody"}`, 404},
		{"PUT", "/access", `{"kind":"definition","name":"trial"}`, 204},
		{"PUT", "/access", `{"kind":"site","name":"nowhere"}`, 404},
	} {
		request := func(token string) *coordtest.Answer {
			return w.Do(coordtest.Request{Method: c.method, Path: "/api/v1" + c.path, Token: token, Type: "application/json",
				Body: strings.NewReader(c.body)})
		}
		got := [3]int{request(coordtest.Bob).Status, request("").Status, request(coordtest.Operator).Status}
		want := [3]int{403, 401, c.operator}
		if c.path == "/tokens?user=bob" || strings.Contains(c.body, `"bob"`) {
			want[0] = c.operator // his own ones
		}
		if got != want {
			t.Errorf("%s %s %s: bob, anonymous, operator: %v, want %v", c.method, c.path, c.body, got, want)
		}
	}
}

func TestAccess(t *testing.T) {
	w := coordtest.NewWorld(t)
	rule := userapi.Access{Kind: "definition", Name: "trial", Users: []string{"alice"}}
	w.Want(204, send(w.Node, coordtest.Operator, "PUT", "/access", rule))
	job := w.CreateAs(coordtest.Alice, "trial")
	w.Want(404, w.GetAs(coordtest.Bob, "/api/v1/definitions/trial"))
	client, err := userapi.New(userapi.Config{Server: w.URL, Token: coordtest.Bob, HTTPClient: w.Client})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := client.Abort(t.Context(), userapi.Ref{Definition: "trial", ID: path.Base(job)}); err == nil {
		t.Errorf("bob aborts alice's job: %v", err)
	}
	for token, want := range map[string]bool{coordtest.Alice: true, coordtest.Bob: false, "": false} {
		var list userapi.DefinitionList
		w.JSON(token, "/definitions", &list)
		got := slices.ContainsFunc(list.Definitions, func(d userapi.DefinitionSummary) bool { return d.Name == "trial" })
		capabilities := strings.Contains(w.GetAs(token, "/capabilities").Text(), "/rest/trial<")
		if got != want || capabilities != want {
			t.Errorf("%q sees the definition: %t, in the capabilities: %t", token, got, capabilities)
		}
	}

	rule.Users = nil
	w.Want(204, send(w.Node, coordtest.Operator, "PUT", "/access", rule))

	// A site that only bob may use gets his job, not the older one of alice.
	rule = userapi.Access{Kind: "site", Name: "paris", Users: []string{"bob"}}
	w.Want(204, send(w.Node, coordtest.Operator, "PUT", "/access", rule))
	waits := w.CreateAs(coordtest.Alice, "trial", "PHASE", "RUN")
	runs := w.CreateAs(coordtest.Bob, "trial", "PHASE", "RUN")
	w.TakeLeaseOf(runs)
	poll := w.HoldPoll(w.Site, w.Site.PollRequest(1, 0))
	w.WantReason(waits, "paris: the job's owner may not use this site")
	<-poll // the end of the test would cancel it
}

// TestHiddenDefinition: a definition that a user may not use has the same answers as one that does not exist. Who may
// read a job of it can still do so.
func TestHiddenDefinition(t *testing.T) {
	w := coordtest.NewWorld(t)
	others, own := path.Base(w.CreateAs(coordtest.Alice, "trial")), path.Base(w.CreateAs(coordtest.Bob, "trial"))
	rule := userapi.Access{Kind: "definition", Name: "trial", Users: []string{"alice"}}
	w.Want(204, send(w.Node, coordtest.Operator, "PUT", "/access", rule))

	requestID := regexp.MustCompile(`"requestId":"\w+"`)
	for _, token := range []string{coordtest.Bob, ""} {
		for _, r := range []struct{ method, path string }{
			{"GET", "/rest/CODE"}, {"POST", "/rest/CODE"}, {"POST", "/rest/CODE@1.0.0"}, {"GET", "/rest/CODE/" + others},
			{"GET", "/rest/CODE/" + others + "/phase"}, {"POST", "/rest/CODE/" + others + "/phase"}, {"GET", "/rest/CODE/x"},
			{"DELETE", "/rest/CODE/" + others}, {"GET", "/codes/CODE"}, {"POST", "/codes/CODE"},
			{"GET", "/api/v1/definitions/CODE"},
		} {
			answer := func(code string) string {
				a := w.Do(coordtest.Request{Method: r.method, Path: strings.Replace(r.path, "CODE", code, 1), Token: token})
				return fmt.Sprint(a.Status, " ", requestID.ReplaceAllString(strings.ReplaceAll(a.Text(), code, "CODE"), ""))
			}
			hidden, missing := answer("trial"), answer("missing")
			want := "404"
			if token == "" && strings.HasPrefix(r.path, "/rest/") { // a login might reveal the code
				want = "401"
			}
			if hidden != missing || !strings.HasPrefix(hidden, want) {
				t.Errorf("%q %s %s: %s\nwithout the definition: %s\nwant %s for both", token, r.method, r.path, hidden, missing, want)
			}
		}
	}
	w.Want(200, w.GetAs(coordtest.Bob, "/rest/trial/"+own))
}

func TestLimit(t *testing.T) {
	w := coordtest.NewWorld(t)
	limit := int64(1)
	w.Want(204, send(w.Node, coordtest.Operator, "PATCH", "/users/alice", userapi.SaveUser{MaxJobs: &limit}))
	w.CreateAs(coordtest.Alice, "trial", "PHASE", "RUN")
	var account userapi.Account
	w.JSON(coordtest.Alice, "/account", &account)
	if account.Name != "alice" || account.MaxJobs != 1 || account.UsedJobs != 1 {
		t.Errorf("account: %+v", account)
	}
	w.Want(403, w.GetAs(coordtest.Bob, "/api/v1/account?user=alice"))
	a := w.PostAs(coordtest.Alice, "/rest/trial", 403, "PHASE", "RUN")
	w.WantWords(a.Text(), "over your limit", "the limit is 1")
	draft := w.CreateAs(coordtest.Alice, "trial")
	w.PostAs(coordtest.Alice, draft[len(w.URL):]+"/phase", 403, "PHASE", "RUN")
}

// logText is the log of a coordinator.
type logText struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logText) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logText) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// TestConfiguredTokens restarts a coordinator with changed tokens in its configuration.
func TestConfiguredTokens(t *testing.T) {
	dir := t.TempDir()
	start := func(tokens ...string) (*coordtest.Node, *logText) {
		log := new(logText)
		return coordtest.New(t, func(c *coordinator.Config) {
			c.Dir, c.Logger, c.Auth.Tokens = dir, slog.New(slog.NewTextHandler(log, nil)), nil
			for _, token := range tokens {
				c.Auth.Tokens = append(c.Auth.Tokens, auth.Token{Name: "of-" + token, SHA256: auth.HashToken(token), Operator: true})
			}
		}), log
	}
	status := func(n *coordtest.Node, token string) int {
		return n.Do(coordtest.Request{Method: "GET", Path: "/api/v1/tokens", Token: token}).Status
	}
	stop := func(n *coordtest.Node) {
		t.Helper()
		if err := n.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
	}

	n, _ := start("one", "two")
	var list userapi.TokenList
	n.JSON("one", "/tokens", &list)
	if a := send(n, "two", "DELETE", "/tokens/"+list.Tokens[0].ID, nil); a.Status != 204 {
		t.Fatal(a.Status, a.Text())
	}
	stop(n)

	n, log := start("one", "three") // one is revoked, two was removed, three is new
	if got := [3]int{status(n, "one"), status(n, "two"), status(n, "three")}; got != [3]int{401, 200, 200} {
		t.Errorf("one, two, three: %v", got)
	}
	n.JSON("two", "/tokens", &list)
	if command := "consort token revoke " + list.Tokens[0].ID; strings.Count(log.String(), "consort token revoke") != 1 ||
		!strings.Contains(log.String(), command) || !strings.Contains(log.String(), "of-two") {
		t.Errorf("the log does not name %s: %s", command, log)
	}
	stop(n)
}

// TestConfiguredTokenOfAnotherUser: somebody who knew the hash has added the token before.
func TestConfiguredTokenOfAnotherUser(t *testing.T) {
	log := new(logText)
	coordtest.New(t, func(c *coordinator.Config) {
		c.Logger = slog.New(slog.NewTextHandler(log, nil))
		c.Auth.Tokens = []auth.Token{
			{Name: "mallory", SHA256: auth.HashToken("one")}, {Name: "root", SHA256: auth.HashToken("one"), Operator: true},
		}
	})
	if text := log.String(); !strings.Contains(text, "belongs to another user") || !strings.Contains(text, "mallory") {
		t.Errorf("the log has no error: %s", text)
	}
}

// TestExpiredToken checks that a token ends by itself.
func TestExpiredToken(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, coordtest.InMemory)
		token := addToken(t, w, userapi.AddToken{User: "alice", Expires: time.Now().Add(time.Hour)})
		w.Want(200, w.GetAs(token.Token, "/api/v1/jobs"))
		time.Sleep(time.Hour)
		w.Want(401, w.GetAs(token.Token, "/api/v1/jobs"))
	})
}

// TestAuthor: the author of a code chooses who may use it, and sees only this rule.
func TestAuthor(t *testing.T) {
	w := coordtest.NewWorld(t)
	roles := []string{"author:trial"}
	w.Want(204, send(w.Node, coordtest.Operator, "PATCH", "/users/alice", userapi.SaveUser{Roles: &roles}))
	rule := userapi.Access{Kind: "definition", Name: "trial", Users: []string{"alice"}}
	w.Want(403, send(w.Node, coordtest.Bob, "PUT", "/access", rule))
	w.Want(204, send(w.Node, coordtest.Alice, "PUT", "/access", rule))
	w.PostAs(coordtest.Bob, "/rest/trial", 404)
	rule.Name = "probe"
	w.Want(403, send(w.Node, coordtest.Alice, "PUT", "/access", rule))
	w.Want(204, send(w.Node, coordtest.Operator, "PUT", "/access", rule))

	for token, want := range map[string]int{coordtest.Alice: 1, coordtest.Bob: 0, coordtest.Operator: 2} {
		var list userapi.AccessList
		w.JSON(token, "/access", &list)
		if len(list.Rules) != want {
			t.Errorf("rules: %+v, want %d", list.Rules, want)
		}
	}
}

// TestAnonymousLimit: anonymous callers have a limit until an operator removes it, also after a restart.
func TestAnonymousLimit(t *testing.T) {
	w := coordtest.NewWorld(t, func(c *coordinator.Config) { c.UnlimitedAnonymous = false })
	for range 20 {
		w.CreateAs("", "trial", "PHASE", "RUN")
	}
	w.PostAs("", "/rest/trial", 403, "PHASE", "RUN")
	none := int64(0)
	w.Want(204, send(w.Node, coordtest.Operator, "PATCH", "/groups/anonymous", userapi.SaveGroup{MaxJobs: &none}))
	w.CreateAs("", "trial", "PHASE", "RUN")

	if err := w.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	dir := w.Config.Dir
	w.Node = coordtest.New(t, coordtest.WithTestDefinitions, func(c *coordinator.Config) {
		c.Dir, c.UnlimitedAnonymous = dir, false
	})
	w.CreateAs("", "trial", "PHASE", "RUN")
}

// TestAbandonedDrafts: the drafts of guests leave the service open, and are gone after an hour.
func TestAbandonedDrafts(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, coordtest.InMemory, func(c *coordinator.Config) { c.UnlimitedAnonymous = false })
		var drafts []string
		for range 21 {
			drafts = append(drafts, w.CreateAs("", "trial"))
		}
		for _, draft := range drafts[:20] {
			w.PostAs("", draft+"/phase", 303, "PHASE", "RUN")
		}
		run, abandoned := drafts[0], drafts[20]
		w.PostAs("", abandoned+"/phase", 403, "PHASE", "RUN")

		for job, want := range map[string]time.Duration{abandoned: time.Hour, run: 30 * 24 * time.Hour} {
			shown, err := time.Parse(time.RFC3339, w.Get(job+"/destruction").Text())
			if left := time.Until(shown).Round(time.Minute); err != nil || left != want {
				t.Errorf("%s is destroyed in %v (%v), want %v", job, left, err, want)
			}
		}
		time.Sleep(59 * time.Minute)
		w.Want(200, w.Get(abandoned))
		time.Sleep(3 * time.Minute)
		w.Want(404, w.Get(abandoned))
		w.Want(200, w.Get(run))
	})
}

// TestProgramLogin checks what a program can ask for, and that only a logged-in user can confirm it.
func TestProgramLogin(t *testing.T) {
	w := coordtest.NewWorld(t)
	good := userapi.BeginLogin{SHA256: auth.HashToken("of-program"), Machine: "laptop", Scope: "jobs", Days: 7}
	for _, c := range []struct {
		change func(*userapi.BeginLogin)
		status int
	}{
		{func(*userapi.BeginLogin) {}, 200},
		{func(r *userapi.BeginLogin) { r.SHA256 = "" }, 400},
		{func(r *userapi.BeginLogin) { r.SHA256 = "zz" }, 400},
		{func(r *userapi.BeginLogin) { r.Machine = "" }, 400},
		{func(r *userapi.BeginLogin) { r.Machine = strings.Repeat("x", 101) }, 400},
		{func(r *userapi.BeginLogin) { r.Machine = "lap\u202etop" }, 400},
		{func(r *userapi.BeginLogin) { r.Scope = "king" }, 400},
		{func(r *userapi.BeginLogin) { r.Days = 0 }, 400},
		{func(r *userapi.BeginLogin) { r.Days = 1 << 40 }, 400},
	} {
		r := good
		c.change(&r)
		if a := send(w.Node, "", "POST", "/login", r); a.Status != c.status {
			t.Errorf("%+v: status %d, want %d: %s", r, a.Status, c.status, a.Text())
		}
	}

	var page userapi.LoginPage
	if err := json.Unmarshal(send(w.Node, "", "POST", "/login", good).Body, &page); err != nil {
		t.Fatal(err)
	}
	_, request, _ := strings.Cut(page.URL, "?request=")
	confirm := func(token, request string) int {
		r := coordtest.Form("/login/program", "request", request)
		r.Token = token
		return w.Do(r).Status
	}
	if got := confirm("", request); got != 401 {
		t.Errorf("confirmed without a login: %d", got)
	}
	if got := confirm(coordtest.Alice, request[:len(request)-2]+"AA"); got != 403 {
		t.Errorf("confirmed a changed request: %d", got)
	}
	w.Want(401, w.GetAs("of-program", "/api/v1/jobs"))
	if got := confirm(coordtest.Alice, request); got != 200 {
		t.Errorf("confirm: %d", got)
	}
	w.Want(200, w.GetAs("of-program", "/api/v1/jobs"))
	w.Want(403, send(w.Node, "of-program", "POST", "/tokens", userapi.AddToken{}))
	w.Want(204, send(w.Node, "of-program", "DELETE", "/tokens/"+userapi.ThisToken, nil)) // whatever its scope is
	w.Want(401, w.GetAs("of-program", "/api/v1/jobs"))
}
