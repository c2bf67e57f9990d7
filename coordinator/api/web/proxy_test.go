package web_test

import (
	"encoding/base64"
	"net/http"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/testenv"
)

// TestPasswordOfProxy sends the password of a proxy with every request, under the name that the user also has here.
func TestPasswordOfProxy(t *testing.T) {
	testenv.Slow(t)
	w := coordtest.NewWorld(t)
	w.AddUser("ada", adaPassword)
	send := func(r coordtest.Request, basic, accept, cookie string) *coordtest.Answer {
		r.Header = http.Header{"Authorization": {"Basic " + base64.StdEncoding.EncodeToString([]byte(basic))}}
		r.Header.Set("Accept", accept)
		if cookie != "" {
			r.Header.Set("Cookie", cookie)
		}
		return w.Do(r)
	}
	get := func(path string) coordtest.Request { return coordtest.Request{Method: "GET", Path: path} }
	wantAda := func(what string, a *coordtest.Answer) {
		t.Helper()
		if got := a.Header.Get("X-Vo-Authenticated"); got != "ada" {
			t.Errorf("%s: user %q and status %d, want ada", what, got, a.Status)
		}
	}

	wantAda("a page with the right password", send(get("/jobs"), "ada:"+adaPassword, "text/html", ""))
	w.Want(http.StatusOK, send(get("/login"), "intranet:door", "text/html", ""))
	for range 12 { // more than the wrong passwords that are free
		w.Want(http.StatusOK, send(get("/login"), "ada:door", "text/html", ""))
	}
	login := coordtest.Form("/login", "username", "ada", "password", adaPassword)
	cookie, _, _ := strings.Cut(w.Want(http.StatusOK, send(login, "ada:door", "*/*", "")).Header.Get("Set-Cookie"), ";")
	wantAda("a page after the login", send(get("/jobs"), "ada:door", "text/html", cookie))
	wantAda("a program with the cookie", send(get("/api/v1/jobs"), "ada:door", "*/*", cookie))
	if account := send(get("/account"), "ada:door", "text/html", cookie).Text(); strings.Contains(account, "ailed") {
		t.Errorf("the account shows failed logins:\n%s", account)
	}
	w.Want(http.StatusUnauthorized, send(get("/api/v1/jobs"), "ada:door", "*/*", ""))
}
