package web_test

import (
	"net/http"
	"strings"
	"testing"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/openid"
	"consort/coordinator/openid/openidtest"
	"consort/shared/userapi"
)

// logIn logs a person in, and returns the session and the text of the page.
func logIn(t *testing.T, n *coordtest.Node, p *openidtest.Provider, userInfo map[string]any) (*coordtest.Browser, string) {
	t.Helper()
	b := coordtest.NewBrowser(t, n)
	p.UserInfo, p.Claims = userInfo, map[string]any{"sub": userInfo["sub"]}
	begun := b.Send(coordtest.Request{Method: "GET", Path: "/login/openid?next=/jobs"})
	if begun.Status != http.StatusSeeOther {
		return b, begun.Text()
	}
	answer := p.LogIn(begun.Header.Get("Location"))
	done := b.Send(coordtest.Request{Method: "GET", Path: "/login/openid/callback?" + answer.Encode()})
	if b.Session != "" && done.Header.Get("Location") != "/jobs" {
		t.Errorf("after the login: %d, %s", done.Status, done.Header.Get("Location"))
	}
	return b, done.Text()
}

// userOf returns the name of the user who is logged in.
func userOf(b *coordtest.Browser) string {
	return b.Send(coordtest.Request{Method: "GET", Path: "/jobs"}).Header.Get("X-Vo-Authenticated")
}

// TestOpenID checks which account somebody gets who logs in at the provider.
func TestOpenID(t *testing.T) {
	p := openidtest.New(t)
	for _, create := range []bool{false, true} {
		n := coordtest.New(t, func(c *coordinator.Config) {
			c.OpenID = []openid.Config{{Issuer: p.URL, ClientID: "consort", Title: "Log in with IAM", CreateUsers: create}}
		})
		operator, err := userapi.New(userapi.Config{Server: n.URL, Token: coordtest.Operator, HTTPClient: n.Client})
		if err != nil {
			t.Fatal(err)
		}
		address, yes := "Alice@sky.example", true
		if err := operator.ChangeUser(t.Context(), "alice", userapi.SaveUser{Email: &address}); err != nil {
			t.Fatal(err)
		}
		person := func(subject, name, email string, verified bool) map[string]any {
			return map[string]any{"sub": subject, "preferred_username": name, "email": email, "email_verified": verified}
		}
		for _, c := range []struct {
			what     string
			userInfo map[string]any
			want     string // user
			created  bool   // only if new users get an account
		}{
			{"the name of a user is not enough", person("1", "alice", "", false), "", false},
			{"an address that is not verified", person("1", "alice", "alice@sky.example", false), "", false},
			{"a letter that only looks like s", person("7", "", "alice@\u017fky.example", true), "alice-2", true},
			{"the verified address", person("2", "al", "alice@sky.example", true), "alice", false},
			{"the same person with a new name and address", person("2", "bob", "bob@example.org", true), "alice", false},
			{"another person with the address", person("3", "alice", "alice@sky.example", true), "", false},
			{"a new user", person("4", "carol", "", false), "carol", true},
			{"another person with this name", person("5", "carol", "", false), "", false},
			{"a name that is not possible", person("6", "a:b", "", false), "user", true},
			{"a name that no address can have", person("8", "../users/alice", "", false), "user-2", true},
			{"a name that looks like another one", person("9", "alice\u200b", "", false), "user-3", true},
		} {
			want := c.want
			if c.created && !create {
				want = ""
			}
			b, text := logIn(t, n, p, c.userInfo)
			if got := userOf(b); got != want || want == "" && !strings.Contains(text, "No account on this server is connected") {
				t.Errorf("%s, create %t: user %q, want %q: %s", c.what, create, got, want, text)
			}
		}

		// A disabled user is logged out, and cannot log in again.
		b, _ := logIn(t, n, p, person("2", "", "", false))
		if err := operator.ChangeUser(t.Context(), "alice", userapi.SaveUser{Disabled: &yes}); err != nil {
			t.Fatal(err)
		}
		if a := b.Send(coordtest.Request{Method: "GET", Path: "/api/v1/tokens"}); a.Status != http.StatusUnauthorized {
			t.Errorf("a disabled user gets %d", a.Status)
		}
		if _, text := logIn(t, n, p, person("2", "", "", false)); !strings.Contains(text, "is disabled") {
			t.Error(text)
		}
	}
}

// TestOpenIDOutage checks that all else works while the provider is down.
func TestOpenIDOutage(t *testing.T) {
	p := openidtest.New(t)
	p.Down = true
	n := coordtest.New(t, func(c *coordinator.Config) {
		c.OpenID = []openid.Config{{Issuer: p.URL, ClientID: "consort", Title: "Log in with IAM"}}
	})
	b := coordtest.NewBrowser(t, n)
	coordtest.CheckHas(t, b.Open(http.StatusOK, "/login?next=/jobs"), "Log in with IAM", `/login/openid?next=%2Fjobs`)
	coordtest.CheckHas(t, b.Open(http.StatusServiceUnavailable, "/login/openid"), "The login server does not respond")
	b.Login(coordtest.Alice)
}
