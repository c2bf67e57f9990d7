package accountstest

import (
	"encoding/json"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/userapi"
)

// wantLoggedIn checks whether the session of a browser has a user.
func wantLoggedIn(t *testing.T, b *coordtest.Browser, want bool) {
	t.Helper()
	a := b.Send(coordtest.Request{Method: "GET", Path: "/api/v1/version"})
	if got := a.Header.Get("X-Vo-Authenticated") != ""; got != want {
		t.Errorf("logged in: %t, want %t", got, want)
	}
}

func TestSessions(t *testing.T) {
	w := coordtest.NewWorld(t)
	token := addToken(t, w, userapi.AddToken{User: "alice", Scope: "read"})
	first := coordtest.NewBrowser(t, w.Node).Login(token.Token)
	second := coordtest.NewBrowser(t, w.Node).Login(coordtest.Alice)
	wantLoggedIn(t, first, true)

	// A user sees the logins, and can end them.
	var list userapi.TokenList
	w.JSON(coordtest.Alice, "/tokens", &list)
	if len(list.Tokens) != 4 || list.Tokens[2].Login != "token" || list.Tokens[2].Client != "127.0.0.1" {
		t.Errorf("tokens: %+v", list.Tokens)
	}
	w.Want(204, send(w.Node, coordtest.Alice, "DELETE", "/tokens/"+token.ID, nil))
	wantLoggedIn(t, first, false)
	wantLoggedIn(t, second, true)

	// After the logout, a copy of the cookie is worth nothing.
	stolen := *second
	second.Submit("/logout")
	wantLoggedIn(t, &stolen, false)
	stolen.Submit("/logout")

	third := coordtest.NewBrowser(t, w.Node).Login(coordtest.Alice)
	if a := third.Send(coordtest.Form("/login", "token", third.Session)); a.Status != 403 {
		t.Errorf("a login with a session: %d", a.Status)
	}
}

// TestTokenEndsWithItsParent: who has stolen a token cannot keep access with a new one.
func TestTokenEndsWithItsParent(t *testing.T) {
	w := coordtest.NewWorld(t)
	create := func(with string, r userapi.AddToken) (token userapi.Token) {
		t.Helper()
		a := w.Want(201, send(w.Node, with, "POST", "/tokens", r))
		if err := json.Unmarshal(a.Body, &token); err != nil {
			t.Fatal(err)
		}
		return token
	}
	root := addToken(t, w, userapi.AddToken{User: "alice"})
	child := create(root.Token, userapi.AddToken{})
	browser := coordtest.NewBrowser(t, w.Node).Login(child.Token)
	grandchild := create(browser.Session, userapi.AddToken{})
	ended := []string{root.Token, child.Token, browser.Session, grandchild.Token}
	for _, token := range ended {
		w.Want(200, w.GetAs(token, "/api/v1/jobs"))
	}

	w.Want(204, send(w.Node, coordtest.Alice, "DELETE", "/tokens/"+root.ID, nil))
	for _, token := range ended {
		w.Want(401, w.GetAs(token, "/api/v1/jobs"))
	}
	var list userapi.TokenList
	w.JSON(coordtest.Alice, "/tokens", &list)
	for _, token := range list.Tokens {
		if revoked := token.Name != "from the configuration"; revoked != (token.State == "revoked") {
			t.Errorf("token %+v", token)
		}
	}
}

// TestTokensForOthersEndWithADisabledUser: a disabled operator cannot act as somebody else.
func TestTokensForOthersEndWithADisabledUser(t *testing.T) {
	w := coordtest.NewWorld(t)
	roles, disabled := []string{"operator"}, true
	w.Want(204, send(w.Node, coordtest.Operator, "PATCH", "/users/alice", userapi.SaveUser{Roles: &roles}))
	a := w.Want(201, send(w.Node, coordtest.Alice, "POST", "/tokens", userapi.AddToken{User: "bob"}))
	var token userapi.Token
	if err := json.Unmarshal(a.Body, &token); err != nil {
		t.Fatal(err)
	}
	w.Want(200, w.GetAs(token.Token, "/api/v1/jobs"))
	w.Want(204, send(w.Node, coordtest.Operator, "PATCH", "/users/alice", userapi.SaveUser{Disabled: &disabled}))
	w.Want(401, w.GetAs(token.Token, "/api/v1/jobs"))
	w.Want(200, w.GetAs(coordtest.Bob, "/api/v1/jobs"))
}

// TestEndedSession: a browser whose session has ended creates no anonymous jobs, which everybody could read.
func TestEndedSession(t *testing.T) {
	w := coordtest.NewWorld(t)
	anonymous := coordtest.NewBrowser(t, w.Node)
	anonymous.Submit("/codes/trial")

	alice := coordtest.NewBrowser(t, w.Node).Login(coordtest.Alice)
	ended := *alice
	alice.Submit("/logout")
	for _, path := range []string{"/codes/trial", "/rest/trial"} {
		coordtest.CheckHas(t, w.Want(403, ended.Send(coordtest.Form(path, "text", "secret"))).Text(), "Log in in a new tab")
	}
	ended.Open(200, "/")
	coordtest.CheckHas(t, ended.Open(200, "/login"), "Your login has expired or was revoked")
	ended.Submit("/logout")
	if next := ended.Submit("/codes/trial"); !strings.Contains(next, "/jobs/") {
		t.Errorf("after the logout: %s", next)
	}
}

// TestSessionsOfTwoUsers: another server on the host can add a cookie, but not put the user into another account.
func TestSessionsOfTwoUsers(t *testing.T) {
	w := coordtest.NewWorld(t)
	alice := coordtest.NewBrowser(t, w.Node).Login(coordtest.Alice)
	again := coordtest.NewBrowser(t, w.Node).Login(coordtest.Alice)
	bob := coordtest.NewBrowser(t, w.Node).Login(coordtest.Bob)
	for other, want := range map[string]bool{again.Session: true, bob.Session: false, "ended": true} {
		both := *alice
		both.Session = other + "; consort-session=" + alice.Session
		wantLoggedIn(t, &both, want)
	}
}
