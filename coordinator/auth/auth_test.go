package auth_test

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/state"
)

var now = time.Date(2026, 12, 21, 12, 0, 0, 0, time.UTC)

// token returns the record of a token of a user. Its id is the token with a 0 added.
func token(user, text string, change ...func(*state.Token)) *state.Token {
	sum := sha256.Sum256([]byte(text))
	t := &state.Token{Id: text + "0", User: user, Sha256: sum[:], Scope: state.ScopeAll}
	for _, c := range change {
		c(t)
	}
	return t
}

func revoked(t *state.Token) { t.RevokedUs = 1 }
func expired(t *state.Token) { t.ExpiresUs = now.UnixMicro() }

func basic(s string) string { return "Basic " + base64.StdEncoding.EncodeToString([]byte(s)) }

func TestAuthenticate(t *testing.T) {
	g := auth.New(auth.Config{Anonymous: true}, state.NewAccounts(
		&state.User{Name: "alice"}, &state.User{Name: "root"}, &state.User{Name: "gone", Disabled: true},
		token("alice", "a-secret"), token("root", "r-secret"), token("alice", "revoked", revoked),
		token("alice", "expired", expired), token("gone", "disabled"), token("unknown", "homeless"),
		token("alice", "valid", func(t *state.Token) { t.ExpiresUs = now.UnixMicro() + 1 }),
	))
	for _, c := range []struct {
		header, name string
		anonymous    bool
		bad          bool
	}{
		{header: "", anonymous: true},
		{header: "Basic Og==", anonymous: true},
		{header: "Bearer a-secret", name: "alice"},
		{header: "bearer  a-secret ", name: "alice"},
		{header: basic("alice:a-secret"), name: "alice"},
		{header: basic(":a-secret"), name: "alice"},
		{header: "Bearer valid", name: "alice"},
		{header: "Bearer revoked", bad: true},
		{header: "Bearer expired", bad: true},
		{header: "Bearer disabled", bad: true},
		{header: "Bearer homeless", bad: true},
		{header: basic("root:a-secret"), bad: true},
		{header: basic("alice"), bad: true},
		{header: "Basic %%%", bad: true},
		{header: "Bearer wrong", bad: true},
		{header: "Bearer ", bad: true},
		{header: "Digest x", bad: true},
		{header: "\x00", bad: true},
	} {
		p, err := g.Authenticate(t.Context(), c.header, "", now)
		if c.bad != errors.Is(err, auth.ErrBadCredentials) || p.Name != c.name || p.Anonymous != c.anonymous {
			t.Errorf("%q: got %+v, %v", c.header, p, err)
		}
	}
}

func FuzzAuthenticate(f *testing.F) {
	f.Add("Basic Og==")
	f.Add("Bearer x")
	g := auth.New(auth.Config{}, state.NewAccounts(&state.User{Name: "alice"}, token("alice", "secret")))
	f.Fuzz(func(t *testing.T, header string) {
		p, err := g.Authenticate(t.Context(), header, "", now)
		if err == nil && !p.Anonymous && p.Name == "" {
			t.Errorf("%q gave a principal without a name", header)
		}
	})
}

// BenchmarkAuthenticate measures what every request costs, with 10,000 users and 100,000 tokens.
func BenchmarkAuthenticate(b *testing.B) {
	accounts := state.NewAccounts()
	for i := range 10_000 {
		user := fmt.Sprint("user", i)
		accounts.Add(&state.User{Name: user, Groups: []string{"astro"}})
		for k := range 10 {
			accounts.Add(token(user, fmt.Sprint(user, "-", k)))
		}
	}
	g := auth.New(auth.Config{}, accounts)
	job := auth.Job(&state.Job{Owner: "user5000"})
	b.ReportAllocs()
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			p, err := g.Authenticate(b.Context(), "Bearer user5000-7", "", now)
			if err != nil || g.Allow(p, auth.ReadJob, job) != nil {
				b.Fatal(err)
			}
		}
	})
}

func TestGuessesOfShortTokensAreDelayed(t *testing.T) {
	long := strings.Repeat("x", 32)
	for _, header := range []func(string) string{
		func(token string) string { return "Bearer " + token }, func(token string) string { return basic(":" + token) },
	} {
		g := auth.New(auth.Config{}, state.NewAccounts(&state.User{Name: "ann"}, token("ann", "short"), token("ann", long)))
		try := func(token, client string) error {
			_, err := g.Authenticate(t.Context(), header(token), client, now)
			return err
		}
		for i := range 60 {
			_, _ = try("stale", "192.0.2.1"), try(fmt.Sprint("guess", i), "192.0.2.2")
		}
		if err := errors.Join(try("short", "192.0.2.1"), try(long, "192.0.2.2")); err != nil {
			t.Errorf("%v; want no pause after one stale token, and none for a long token", err)
		}
		if err := try("short", "192.0.2.2"); !errors.As(err, new(*auth.RetryError)) {
			t.Errorf("the right guess after 60 wrong ones: %v; want a pause", err)
		}
	}
}
