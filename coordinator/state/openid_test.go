package state

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"consort/coordinator/command"
)

// TestConnectOpenID checks that an identity belongs to one user, and a user has one identity.
func TestConnectOpenID(t *testing.T) {
	w := newTestStore(t)
	w.ok(&command.SaveUser{Name: "ada", Create: true})
	w.ok(&command.ConnectOpenID{User: "ada", Subject: "iam 1"})
	w.ok(&command.ConnectOpenID{User: "ada", Subject: "iam 1"})
	bob := &command.ConnectOpenID{User: "bob", Subject: "iam 2", Create: true, FullName: "Bob", Email: "b@x"}
	w.ok(bob)
	w.ok(bob) // two requests of the first login
	for _, c := range []struct {
		want command.Result_Code
		body *command.ConnectOpenID
	}{
		{command.Result_EXISTS, &command.ConnectOpenID{User: "bob", Subject: "iam 1"}},
		{command.Result_EXISTS, &command.ConnectOpenID{User: "carol", Subject: "iam 1", Create: true}},
		{command.Result_EXISTS, &command.ConnectOpenID{User: "ada", Subject: "iam 3"}},
		{command.Result_EXISTS, &command.ConnectOpenID{User: "ada", Subject: "iam 3", Create: true}},
		{command.Result_NOT_FOUND, &command.ConnectOpenID{User: "carol", Subject: "iam 3"}},
		{command.Result_INVALID, &command.ConnectOpenID{User: "a:b", Subject: "iam 3", Create: true}},
		{command.Result_INVALID, &command.ConnectOpenID{User: "ada", Subject: strings.Repeat("x", maxText+1)}},
	} {
		w.expect(c.want, c.body)
	}

	w.ok(&command.ConnectOpenID{User: "ada"}) // disconnected
	w.ok(&command.ConnectOpenID{User: "ada", Subject: "iam 3"})
	w.ok(&command.ConnectOpenID{User: "carol", Subject: "iam 1", Create: true})
	w.reopen()
	for name, want := range map[string]string{"ada": "iam 3", "bob": "iam 2", "carol": "iam 1"} {
		if got := w.s.Accounts().User(name).OidcSubject; got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
}

// TestSeveralProviders checks that a user has one identity at each provider, and that an invitation works once.
func TestSeveralProviders(t *testing.T) {
	w := newTestStore(t)
	want := func(subjects string) {
		t.Helper()
		if got := strings.Join(w.s.Accounts().User("ada").OpenIDSubjects(), ", "); got != subjects {
			t.Errorf("identities of ada: %q, want %q", got, subjects)
		}
	}
	w.ok(&command.ConnectOpenID{User: "ada", Subject: "iam 1", Create: true})
	w.expect(command.Result_REFUSED, &command.ConnectOpenID{User: "ada", Subject: "orcid 1", Add: true})
	w.ok(&command.FeatureLevel{Level: command.LevelSecondRelease})
	w.expect(command.Result_EXISTS, &command.ConnectOpenID{User: "ada", Subject: "orcid 1"}) // as the first release
	w.ok(&command.ConnectOpenID{User: "ada", Subject: "orcid 1", Add: true})
	w.expect(command.Result_EXISTS, &command.ConnectOpenID{User: "ada", Subject: "orcid 2", Add: true})

	key := make([]byte, 32)
	w.ok(&command.InviteUser{User: "ada", Sha256: key, ExpiresUs: math.MaxInt64 / 2})
	invited := &command.ConnectOpenID{User: "ada", Subject: "entra 1", Add: true, InvitationSha256: key}
	w.ok(invited)
	invited.Subject = "cilogon 1"
	w.expect(command.Result_REFUSED, invited)
	w.reopen()
	want("iam 1, orcid 1, entra 1")

	w.ok(&command.ConnectOpenID{User: "ada", OnlyIssuer: "iam"})
	want("orcid 1, entra 1")
	w.ok(&command.ConnectOpenID{User: "ada"})
	want("")
	for i, subject := range []string{"iam 1", "orcid 1", "entra 1"} {
		w.ok(&command.ConnectOpenID{User: fmt.Sprint("user", i), Subject: subject, Create: true})
	}
}
