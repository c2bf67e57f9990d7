package web_test

import (
	"crypto/rand"
	"regexp"
	"strings"
	"sync"
	"testing"

	"consort/coordinator/coordtest"
)

var shownSecret = regexp.MustCompile(`<pre>(\w+)</pre>`)

func TestRepeatedFormGetsTheFirstAnswer(t *testing.T) {
	n := coordtest.New(t)
	b := coordtest.NewBrowser(t, n).Login(coordtest.Alice)
	fields := []string{"form.once", rand.Text(), "name", "laptop", "scope", "jobs", "days", "7"}
	send := func(b *coordtest.Browser) string {
		return b.SendFrom("/account", "alice", "/account/tokens", fields...).Text()
	}

	var secrets [3]string
	var sending sync.WaitGroup
	for i := range secrets {
		tab := coordtest.NewBrowser(t, n)
		tab.Session = b.Session
		sending.Go(func() { secrets[i] = shownSecret.FindString(send(tab)) })
	}
	sending.Wait()
	if secrets[0] == "" || secrets[1] != secrets[0] || secrets[2] != secrets[0] {
		t.Errorf("got the tokens %q, want one", secrets)
	}

	// Another session stands for another node: neither has the first answer.
	again := send(coordtest.NewBrowser(t, n).Login(coordtest.Alice))
	coordtest.CheckHas(t, again, "This form was sent before", "revoke that one")
	if shownSecret.MatchString(again) {
		t.Error("another session is shown a token, want none")
	}
	if got := strings.Count(b.Open(200, "/account"), "Revoke: laptop"); got != 1 {
		t.Errorf("got %d tokens, want 1", got)
	}

	b.Submit("/logout")
	coordtest.CheckHas(t, send(b), "Nothing was done, because you are not logged in")
}

func TestRefusedFormKeepsItsValues(t *testing.T) {
	b := coordtest.NewBrowser(t, coordtest.New(t)).Login(coordtest.Alice)
	a := b.SendFrom("/password", "alice", "/password", "old", "former secret", "password", "first secret", "again",
		"second secret", "tokens", "end")
	coordtest.CheckHas(t, a.Text(), `value="end" checked`, `id="refusal-again"`, "The two new passwords differ.",
		"Enter it again.")
	if a.Status != 400 || strings.Contains(a.Text(), " secret") {
		t.Errorf("got the status %d, want 400 and no password in:\n%s", a.Status, a.Text())
	}
}

func TestFormLeadsOnlyToOwnPages(t *testing.T) {
	b := coordtest.NewBrowser(t, coordtest.New(t)).Login(coordtest.Alice)
	for _, from := range []string{"//other.example/", "https://other.example/", "/jobs/live", "/nowhere"} {
		a := b.SendFrom(from, "alice", "/account/tokens", "days", "0")
		if a.Status != 400 || strings.Contains(a.Text(), "other.example") || !strings.Contains(a.Text(), "number of days") {
			t.Errorf("from %s: got the status %d, want 400 and the mistake in:\n%s", from, a.Status, a.Text())
		}
	}
}

// TestRefusalDoesNotHideOtherChanges has a stale list of roles in a form that is refused for another field.
func TestRefusalDoesNotHideOtherChanges(t *testing.T) {
	b := coordtest.NewBrowser(t, coordtest.New(t)).Login(coordtest.Operator)
	const path = "/admin/users/alice"
	b.Submit(path, "do", "save", "roles", "auditor", "was.roles", "", "full-name", "Theirs", "was.full-name", "")
	a := b.SendFrom(path, "", path, "do", "save", "roles", "author:probe", "was.roles", "", "full-name", "Mine",
		"was.full-name", "")
	coordtest.CheckHas(t, a.Text(), `name="was.roles" value=""`, `name="was.full-name" value="Theirs"`, `value="Mine"`)
}
