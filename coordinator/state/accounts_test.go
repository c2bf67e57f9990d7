package state

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
)

func names(n ...string) *command.Names { return &command.Names{Names: n} }

func addToken(n int, user string) *command.AddToken {
	sum := sha256.Sum256(fmt.Append(nil, "token", n))
	return &command.AddToken{Id: fmt.Sprintf("token%05d", n), User: user, Sha256: sum[:], Scope: ScopeAll}
}

func TestUsersAndGroups(t *testing.T) {
	w := newTestStore(t).setUp()
	w.ok(&command.SaveGroup{Name: "radio", Create: true})
	w.ok(&command.SaveGroup{Name: GroupUsers}) // exists always
	w.ok(&command.SaveUser{Name: "ada", Create: true, Email: proto.String("a@x"), Groups: names("radio")})
	for _, c := range []struct {
		want command.Result_Code
		body proto.Message
	}{
		{command.Result_EXISTS, &command.SaveUser{Name: "ada", Create: true}},
		{command.Result_EXISTS, &command.SaveGroup{Name: "radio", Create: true}},
		{command.Result_NOT_FOUND, &command.SaveUser{Name: "bob"}},
		{command.Result_NOT_FOUND, &command.SaveGroup{Name: "solar"}},
		{command.Result_INVALID, &command.SaveGroup{Name: "No name", Create: true}},
		{command.Result_INVALID, &command.SaveUser{Name: "a:b", Create: true}},
		{command.Result_INVALID, &command.SaveUser{Name: "scheduler", Create: true}},
		{command.Result_INVALID, &command.SaveUser{Name: "ada", Roles: names("king")}},
		{command.Result_INVALID, &command.SaveUser{Name: "ada", MaxJobs: proto.Int64(-2)}},
		{command.Result_NOT_FOUND, &command.SaveUser{Name: "ada", Roles: names(RoleSiteAdmin + "nowhere")}},
		{command.Result_NOT_FOUND, &command.SaveUser{Name: "ada", Groups: names("solar")}},
		{command.Result_NOT_FOUND, &command.SaveUser{Name: "ada", Groups: names(GroupAnonymous)}},
		{command.Result_TOO_LARGE, &command.SaveUser{Name: "ada", Groups: names(make([]string, 501)...)}},
	} {
		w.expect(c.want, c.body)
	}

	w.expect(command.Result_NOT_FOUND, &command.SaveUser{Name: "ada", Roles: names(RoleAuthor + "nothing")})
	w.ok(&command.SaveUser{Name: "ada", Roles: names(RoleAuthor + "probe")})
	w.ok(&command.SaveUser{Name: "ada", Roles: names(RoleOperator, RoleSiteAdmin+"obs", RoleOperator)})
	w.expect(command.Result_REFUSED, &command.SaveUser{Name: "ada", Roles: names()}) // the only operator
	w.expect(command.Result_REFUSED, &command.SaveUser{Name: "ada", Disabled: proto.Bool(true)})
	w.ok(&command.SaveUser{Name: "root", Create: true, Roles: names(RoleOperator)})
	w.ok(&command.SaveUser{Name: "root", Roles: names()})
	w.reopen()
	want := &User{Name: "ada", Email: "a@x", Groups: []string{"radio"}, Roles: []string{RoleOperator, RoleSiteAdmin + "obs"}}
	got := proto.CloneOf(w.s.Accounts().User("ada"))
	got.CreatedUs = 0
	diff(t, want, got)
}

func TestTokens(t *testing.T) {
	w := newTestStore(t).setUp()
	w.expect(command.Result_NOT_FOUND, addToken(0, "ada"))
	first := addToken(0, "ada")
	first.Configured, first.Operator = true, true
	w.ok(first)
	if u := w.s.Accounts().User("ada"); u == nil || len(u.Roles) != 1 {
		t.Errorf("the user of a configured token: %v", u)
	}
	w.ok(&command.RevokeToken{User: "ada", Id: first.Id})
	w.ok(&command.RevokeToken{User: "ada", Id: first.Id})
	w.expect(command.Result_NOT_FOUND, &command.RevokeToken{User: "bob", Id: first.Id})
	again := proto.CloneOf(first)
	again.Id = "other00000"
	w.ok(again) // the next start
	if got := w.s.Accounts().TokenByHash([32]byte(first.Sha256)); got.Id != first.Id || got.RevokedUs == 0 {
		t.Errorf("a revoked token came back: %v", got)
	}

	for _, change := range []func(*command.AddToken){
		func(c *command.AddToken) { c.Id = "short" }, func(c *command.AddToken) { c.Scope = "some" },
		func(c *command.AddToken) { c.Sha256 = c.Sha256[1:] }, func(c *command.AddToken) { c.User = "" },
	} {
		bad := addToken(1, "ada")
		change(bad)
		w.expect(command.Result_INVALID, bad)
	}
}

// TestTokensOfAUserAreLimited: ended tokens make room for new ones, but not those of the configuration.
func TestTokensOfAUserAreLimited(t *testing.T) {
	w := newTestStore(t)
	w.ok(&command.SaveUser{Name: "ada", Create: true})
	for n := range maxTokens {
		c := addToken(n, "ada")
		c.Configured = n == 0
		w.ok(c)
	}
	w.expect(command.Result_TOO_LARGE, addToken(maxTokens, "ada"))
	w.ok(&command.RevokeToken{User: "ada", Id: addToken(0, "").Id})
	w.expect(command.Result_TOO_LARGE, addToken(maxTokens, "ada"))
	w.ok(&command.RevokeToken{User: "ada", Id: addToken(1, "").Id})
	w.ok(addToken(maxTokens, "ada"))
	for range 2 {
		if a := w.s.Accounts(); a.Token("token00001") != nil || a.Token("token00000") == nil || len(a.Tokens("ada")) != maxTokens {
			t.Errorf("%d tokens remain", len(a.Tokens("ada")))
		}
		w.reopen()
	}
}

