package importstest

import (
	"encoding/base64"
	"encoding/json"
	"net/http"
	"slices"
	"testing"

	"consort/coordinator/auth"
	"consort/coordinator/coordtest"
	"consort/shared/userapi"
)

func user(name, token string) userapi.ImportedUser {
	return userapi.ImportedUser{Name: name, Account: token, TokenSHA256: auth.HashToken(token)}
}

func (w *world) importUsers(want string, users ...userapi.ImportedUser) []userapi.ImportOutcome {
	w.T.Helper()
	outcomes, err := w.operator.ImportUsers(w.T.Context(), source, users)
	w.must(err)
	w.wantOutcomes(want, outcomes)
	return outcomes
}

// wantLogin checks whose job a name and a token create. An empty owner means that they are refused.
func (w *world) wantLogin(name, token, owner string) {
	w.T.Helper()
	r := coordtest.Form("/rest/trial")
	r.Header = http.Header{"Authorization": {"Basic " + base64.StdEncoding.EncodeToString([]byte(name+":"+token))}}
	if owner == "" {
		w.Want(http.StatusUnauthorized, w.Do(r))
	} else if got := w.View(w.Want(http.StatusSeeOther, w.Do(r)).Header.Get("Location")).Owner; got != owner {
		w.T.Errorf("%s with %s is %s, want %s", name, token, got, owner)
	}
}

func (w *world) revokeTokensOf(holder string) {
	w.T.Helper()
	list, err := w.operator.Tokens(w.T.Context(), holder)
	w.must(err)
	for _, token := range list.Tokens {
		w.must(w.operator.RevokeToken(w.T.Context(), token.ID))
	}
}

func TestImportNeverGivesAwayAnAccount(t *testing.T) {
	w := newWorld(t)
	users := []userapi.ImportedUser{
		user("ann", "t1"), user("ann", "t2"), user("ann-2", "t3"), user("operator", "t4"), user("a/b", "t5 é"),
		user("thief", coordtest.Bob), user("", "t6"), user("empty", ""),
	}
	outcomes := w.importUsers("added added added added added added refused refused", users...)
	w.wantNote(outcomes[3], "belongs to another account", "operator-2")
	w.wantNote(outcomes[4], "not valid")
	w.wantNote(outcomes[5], "bob has the same token")
	w.wantLogin("ann", "t1", "ann")
	w.wantLogin("ann", "t2", "ann-3")
	w.wantLogin("ann-3", "t2", "ann-3")
	w.wantLogin("ann-2", "t3", "ann-2")
	w.wantLogin("operator", "t4", "operator-2")
	w.wantLogin("a/b", "t5 é", "a.b")
	w.wantLogin("thief", coordtest.Bob, "")
	w.wantLogin("alice", "t1", "")

	if again := w.importUsers("kept kept", users[1], users[0]); again[0].ID != "ann-3" || again[1].ID != "ann" {
		t.Errorf("in another order, the accounts are %+v, want ann-3 and ann", again)
	}
}

func TestRepeatedImportOfUsers(t *testing.T) {
	w := newWorld(t)
	for _, name := range []string{"all", "radio"} {
		w.must(w.operator.AddGroup(t.Context(), userapi.SaveGroup{Name: name}))
	}
	ann, expired, disabled, lost := user("ann", "t1"), user("old", "t2"), user("off", "t3"), user("lost", "t4")
	ann.Groups, ann.Email, expired.Email = []string{"all"}, "ann@example.org", "Ann@example.org"
	expired.TokenExpires, disabled.Disabled, lost.Groups = created, true, []string{"missing"}
	w.wantNote(w.importUsers("added added added refused", ann, expired, disabled, lost)[1], "another user has it")
	w.wantLogin("old", "t2", "")
	w.wantLogin("off", "t3", "")

	// What an operator does here stays.
	var change userapi.SaveUser
	w.must(json.Unmarshal([]byte(`{"groups": [], "disabled": false}`), &change))
	w.must(w.operator.ChangeUser(t.Context(), "ann", change))
	w.must(w.operator.ChangeUser(t.Context(), "off", change))
	w.revokeTokensOf("ann")
	ann.Groups, expired.TokenExpires = []string{"all", "radio"}, created.AddDate(500, 0, 0)
	w.wantNote(w.importUsers("replaced kept kept", ann, expired, disabled)[0], "stays revoked")
	w.wantLogin("ann", "t1", "")
	w.wantLogin("old", "t2", "")
	w.wantLogin("off", "t3", "off")
	account, err := w.operator.Account(t.Context(), "ann")
	if w.must(err); !slices.Equal(account.Groups, []string{"radio"}) || account.Email != ann.Email {
		t.Errorf("ann is %+v, want her address, and only the group that is new in the other system", account)
	}

	disabled.TokenSHA256 = auth.HashToken("new")
	w.importUsers("replaced", disabled)
	w.wantLogin("off", "new", "off")
	w.wantLogin("off", "t3", "")
}

func TestImportOfApplications(t *testing.T) {
	w := newWorld(t)
	importApplication := func(want, name, token string, codes ...string) {
		t.Helper()
		outcome, err := w.operator.ImportApplication(t.Context(),
			userapi.ImportedApplication{Name: name, TokenSHA256: auth.HashToken(token), Codes: codes})
		w.must(err)
		w.wantOutcomes(want, []userapi.ImportOutcome{outcome})
	}
	importApplication("added", "portal", "p1", "strict")
	importApplication("kept", "portal", "p1", "strict")
	importApplication("replaced", "portal", "p1", "trial", "strict")
	importApplication("refused", "other", "p1", "trial")
	importApplication("refused", "Not valid", "p2", "trial")
	_, err := w.operator.AddToken(t.Context(), userapi.AddToken{Application: "own", Codes: []string{"trial"}})
	w.must(err)
	importApplication("refused", "own", "p3", "trial")

	w.must(w.operator.AddUser(t.Context(), userapi.SaveUser{Name: "eve@portal"}))
	users := []userapi.ImportedUser{
		{Name: "ann", Application: "portal"}, {Name: "eve", Application: "portal"}, {Name: "ann", Application: "own"},
	}
	outcomes := w.importUsers("added added added", users...)
	if outcomes[0].ID != "ann@portal" || outcomes[1].ID != "eve@portal-2" {
		t.Errorf("the users are %+v, want ann@portal and eve@portal-2", outcomes)
	}
	w.wantNote(outcomes[2], "cannot act for this user")
	w.importUsers("kept kept kept", users...)
	w.wantLogin("ann", "p1", "ann@portal")

	w.must(w.operator.AddGroup(t.Context(), userapi.SaveGroup{Name: "staff"}))
	importApplication("refused", "staff", "p4", "trial")
	w.wantNote(w.importUsers("added", userapi.ImportedUser{Name: "ann", Application: "staff"})[0], "cannot act")

	w.revokeTokensOf("application:portal")
	importApplication("kept", "portal", "p1", "trial")
	w.wantLogin("ann", "p1", "")
}
