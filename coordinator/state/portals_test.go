package state

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/dgraph-io/badger/v4"
	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
)

func TestCommandsOfPortals(t *testing.T) {
	w := newTestStore(t)
	user := &command.AddApplicationUser{User: "ada@archive", Application: "archive"}
	token := addToken(0, ApplicationPrefix+"archive")
	token.Codes = []string{"lacking"}
	session := startSession(1, "", w.time+3600e6)
	session.User, session.Method, session.Origin, session.Codes = user.User, LoginByPortal, "https://a", token.Codes

	w.ok(&command.FeatureLevel{Level: command.LevelFirstRelease})
	for _, body := range []proto.Message{user, token, session, &command.RecordLogin{Method: LoginByPortal, Failed: true}} {
		w.expect(command.Result_REFUSED, body)
	}

	w.ok(&command.FeatureLevel{Level: command.LevelSecondRelease})
	w.expect(command.Result_NOT_FOUND, token)
	token.Codes = nil
	w.expect(command.Result_INVALID, token)
	if groups := w.s.Accounts().Groups(); len(groups) > 0 {
		t.Errorf("refused tokens have made the groups %v, want none", groups)
	}

	w.ok(user)
	w.ok(user)
	w.expect(command.Result_REFUSED, session)
	w.ok(&command.SaveUser{Name: "bob@archive", Create: true})
	w.expect(command.Result_EXISTS, &command.AddApplicationUser{User: "bob@archive", Application: "archive"})
	w.expect(command.Result_INVALID, &command.AddApplicationUser{User: "carol", Application: "archive"})
}

// withApplication returns a store with the application archive, its token 0 and its user ada@archive.
func withApplication(t *testing.T) *testStore {
	w := newTestStore(t).setUp()
	w.ok(&command.FeatureLevel{Level: command.LevelSecondRelease})
	w.ok(applicationToken(0, "archive"))
	w.ok(&command.AddApplicationUser{User: "ada@archive", Application: "archive"})
	return w
}

func applicationToken(n int, application string) *command.AddToken {
	token := addToken(n, ApplicationPrefix+application)
	token.Codes = []string{"probe"}
	return token
}

func TestApplicationTakesNoOtherGroup(t *testing.T) {
	w := withApplication(t)
	w.ok(applicationToken(1, "archive"))
	w.ok(&command.SaveGroup{Name: "radio", Create: true})
	w.expect(command.Result_EXISTS, applicationToken(2, "radio"))
	w.expect(command.Result_EXISTS, &command.AddApplicationUser{User: "ada@radio", Application: "radio"})

	// Only the group of an application that has ended without users can be deleted.
	w.ok(applicationToken(3, "unused"))
	w.expect(command.Result_REFUSED, &command.DeleteGroup{Name: "unused"})
	for n, name := range map[int]string{0: "archive", 1: "archive", 3: "unused"} {
		token := applicationToken(n, name)
		w.ok(&command.RevokeToken{User: token.User, Id: token.Id})
	}
	w.ok(&command.DeleteGroup{Name: "unused"})
	w.expect(command.Result_REFUSED, &command.DeleteGroup{Name: "archive"})
}

func TestLimitsOfApplicationUsers(t *testing.T) {
	w := withApplication(t)
	w.ok(&command.SaveGroup{Name: GroupUsers, MaxJobs: proto.Int64(100), MaxBytes: proto.Int64(5000)})
	w.ok(&command.SaveGroup{Name: "archive", MaxJobs: proto.Int64(10)})
	if jobs, size := w.s.Accounts().Limits("ada@archive"); jobs != 10 || size != 5000 {
		t.Errorf("got %d jobs and %d bytes, want 10 from the application's group and 5000 from users", jobs, size)
	}
}

func TestMaxApplicationUsers(t *testing.T) {
	w := withApplication(t)
	almostFull := &Group{Name: "archive", Application: true, ApplicationUsers: MaxApplicationUsers - 1}
	store := func(txn *badger.Txn) error { return txn.Set(keyGroup("archive"), encodeRecord(almostFull)) }
	if err := w.s.current.Update(store); err != nil {
		t.Fatal(err)
	}
	w.reopen()
	w.ok(&command.AddApplicationUser{User: "last@archive", Application: "archive"})
	w.ok(&command.AddApplicationUser{User: "ada@archive", Application: "archive"})
	r := w.expect(command.Result_REFUSED, &command.AddApplicationUser{User: "more@archive", Application: "archive"})
	if !strings.Contains(r.Message, "100000 users") {
		t.Errorf("got %q, want the maximum in the refusal", r.Message)
	}
}

// A backup has the state as a snapshot, too.
func TestSnapshotKeepsPortals(t *testing.T) {
	w := withApplication(t)
	w.ok(&command.SaveUser{Name: "ada", Create: true})
	session := startSession(1, "", w.time+3600e6)
	session.Method, session.Origin, session.Codes = LoginByPortal, "https://a", []string{"probe"}
	w.ok(session)

	restored := newTestStore(t)
	if err := restored.s.Restore(bytes.NewReader(snapshotBytes(t, w.s))); err != nil {
		t.Fatal(err)
	}
	a := restored.s.Accounts()
	diff(t, []string{"probe"}, a.Token(session.Id).GetCodes())
	diff(t, []string{"probe"}, a.Token(applicationToken(0, "archive").Id).GetCodes())
	diff(t, "archive", a.User("ada@archive").GetApplication())
	restored.index, restored.time = w.index, w.time
	restored.ok(applicationToken(1, "archive")) // the group is still the application's
}

func TestUserKeepsGroupOfApplication(t *testing.T) {
	u := &User{Application: "archive", Groups: []string{"staff"}}
	if got, want := u.AllGroups(), []string{"archive", "staff"}; !slices.Equal(got, want) {
		t.Errorf("the groups are %v, want %v", got, want)
	}
}
