package openid_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"consort/coordinator/openid"
	"consort/coordinator/openid/openidtest"
)

type object = map[string]any

func requiring(p *openidtest.Provider, claim string) *openid.Provider {
	cfg := config(p)
	cfg.RequireClaim, cfg.RequireValues, cfg.CreateUsers = claim, []string{"radio"}, true
	return openid.New(cfg, secret, time.Now)
}

func TestNestedClaim(t *testing.T) {
	p := openidtest.New(t)
	radio := object{"roles": []string{"radio"}}
	for _, c := range []struct {
		name    string
		sent    object
		refusal string // a part of the log's text; "": the user logs in
	}{
		{"realm_access.roles", object{"realm_access": radio}, ""},
		{"resource_access.sky.org.roles", object{"resource_access": object{"sky.org": radio}}, ""},
		{"https://sky.org/roles", object{"https://sky.org/roles": "radio"}, ""},
		{"a.roles", object{"a.roles": "solar", "a": radio}, `is "solar"`},
		{"groups", object{"groups": []string{"/radio", "Radio"}}, `is ["/radio","Radio"], but require_values is ["radio"]`},
		{"roles", object{"realm_access": radio}, `"nonce" "realm_access.roles" "sub"`},
		{"realm_access.roles", object{"realm_access": "radio"}, "is missing"},
	} {
		p.Claims = c.sent
		at := requiring(p, c.name)
		_, err := login(t, p, at, nil)
		if c.refusal == "" {
			if err != nil {
				t.Errorf("%s in %v: got %v, want a login", c.name, c.sent, err)
			}
			continue
		}
		lines := fmt.Sprint(at.Attention())
		if !errors.Is(err, openid.ErrNotMember) || !strings.Contains(err.Error(), c.refusal) || !strings.Contains(lines, c.refusal) {
			t.Errorf("%s in %v: got %v and %s, want a refusal and a line, both with %q", c.name, c.sent, err, lines, c.refusal)
		}
	}
}

// TestRefusalAfterLogin: once logins work, the refusal of an outsider is no fault.
func TestRefusalAfterLogin(t *testing.T) {
	p := openidtest.New(t)
	at := requiring(p, "groups")
	at.NoteLogin(time.Now().Add(-time.Hour)) // under an earlier configuration
	for _, want := range []int{1, 0} {
		if _, err := login(t, p, at, nil); err == nil || len(at.Attention()) != want {
			t.Errorf("got %v and %+v, want a refusal and %d lines", err, at.Attention(), want)
		}
		at.NoteLoginNow()
	}
}

func TestUserInfoIsRefused(t *testing.T) {
	p := openidtest.New(t)
	p.InfoStatus, p.UserInfo["groups"] = http.StatusUnauthorized, "radio"
	at := requiring(p, "groups")
	_, err := login(t, p, at, nil)
	if !errors.Is(err, openid.ErrNotMember) || !strings.Contains(err.Error(), "401 Unauthorized") || strings.Contains(err.Error(), "the-access") {
		t.Errorf("without the claim in the ID token: got %v, want a refusal that names userinfo, and no token", err)
	}

	for _, isVerified := range []bool{false, true} {
		p.Claims = object{"groups": "radio", "email": "ada@sky.org", "email_verified": isVerified}
		if got, err := login(t, p, at, nil); err != nil || got.Identity.CreateUser != isVerified {
			t.Errorf("verified %t: got %+v and %v, want an identity that gets a new account only if verified", isVerified, got, err)
		}
	}

	p.InfoStatus = http.StatusBadGateway
	if _, err := login(t, p, at, nil); !errors.Is(err, openid.ErrUnavailable) {
		t.Errorf("userinfo is down: got %v, want an outage", err)
	}
}

func TestRefusalIsNoOutage(t *testing.T) {
	const code = "the-code-of-the-login"
	for advice, change := range map[string]func(*openidtest.Provider, url.Values){
		"gives no tokens": func(p *openidtest.Provider, answer url.Values) {
			p.Refusal = "invalid_request"
			answer.Set("code", code)
		},
		"refuses a scope": func(_ *openidtest.Provider, answer url.Values) { answer.Set("error", "invalid_scope") },
		"for this client": func(p *openidtest.Provider, _ url.Values) { p.Claims = object{"azp": "other"} },
	} {
		p := openidtest.New(t)
		at := openid.New(config(p), secret, time.Now)
		_, err := login(t, p, at, func(answer url.Values) { change(p, answer) })
		lines := fmt.Sprint(at.Attention())
		if err == nil || errors.Is(err, openid.ErrUnavailable) || strings.Contains(err.Error(), code) || !strings.Contains(lines, advice) {
			t.Errorf("got %v and %s, want a refusal without the code, and a line with %q", err, lines, advice)
		}
	}
}

// TestFakedRefusalHidesNoAdvice: anybody can begin a login, and come back with an error.
func TestFakedRefusalHidesNoAdvice(t *testing.T) {
	p := openidtest.New(t)
	at := requiring(p, "groups")
	_, _ = login(t, p, at, nil)
	_, _ = login(t, p, at, func(answer url.Values) { answer.Set("error", "invalid_scope") })
	if lines := fmt.Sprint(at.Attention()); !strings.Contains(lines, "is missing") {
		t.Errorf("got %s, want the advice about the missing claim", lines)
	}
}

func TestKeysAreDown(t *testing.T) {
	p, keys := openidtest.New(t), openidtest.New(t)
	p.Metadata, keys.Down = object{"jwks_uri": keys.URL + "/keys"}, true
	at := openid.New(config(p), secret, time.Now)
	if _, err := login(t, p, at, nil); !errors.Is(err, openid.ErrUnavailable) || at.Attention() != nil {
		t.Errorf("got %v and %+v, want an outage and no line", err, at.Attention())
	}
}