func TestAccess(t *testing.T) {
	w := newTestStore(t).setUp()
	w.ok(&command.PublishDefinition{Name: "fold", Version: "1", Digest: "d", Aliases: []string{"f"}})
	w.ok(&command.SaveUser{Name: "ada", Create: true})
	w.ok(&command.SetAccess{Name: "f", Users: []string{"ada"}, Groups: []string{GroupAnonymous}})
	if rule := w.s.Accounts().Access(Restricted{command.SetAccess_DEFINITION, "fold"}); rule == nil || rule.Users[0] != "ada" {
		t.Errorf("rule by an alias: %v", rule)
	}
	w.ok(&command.SetAccess{Name: "fold"})
	if rules := w.s.Accounts().Rules(); len(rules) > 0 {
		t.Errorf("a rule without names: %v", rules)
	}
	w.ok(&command.SetAccess{Kind: command.SetAccess_SITE, Name: "obs", Users: []string{"ada"}})
	for _, c := range []*command.SetAccess{
		{Name: "nothing"}, {Name: "fold", Users: []string{"bob"}}, {Name: "fold", Groups: []string{"solar"}},
		{Kind: command.SetAccess_SITE, Name: "fold"}, {Kind: 7, Name: "fold"},
	} {
		w.expect(command.Result_NOT_FOUND, c)
	}
	w.expect(command.Result_TOO_LARGE, &command.SetAccess{Name: "fold", Users: make([]string, 501)})
}

func TestLimits(t *testing.T) {
	w := newTestStore(t).setUp()
	w.ok(&command.SaveUser{Name: "alice", Create: true})
	w.ok(&command.SaveGroup{Name: GroupUsers, MaxJobs: proto.Int64(1), MaxBytes: proto.Int64(20)})
	w.ok(createJob(1))
	w.expect(command.Result_OVER_LIMIT, createJob(2))
	draft := createJob(2)
	draft.Run = false
	w.ok(draft)
	w.expect(command.Result_OVER_LIMIT, &command.RunJob{Id: jobID(2)})

	w.ok(&command.AbortJob{Id: jobID(1)})
	w.ok(&command.RunJob{Id: jobID(2)})
	w.ok(&command.SaveUser{Name: "alice", MaxJobs: proto.Int64(2)}) // the size is still that of the group
	large := createJob(3)
	large.Inputs = []*command.Input{{Name: "in", Sha256: sha("in"), Size: 21}}
	w.expect(command.Result_OVER_LIMIT, large)
	large.Inputs[0].Size = 20
	w.ok(large)
	large = createJob(4)
	large.Run, large.Inputs = false, []*command.Input{{Name: "in", Sha256: sha("in"), Size: 1}}
	w.expect(command.Result_OVER_LIMIT, large)
	w.ok(&command.DeleteJobs{Ids: []string{jobID(3)}})
	w.ok(large)
	for _, c := range []struct {
		user, group, want int64
	}{{0, 0, 1}, {0, 3, 3}, {2, 3, 2}, {0, NoLimit, 0}, {2, NoLimit, 2}, {NoLimit, 3, 0}} {
		w.ok(&command.SaveGroup{Name: "radio", Create: c.group == 0, MaxJobs: proto.Int64(c.group)})
		w.ok(&command.SaveUser{Name: "alice", Groups: names("radio"), MaxJobs: proto.Int64(c.user)})
		if jobs, _ := w.s.Accounts().Limits("alice"); jobs != c.want {
			t.Errorf("%+v: the limit is %d", c, jobs)
		}
	}

	bob := createJob(5)
	bob.Owner = ""
	w.ok(bob) // anonymous callers have limits of their own
	w.view(func(v *View) error {
		u, err := v.Usage("alice")
		if err != nil || u.Jobs != 1 || u.Bytes != 1 {
			t.Errorf("usage: %v, %v", u, err)
		}
		return nil
	})
}

// TestDeleteGroup deletes a group with more members than one command can change.
func TestDeleteGroup(t *testing.T) {
	const members = 600
	w := newTestStore(t).setUp()
	w.ok(&command.SaveGroup{Name: "radio", Create: true})
	w.ok(&command.SaveGroup{Name: "solar", Create: true})
	for n := range members {
		w.ok(&command.SaveUser{Name: fmt.Sprint("user", n), Create: true, Groups: names("radio", "solar")})
	}
	w.ok(&command.SetAccess{Kind: command.SetAccess_SITE, Name: "obs", Groups: []string{"radio"}})
	w.expect(command.Result_REFUSED, &command.DeleteGroup{Name: "radio"})
	w.expect(command.Result_INVALID, &command.DeleteGroup{Name: GroupUsers})
	w.expect(command.Result_NOT_FOUND, &command.DeleteGroup{Name: "nothing"})

	w.ok(&command.SetAccess{Kind: command.SetAccess_SITE, Name: "obs"})
	steps := 1
	for !w.ok(&command.DeleteGroup{Name: "radio"}).Done {
		steps++
	}
	w.expect(command.Result_NOT_FOUND, &command.DeleteGroup{Name: "radio"})
	if groups := w.s.Accounts().Groups(); steps < 2 || len(groups) != 1 {
		t.Errorf("after %d steps: %v", steps, groups)
	}
	w.reopen()
	for _, u := range w.s.Accounts().Users() {
		if len(u.Groups) != 1 {
			t.Fatalf("%s is in %v", u.Name, u.Groups)
		}
	}
}
