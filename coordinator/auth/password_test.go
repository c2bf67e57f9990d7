package auth_test

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"sync"
	"testing"

	"consort/coordinator/auth"
	"consort/coordinator/state"
	"consort/shared/testenv"
)

const adaPassword = "rosé garden"

// guardWithPasswords returns a guard with ada, gone, and alice who has only a token.
func guardWithPasswords(t *testing.T) (*auth.Guard, *state.Accounts) {
	hash, err := auth.New(auth.Config{}, state.NewAccounts()).HashNewPassword(t.Context(), "ada", adaPassword)
	if err != nil {
		t.Fatal(err)
	}
	accounts := state.NewAccounts(
		&state.User{Name: "ada", PasswordHash: hash}, &state.User{Name: "gone", PasswordHash: hash, Disabled: true},
		&state.User{Name: "alice"}, token("alice", "a-secret"), token("ada", "session", ofLogin),
	)
	accounts.Token("session0").Session.Client = "3.3.3.3"
	return auth.New(auth.Config{}, accounts), accounts
}

func TestPassword(t *testing.T) {
	g, _ := guardWithPasswords(t)
	latin1 := "Basic " + base64.StdEncoding.EncodeToString([]byte("ada:ros\xe9 garden"))
	for header, want := range map[string]string{
		basic("ada:" + adaPassword):       "ada",
		latin1:                            "ada",
		basic("ada:wrong password"):       "",
		basic("ada:"):                     "",
		basic(":" + adaPassword):          "",
		basic("alice:" + adaPassword):     "",
		basic("alice:a-secret"):           "alice",
		basic("unknown:" + adaPassword):   "",
		basic("gone:" + adaPassword):      "",
		"Bearer " + adaPassword:           "",
		basic("ada:a-secret"):             "",
		basic("leader:" + adaPassword):    "",
		basic("ada:" + adaPassword + " "): "",
	} {
		p, err := g.Authenticate(t.Context(), header, "1.1.1.1", now)
		if p.Name != want || (want == "") != errors.Is(err, auth.ErrBadCredentials) {
			t.Errorf("%s: %v, %v", header, p, err)
		}
	}
}

// TestPasswordIsRemembered checks a thousand requests, which would take a minute with a hash for each. A changed
// password ends it.
func TestPasswordIsRemembered(t *testing.T) {
	g, accounts := guardWithPasswords(t)
	var all sync.WaitGroup
	for range 1000 {
		all.Go(func() {
			if p, err := g.CheckPassword(t.Context(), "ada", adaPassword, "1.1.1.1", now); err != nil || p.Name != "ada" {
				t.Errorf("%v, %v", p, err)
			}
		})
	}
	all.Wait()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for range 50 { // with this context, the queue for hashes refuses every second request
		if _, err := g.CheckPassword(ended, "ada", adaPassword, "1.1.1.1", now); err != nil {
			t.Fatalf("got %v, want a known password to need no hash", err)
		}
	}

	hash, err := g.HashNewPassword(t.Context(), "ada", "a new password")
	if err != nil {
		t.Fatal(err)
	}
	accounts.Add(&state.User{Name: "ada", PasswordHash: hash})
	if _, err := g.CheckPassword(t.Context(), "ada", adaPassword, "1.1.1.1", now); !errors.Is(err, auth.ErrBadCredentials) {
		t.Errorf("the old password: %v", err)
	}
}

// TestManyStrangers: ada can log in from an address of an earlier login while strangers fill the queue.
func TestManyStrangers(t *testing.T) {
	g, _ := guardWithPasswords(t)
	ctx, stop := context.WithCancel(t.Context())
	var strangers sync.WaitGroup
	defer strangers.Wait()
	defer stop()
	busy := make(chan bool, 300)
	for i := range cap(busy) {
		strangers.Go(func() {
			_, err := g.CheckPassword(ctx, fmt.Sprint("user", i), "x", fmt.Sprint("10.0.1.", i), now)
			if errors.Is(err, auth.ErrBusy) {
				busy <- true
			}
		})
	}
	<-busy
	if _, err := g.CheckPassword(t.Context(), "ada", adaPassword, "3.3.3.3", now); err != nil {
		t.Errorf("ada: %v", err)
	}
}

// TestGuessingBesideAProgram: a program at the same address sends the right password with each request. This does not help
// those who guess.
func TestGuessingBesideAProgram(t *testing.T) {
	testenv.Slow(t)
	g, _ := guardWithPasswords(t)
	checked := 0
	for i := range 30 {
		_, _ = g.CheckPassword(t.Context(), "ada", adaPassword, "3.3.3.3", now)
		_, err := g.CheckPassword(t.Context(), "ada", fmt.Sprint("guess ", i), "3.3.3.3", now)
		if errors.Is(err, auth.ErrBadCredentials) {
			checked++
		}
	}
	if checked > 11 {
		t.Errorf("%d guesses were checked", checked)
	}
}

// TestGuessing: after some wrong passwords, the right one is refused too, unless ada has used the address before.
func TestGuessing(t *testing.T) {
	g, _ := guardWithPasswords(t)
	var retry *auth.RetryError
	for i := 0; retry == nil; i++ {
		_, err := g.CheckPassword(t.Context(), "ada", "guess "+string(rune('a'+i)), "1.1.1.1", now)
		if !errors.As(err, &retry) && !errors.Is(err, auth.ErrBadCredentials) || i > 20 {
			t.Fatalf("guess %d: %v", i, err)
		}
	}
	if _, err := g.CheckPassword(t.Context(), "ada", adaPassword, "1.1.1.1", now); !errors.As(err, &retry) {
		t.Errorf("the right password: %v", err)
	}
	if _, err := g.CheckPassword(t.Context(), "ada", adaPassword, "3.3.3.3", now); err != nil {
		t.Errorf("from the address of an earlier login: %v", err)
	}
	if _, err := g.CheckPassword(t.Context(), "ada", adaPassword, "1.1.1.1", now.Add(retry.After)); err != nil {
		t.Errorf("after the pause: %v", err)
	}
}

// TestUnknownTokenDelaysNoLogin: an application sends names that can be those of other people.
func TestUnknownTokenDelaysNoLogin(t *testing.T) {
	testenv.Slow(t)
	for _, token := range []string{
		"ABCDEFGHIJKLMNOPQRSTUVWXY2", "2ed6657d-e927-568b-95e1-2665a8aea6a2", "mJ0-yQ3_kT8vZr1LxW5nB7cD9fGh2sAeUoPi4qRtYw6",
	} {
		g, _ := guardWithPasswords(t)
		var err error
		for range 12 {
			_, err = g.Authenticate(t.Context(), basic("ada:"+token), "1.1.1.1", now)
		}
		if retry := new(auth.RetryError); !errors.As(err, &retry) {
			t.Errorf("%s: the last try gave %v, want a delay, because it can be a guess of a password", token, err)
		}
		if _, err := g.CheckPassword(t.Context(), "ada", adaPassword, "2.2.2.2", now); err != nil {
			t.Errorf("%s: ada cannot log in: %v", token, err)
		}
	}
}
