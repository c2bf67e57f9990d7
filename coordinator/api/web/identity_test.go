package web_test

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"consort/coordinator/coordtest"
	"consort/shared/testenv"
)

// asksAgain reports whether a link makes the provider ask for a login.
func asksAgain(b *coordtest.Browser, address string) bool {
	return strings.Contains(b.Send(coordtest.Request{Method: "GET", Path: address}).Header.Get("Location"), "prompt=login")
}

// TestRememberedIdentityMustBeConfirmed uses a provider that does not ask again, whatever it is told.
func TestRememberedIdentityMustBeConfirmed(t *testing.T) {
	const callback = "/login/openid/callback"
	gus := map[string]any{
		"sub": "7", "preferred_username": "<gus>", "email": "ada@uni.example", "email_verified": true,
		"auth_time": time.Now().Add(-time.Hour).Unix(),
	}
	for way, begin := range map[string]func(*providerWorld, *coordtest.Browser) string{
		"address": func(*providerWorld, *coordtest.Browser) string { return "/login/openid?next=/jobs" },
		"invitation": func(w *providerWorld, b *coordtest.Browser) string {
			invitation, err := w.API().InviteUser(w.t.Context(), "ada")
			if err != nil {
				w.t.Fatal(err)
			}
			return w.link(b.Open(200, invitation.Link), "/login/openid?invitation=")
		},
		"account page": func(w *providerWorld, b *coordtest.Browser) string {
			b.Submit("/login", "username", "ada", "password", adaPassword)
			return w.link(b.Open(200, "/account"), "/login/openid?connect=")
		},
	} {
		t.Run(way, func(t *testing.T) {
			w := newProviderWorld(t, false)
			w.addAda()
			b := w.browser()
			address := begin(w, b)
			if got, want := asksAgain(b, address), way != "address"; got != want {
				t.Errorf("the provider is told to ask for a login: %t, want %t", got, want)
			}
			ask := func() (page, ticket string) {
				page = w.Want(http.StatusOK, w.follow(b, address, gus)).Text()
				coordtest.CheckHas(t, page, "&lt;gus&gt;", "account <b>ada</b>")
				return page, regexp.MustCompile(`name="ticket" value="([^"]+)"`).FindStringSubmatch(page)[1]
			}

			page, first := ask()
			w.wantUser("", "/login/openid", map[string]any{"sub": "7"})
			if !asksAgain(b, w.link(page, "/login/openid?")) {
				t.Error("the link for another login does not make the provider ask")
			}

			if way == "address" {
				_, ticket := ask()
				b.Submit("/logout")
				w.Want(http.StatusForbidden, b.Send(coordtest.Form(callback, "ticket", ticket)))
			}

			_, ticket := ask()
			w.Want(http.StatusForbidden, b.Send(coordtest.Form(callback, "ticket", first)))
			w.Want(http.StatusForbidden, w.browser().Send(coordtest.Form(callback, "ticket", ticket)))
			b.Submit(callback, "ticket", ticket)
			if got := userOf(b); got != "ada" {
				t.Errorf("after the confirmation the user is %q, want ada", got)
			}
			w.wantUser("ada", "/login/openid", gus)
			w.Want(http.StatusForbidden, b.Send(coordtest.Form(callback, "ticket", ticket)))
		})
	}
}

func TestProviderAsksAfterLogout(t *testing.T) {
	w := newProviderWorld(t, true)
	b := w.browser()
	want := func(when string, first, second bool) {
		t.Helper()
		if got, other := asksAgain(b, "/login/openid"), asksAgain(b, "/login/openid/orcid"); got != first || other != second {
			t.Errorf("%s, the providers ask for a login: %t and %t, want %t and %t", when, got, other, first, second)
		}
	}
	want("at first", false, false)
	w.follow(b, "/login/openid", atEntra)
	b.Submit("/logout")
	want("after a logout", true, true)
	w.follow(b, "/login/openid", atEntra)
	want("after the next login", false, true)
	w.Want(http.StatusForbidden, w.follow(b, "/login/openid", map[string]any{"sub": "1", "preferred_username": "alice"}))
	want("after a refusal", true, true)
}

func TestLoginElsewhereHidesNoFault(t *testing.T) {
	w := newProviderWorld(t, false)
	w.addAda()
	ada := map[string]any{"sub": "2", "email": "ada@uni.example", "email_verified": true}
	w.wantUser("ada", "/login/openid", ada)
	w.first.Refusal = "invalid_client"
	w.Want(http.StatusServiceUnavailable, w.follow(w.browser(), "/login/openid", ada))
	w.wantUser("ada", "/login/openid/orcid", ada)

	list, err := w.API().Attention(t.Context())
	if err != nil || !strings.Contains(fmt.Sprint(list), "client_secret_file") {
		t.Errorf("got %+v and %v, want the wrong secret of the first provider", list, err)
	}
}

func TestRefusalNeedsAttentionUntilALogin(t *testing.T) {
	w := newProviderWorld(t, false)
	w.addAda()
	attention := func() string {
		list, err := w.API().Attention(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return fmt.Sprint(list)
	}
	const advice = `"ada@uni.example", which it has not verified`

	w.wantUser("", "/login/openid", atEntra)
	testenv.WaitFor(t, "the operator reads what was sent", func() bool { return strings.Contains(attention(), advice) })
	w.wantUser("ada", "/login/openid", map[string]any{"sub": "2", "email": "ada@uni.example", "email_verified": true})
	w.wantUser("", "/login/openid", atEntra)
	testenv.WaitFor(t, "the line is gone", func() bool { return !strings.Contains(attention(), advice) })
}
