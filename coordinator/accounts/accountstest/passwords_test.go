package accountstest

import (
	"encoding/base64"
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

// invite returns the path of the page on which a user sets a password.
func invite(t *testing.T, w *coordtest.World, user string) string {
	t.Helper()
	var invitation userapi.UserInvitation
	a := w.Want(201, send(w.Node, coordtest.Operator, "POST", "/users/"+user+"/invitation", nil))
	path, ok := "", false
	if err := json.Unmarshal(a.Body, &invitation); err == nil {
		path, ok = strings.CutPrefix(invitation.Link, w.URL)
	}
	if !ok {
		t.Fatalf("invitation: %s", a.Text())
	}
	return path
}

// setPassword accepts an invitation, and returns the browser, which is logged in.
func setPassword(t *testing.T, w *coordtest.World, link, password string) *coordtest.Browser {
	t.Helper()
	b := coordtest.NewBrowser(t, w.Node)
	coordtest.CheckHas(t, b.Open(200, link), "Choose a password", `value="ada"`)
	_, key, _ := strings.Cut(link, "key=")
	b.Submit("/password", "key", key, "password", password, "again", password)
	return b
}

// postLogin logs in as a VO client does.
func postLogin(n *coordtest.Node, user, password string) *coordtest.Answer {
	return n.Do(coordtest.Form("/login", "username", user, "password", password))
}

func TestPassword(t *testing.T) {
	w := coordtest.NewWorld(t)
	w.Want(201, send(w.Node, coordtest.Operator, "POST", "/users", userapi.SaveUser{Name: "ada"}))
	w.Want(403, send(w.Node, coordtest.Alice, "POST", "/users/ada/invitation", nil))
	w.Want(404, send(w.Node, coordtest.Operator, "POST", "/users/bert/invitation", nil))
	replaced, link := invite(t, w, "ada"), invite(t, w, "ada")
	first := setPassword(t, w, link, "rose garden")
	wantLoggedIn(t, first, true)
	first.Open(404, link)
	first.Open(404, replaced)

	// The password works on the page, for VO clients, and with HTTP Basic.
	second := coordtest.NewBrowser(t, w.Node)
	if next := second.Submit("/login", "username", "ada", "password", "rose garden", "next", "/jobs"); next != "/jobs" {
		t.Errorf("after the login: %s", next)
	}
	a := w.Want(200, postLogin(w.Node, "ada", "rose garden"))
	cookie, _, _ := strings.Cut(a.Header.Get("Set-Cookie"), ";")
	basic := "Basic " + base64.StdEncoding.EncodeToString([]byte("ada:rose garden"))
	for _, header := range []http.Header{{"Cookie": {cookie}}, {"Authorization": {basic}}} {
		a := coordtest.Form("/rest/trial")
		a.Header = header
		if created := w.Want(303, w.Do(a)); created.Header.Get("X-Vo-Authenticated") != "ada" {
			t.Errorf("%v: the job belongs to %q", header, created.Header.Get("X-Vo-Authenticated"))
		}
	}

	// A new password ends the other sessions.
	change := func(old, password, again string) *coordtest.Answer {
		return second.Send(coordtest.Form("/password", "old", old, "password", password, "again", again))
	}
	w.Want(403, change("wrong", "tulip garden", "tulip garden"))
	w.Want(400, change("rose garden", "tulip garden", "tulip gardens"))
	w.Want(400, change("rose garden", "short", "short"))
	stolen := *second
	token := addToken(t, w, userapi.AddToken{User: "ada"}).Token
	changed := w.Want(200, change("rose garden", "tulip garden", "tulip garden"))
	coordtest.CheckHas(t, changed.Text(), "is changed", "still work")
	wantLoggedIn(t, first, false)
	wantLoggedIn(t, &stolen, false)
	wantLoggedIn(t, second, true)
	w.Want(200, w.GetAs(token, "/rest/trial"))
	w.Want(401, postLogin(w.Node, "ada", "rose garden"))
	w.Want(200, postLogin(w.Node, "ada", "tulip garden"))

	// It also ends the access tokens if the user wants it.
	w.Want(200, second.Send(coordtest.Form(
		"/password", "old", "tulip garden", "password", "daisy garden", "again", "daisy garden", "tokens", "end")))
	w.Want(401, w.GetAs(token, "/rest/trial"))
	wantLoggedIn(t, second, true)
}

// TestChallenges checks what VO clients need to log in without settings (AuthVO 1.0).
func TestChallenges(t *testing.T) {
	w := coordtest.NewWorld(t, func(c *coordinator.Config) { c.Auth.Anonymous = false })
	login := `ivoa_cookie standard_id="ivo://ivoa.net/sso#tls-with-password", access_url="` + w.URL + `/login"`
	java := http.Header{"Accept": {"text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2"}} // TOPCAT
	wrong := coordtest.Form("/login", "username", "ada", "password", "x")
	wrong.Header = java
	for _, c := range []struct {
		request    coordtest.Request
		status     int
		challenges bool
	}{
		{coordtest.Request{Method: "GET", Path: "/capabilities"}, 200, true},
		{coordtest.Request{Method: "HEAD", Path: "/capabilities"}, 200, true},
		{coordtest.Request{Method: "GET", Path: "/capabilities", Token: coordtest.Alice}, 200, false},
		{coordtest.Request{Method: "GET", Path: "/rest/trial", Header: java}, 401, true},
		{wrong, 401, true},
	} {
		a := w.Want(c.status, w.Do(c.request))
		all := strings.Join(a.Header.Values("Www-Authenticate"), ", ")
		complete := strings.HasPrefix(all, "Basic realm=") && strings.Contains(all, login) && strings.Contains(all, "Bearer ")
		if complete != c.challenges || !c.challenges && all != "" {
			t.Errorf("%s %s: challenges %q", c.request.Method, c.request.Path, all)
		}
		if named := a.Header.Get("X-Vo-Authenticated") != ""; named == c.challenges {
			t.Errorf("%s %s: X-VO-Authenticated: %t", c.request.Method, c.request.Path, named)
		}
	}
}

// TestManyWrongPasswords: an attacker has to wait. Users with a session or a token do not.
func TestManyWrongPasswords(t *testing.T) {
	testenv.Slow(t)
	w := coordtest.NewWorld(t)
	w.Want(201, send(w.Node, coordtest.Operator, "POST", "/users", userapi.SaveUser{Name: "ada"}))
	token := addToken(t, w, userapi.AddToken{User: "ada"})
	browser := setPassword(t, w, invite(t, w, "ada"), "rose garden")
	a := postLogin(w.Node, "ada", "wrong")
	for range 20 {
		if a.Status != 401 {
			break
		}
		a = postLogin(w.Node, "ada", "wrong")
	}
	if w.Want(429, a).Header.Get("Retry-After") == "" {
		t.Error("429 without Retry-After")
	}
	wantLoggedIn(t, browser, true)
	w.Want(200, w.GetAs(token.Token, "/rest/trial"))
	coordtest.NewBrowser(t, w.Node).Login(token.Token)
	page := browser.Send(coordtest.Form("/login", "username", "ada", "password", "rose garden"))
	coordtest.CheckHas(t, w.Want(429, page).Text(), "Too many failed logins; try again in")
}
