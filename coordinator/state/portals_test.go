package state

import (
	"testing"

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

	w.ok(&command.FeatureLevel{Level: command.LevelSweeps})
	for _, body := range []proto.Message{user, token, session, &command.RecordLogin{Method: LoginByPortal, Failed: true}} {
		w.expect(command.Result_REFUSED, body)
	}

	w.ok(&command.FeatureLevel{Level: command.LevelPortals})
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
