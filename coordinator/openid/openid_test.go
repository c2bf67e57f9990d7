package openid_test

import (
	"crypto"
	"crypto/ed25519"
	"errors"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"

	"consort/coordinator/openid"
	"consort/coordinator/openid/openidtest"
	"consort/coordinator/pki"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var secret = pki.Secret("secret of the cluster")

const redirect = "https://consort.example.org/login/openid/callback"

// login logs in at the provider. change can change what the browser sends back.
func login(t *testing.T, p *openidtest.Provider, at *openid.Provider, change func(url.Values)) (*openid.Login, error) {
	t.Helper()
	address, cookie, err := at.Begin(t.Context(), redirect, "/jobs", false)
	if err != nil {
		return nil, err
	}
	answer := p.LogIn(address)
	if change != nil {
		change(answer)
	}
	return at.Finish(t.Context(), redirect, answer, []string{"of another server", cookie})
}

func config(p *openidtest.Provider) openid.Config {
	return openid.Config{Issuer: p.URL, ClientID: "consort"}
}

func TestLogin(t *testing.T) {
	p := openidtest.New(t)
	at := openid.New(config(p), secret, time.Now)
	p.UserInfo = map[string]any{
		"sub": "17", "preferred_username": "ada", "name": "Ada", "email": "a@x", "email_verified": true,
	}
	got, err := login(t, p, at, nil)
	if err != nil {
		t.Fatal(err)
	}
	want := &openid.Login{Next: "/jobs", Identity: openid.Identity{
		Subject: p.URL + " 17", Name: "ada", FullName: "Ada", Email: "a@x", IsConfirmed: true,
	}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}

	// The ID token counts more than the user info. An address counts only if the same source says that it is verified.
	p.Claims = map[string]any{"preferred_username": "countess", "email": "other@x"}
	delete(p.UserInfo, "email")
	if got, err = login(t, p, at, nil); err != nil || got.Identity.Name != "countess" || got.Identity.Email != "" {
		t.Errorf("%+v, %v", got, err)
	}
}

// TestWrongTokens checks that an ID token with any error is refused.
func TestWrongTokens(t *testing.T) {
	_, foreign, _ := ed25519.GenerateKey(nil)
	claim := func(name string, value any) map[string]any { return map[string]any{name: value} }
	for name, c := range map[string]struct {
		change map[string]any
		method jwt.SigningMethod
		key    crypto.PrivateKey
		ended  bool // openid.ErrEnded instead of openid.ErrInvalid
	}{
		"expired":              {change: claim("exp", time.Now().Add(-time.Second).Unix()), ended: true},
		"no end":               {change: claim("exp", nil), ended: true},
		"of another issuer":    {change: claim("iss", "https://evil.example")},
		"for another client":   {change: claim("aud", "other")},
		"issued to another":    {change: claim("azp", "other")},
		"for several, no azp":  {change: claim("aud", []string{"consort", "other"})},
		"of another login":     {change: claim("nonce", "other")},
		"without nonce":        {change: claim("nonce", nil)},
		"without subject":      {change: claim("sub", nil)},
		"about another person": {change: claim("sub", "18")}, // than the user info
		"signed by another":    {key: foreign},
		"not signed":           {method: jwt.SigningMethodNone, key: jwt.UnsafeAllowNoneSignatureType},
	} {
		t.Run(name, func(t *testing.T) {
			p := openidtest.New(t)
			p.Claims = c.change
			if c.method != nil {
				p.Method = c.method
			}
			if c.key != nil {
				p.Key = c.key
			}
			want := openid.ErrInvalid
			if c.ended {
				want = openid.ErrEnded
			}
			if got, err := login(t, p, openid.New(config(p), secret, time.Now), nil); !errors.Is(err, want) {
				t.Errorf("%+v, %v, want %v", got, err, want)
			}
		})
	}
}

// TestWrongAnswers checks what a browser can bring back from the provider.
func TestWrongAnswers(t *testing.T) {
	p := openidtest.New(t)
	at := openid.New(config(p), secret, time.Now)
	for _, c := range []struct {
		name, value string
		want        error
	}{
		{"state", "other", openid.ErrEnded},
		{"state", "", openid.ErrEnded},
		{"code", "used", openid.ErrEnded},
		{"code", "", openid.ErrEnded},
		{"error", "access_denied", openid.ErrCancelled},
		{"iss", "https://evil.example", openid.ErrInvalid},
		{"iss", p.URL, nil},
	} {
		_, err := login(t, p, at, func(answer url.Values) { answer.Set(c.name, c.value) })
		if !errors.Is(err, c.want) {
			t.Errorf("%s %q: %v, want %v", c.name, c.value, err, c.want)
		}
	}
}

// TestCookie checks that a login needs the cookie of the same cluster, in time.
func TestCookie(t *testing.T) {
	p := openidtest.New(t)
	now := time.Now()
	at := openid.New(config(p), secret, func() time.Time { return now })
	address, cookie, err := at.Begin(t.Context(), redirect, "", false)
	if err != nil {
		t.Fatal(err)
	}
	answer := p.LogIn(address)
	finish := func(at *openid.Provider, cookies ...string) error {
		_, err := at.Finish(t.Context(), redirect, answer, cookies)
		return err
	}

	second := openid.New(config(p), secret, time.Now) // another coordinator
	if err := finish(second, cookie); err != nil {
		t.Errorf("another coordinator: %v", err)
	}
	if err := finish(openid.New(config(p), pki.Secret("other"), time.Now), cookie); !errors.Is(err, openid.ErrEnded) {
		t.Errorf("another cluster: %v", err)
	}
	for _, cookies := range [][]string{nil, {""}, {"x" + cookie[1:] + "x"}, {pki.Sign([]byte("x"), nil, now)}} {
		if err := finish(at, cookies...); !errors.Is(err, openid.ErrEnded) {
			t.Errorf("cookies %q: %v", cookies, err)
		}
	}
	now = now.Add(openid.CookieLife)
	if err := finish(at, cookie); !errors.Is(err, openid.ErrEnded) {
		t.Errorf("too late: %v", err)
	}
}

func TestWrongSetup(t *testing.T) {
	for want, change := range map[string]func(*openidtest.Provider){
		"signature to RS256, not HS256": func(p *openidtest.Provider) {
			p.Method, p.Key = jwt.SigningMethodHS256, []byte("consort")
		},
		"client_secret_file":          func(p *openidtest.Provider) { p.Refusal = "invalid_client" },
		`/", exactly as the provider`: func(p *openidtest.Provider) { p.Metadata = map[string]any{"issuer": p.URL + "/"} },
	} {
		p, now := openidtest.New(t), time.Now()
		right := *p
		change(p)
		at := openid.New(config(p), secret, func() time.Time { return now })
		_, err := login(t, p, at, nil)
		if lines := at.Attention(); !errors.Is(err, openid.ErrSetup) || !strings.Contains(err.Error(), want) ||
			len(lines) != 1 || !strings.Contains(lines[0].Action, want) {
			t.Errorf("got %v and %+v, want ErrSetup and a line, both with %q", err, lines, want)
		}

		*p, now = right, now.Add(5*time.Second)
		if _, err := login(t, p, at, nil); err != nil || at.Attention() != nil {
			t.Errorf("%s, corrected: got %v and %+v, want a login and no line", want, err, at.Attention())
		}
	}
}

// TestOutage checks that the provider can be down at the start, and later.
func TestOutage(t *testing.T) {
	p := openidtest.New(t)
	p.Down = true
	now := time.Now()
	at := openid.New(config(p), secret, func() time.Time { return now })
	if _, err := login(t, p, at, nil); !errors.Is(err, openid.ErrUnavailable) {
		t.Errorf("at the start: %v", err)
	}
	p.Down = false
	now = now.Add(5 * time.Second)
	if _, err := login(t, p, at, nil); err != nil {
		t.Errorf("afterwards: %v", err)
	}
	if _, err := login(t, p, at, func(url.Values) { p.Down = true }); !errors.Is(err, openid.ErrUnavailable) {
		t.Errorf("during a login: %v", err)
	}
}

func TestRequiredClaim(t *testing.T) {
	p := openidtest.New(t)
	cfg := config(p)
	cfg.RequireClaim, cfg.RequireValues = "groups", []string{"radio", "solar"}
	at := openid.New(cfg, secret, time.Now)
	for _, c := range []struct {
		groups any
		want   error
	}{
		{[]string{"x", "solar"}, nil},
		{"radio", nil},
		{[]string{"x"}, openid.ErrNotMember},
		{nil, openid.ErrNotMember},
		{17, openid.ErrNotMember},
		{"", openid.ErrNotMember},
	} {
		p.UserInfo["groups"] = c.groups
		if _, err := login(t, p, at, nil); !errors.Is(err, c.want) {
			t.Errorf("groups %v: %v, want %v", c.groups, err, c.want)
		}
	}
}

func TestCheck(t *testing.T) {
	for _, c := range []struct {
		cfg  openid.Config
		want string // key
	}{
		{openid.Config{Issuer: "https://iam.example.org/", ClientID: "c"}, ""},
		{openid.Config{Issuer: "http://127.0.0.1:8", ClientID: "c"}, ""},
		{openid.Config{Issuer: "http://iam.example.org", ClientID: "c"}, "issuer"},
		{openid.Config{ClientID: "c"}, "issuer"},
		{openid.Config{Issuer: "https://iam.example.org"}, "client_id"},
		{openid.Config{Issuer: "https://iam.example.org", ClientID: "c", RequireClaim: "groups"}, "require_claim"},
	} {
		if key, problem := c.cfg.Check(); key != c.want || (key == "") != (problem == "") {
			t.Errorf("%+v: %q %q, want %q", c.cfg, key, problem, c.want)
		}
	}
}
