package auth_test

import (
	"crypto/sha256"
	"encoding/base64"
	"testing"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
)

func TestApplicationUsersAreNotInUsers(t *testing.T) {
	g := auth.New(auth.Config{}, state.NewAccounts(
		&state.User{Name: "ada"}, &state.User{Name: "ada@archive", Application: "archive", Groups: []string{"archive"}},
		&state.Access{Kind: command.SetAccess_SITE, Name: "users", Groups: []string{state.GroupUsers}},
		&state.Access{Kind: command.SetAccess_SITE, Name: "archive", Groups: []string{"archive"}},
	))
	for user, own := range map[string]string{"ada": state.GroupUsers, "ada@archive": "archive"} {
		p := auth.OwnerOf(user) // as the scheduler asks
		for _, group := range []string{state.GroupUsers, "archive"} {
			job := auth.Job(&state.Job{Owner: "bob", Sharing: &state.Sharing{Groups: []string{group}}})
			uses, reads := g.Allow(p, auth.UseSite, auth.Site(group)) == nil, g.Allow(p, auth.ReadJob, job) == nil
			if want := group == own; uses != want || reads != want {
				t.Errorf("%s uses the site of %s: %t, reads its job: %t; want %t", user, group, uses, reads, want)
			}
		}
		if names := g.ReaderNames(p); len(names) != 2 || names[1].Name != own {
			t.Errorf("%s reads as %v, want only the own name and %s", user, names, own)
		}
	}
}

func TestBasicUserOfEndedApplicationToken(t *testing.T) {
	sum := sha256.Sum256([]byte("ended"))
	g := auth.New(auth.Config{}, state.NewAccounts(
		&state.Token{Id: "a", User: state.ApplicationPrefix + "archive", Sha256: sum[:], RevokedUs: 1}))
	for sent, want := range map[string]string{"bob:ended": "bob@archive", "bob:wrong": "bob"} {
		if got, _ := g.BasicUser("Basic " + base64.StdEncoding.EncodeToString([]byte(sent))); got != want {
			t.Errorf("%s: got the user %q, want %q", sent, got, want)
		}
	}
}
