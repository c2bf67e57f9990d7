package state

import (
	"maps"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"consort/coordinator/command"
)

// portalsModel is the part of the model for applications, with their groups and users.
type portalsModel struct {
	groups map[string]modelGroup
	users  map[string]string // the application of each; "" for none
	tokens int
}

type modelGroup struct {
	application bool
	users       int32
}

func newPortalsModel() *portalsModel {
	return &portalsModel{groups: map[string]modelGroup{}, users: map[string]string{}}
}

func (m *portalsModel) draw(t *rapid.T, nowUs int64) proto.Message {
	name := rapid.SampledFrom([]string{"archive", "radio", "survey"}).Draw(t, "application")
	user := rapid.SampledFrom([]string{"ada@", "bob@"}).Draw(t, "user") + name
	m.tokens++
	token, session := addToken(m.tokens, ApplicationPrefix+name), startSession(m.tokens, "", nowUs+3600e6)
	token.Codes = []string{"probe"}
	session.User, session.Method, session.Origin, session.Codes = user, LoginByPortal, "https://a", token.Codes
	return rapid.SampledFrom([]proto.Message{
		token, session,
		&command.AddApplicationUser{User: user, Application: name},
		&command.SaveUser{Name: "bob@" + name, Create: true},
		&command.SaveGroup{Name: "radio", Create: true},
		&command.DeleteGroup{Name: name},
	}).Draw(t, "command")
}

func (m *portalsModel) apply(body proto.Message, level uint32) command.Result_Code {
	switch c := body.(type) {
	case *command.SaveUser:
		if _, exists := m.users[c.Name]; exists {
			return command.Result_EXISTS
		}
		m.users[c.Name] = ""
	case *command.SaveGroup:
		if _, exists := m.groups[c.Name]; exists {
			return command.Result_EXISTS
		}
		m.groups[c.Name] = modelGroup{}
	case *command.DeleteGroup:
		if g, exists := m.groups[c.Name]; !exists {
			return notFound
		} else if g.application { // no token of the model ends
			return command.Result_REFUSED
		}
		delete(m.groups, c.Name)
	default:
		if level < command.LevelSecondRelease {
			return command.Result_REFUSED
		}
		return m.applyOfPortals(body)
	}
	return ok
}

func (m *portalsModel) applyOfPortals(body proto.Message) command.Result_Code {
	switch c := body.(type) {
	case *command.AddToken:
		return m.addUsers(c.User[len(ApplicationPrefix):], 0)
	case *command.StartSession:
		if application, exists := m.users[c.User]; !exists {
			return notFound
		} else if application != "" {
			return command.Result_REFUSED
		}
	case *command.AddApplicationUser:
		application, exists := m.users[c.User]
		if exists && application == "" || !exists && m.addUsers(c.Application, 1) != ok {
			return command.Result_EXISTS
		}
		m.users[c.User] = c.Application
	}
	return ok
}

func (m *portalsModel) addUsers(application string, n int32) command.Result_Code {
	g, exists := m.groups[application]
	if exists && !g.application {
		return command.Result_EXISTS
	}
	m.groups[application] = modelGroup{true, g.users + n}
	return ok
}

// step applies a random command to the store and to the model, compares them, and returns its entry.
func (m *portalsModel) step(t *rapid.T, w *testStore) Entry {
	body := m.draw(t, w.time)
	e := w.entry(command.New("", body))
	results, err := w.s.ApplyBatch([]Entry{e})
	if err != nil {
		t.Fatal(err)
	}
	if got, want := results[0].(*command.Result), m.apply(body, w.s.Level()); got.Code != want {
		t.Fatalf("%T %v: got %v, want %v; %+v", body, body, got, want, m)
	}

	got := newPortalsModel()
	for _, g := range w.s.Accounts().Groups() {
		got.groups[g.Name] = modelGroup{g.Application, g.ApplicationUsers}
	}
	for _, u := range w.s.Accounts().Users() {
		got.users[u.Name] = u.Application
	}
	if !maps.Equal(got.groups, m.groups) || !maps.Equal(got.users, m.users) {
		t.Fatalf("after %T %v: got %+v, want %+v", body, body, got, m)
	}
	return e
}
