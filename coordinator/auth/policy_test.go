package auth_test

import (
	"encoding/hex"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
)

// callers are the principals of TestPolicy, in the order of its columns.
var callers = []auth.Principal{
	{Name: "alice"}, {Name: "bob"}, {Name: "admin"}, {Name: "auditor"}, {Name: "root"}, {Name: "gone"}, {Anonymous: true},
	{Anonymous: true, Unrestricted: true}, {Name: "author"},
	{Anonymous: true, Link: hex.EncodeToString([]byte("valid"))},
}

// TestPolicy is the table of all rights. In each row, "+" allows, "." is ErrForbidden, "?" is ErrUnauthenticated. The
// callers are: alice, a user; bob, in the group radio; admin, administrator of paris; an auditor; root, an operator; a
// disabled user; anonymous; the anonymous user of consort dev; the author of the definition secret; and an anonymous user
// who has opened a link.
func TestPolicy(t *testing.T) {
	accounts := state.NewAccounts(
		&state.User{Name: "alice"}, &state.User{Name: "bob", Groups: []string{"radio"}},
		&state.User{Name: "admin", Roles: []string{state.RoleSiteAdmin + "paris"}},
		&state.User{Name: "auditor", Roles: []string{state.RoleAuditor}},
		&state.User{Name: "root", Roles: []string{state.RoleOperator}},
		&state.User{Name: "author", Roles: []string{state.RoleAuthor + "secret"}},
		&state.User{Name: "gone", Roles: []string{state.RoleOperator}, Disabled: true},
		&state.Access{Kind: command.SetAccess_DEFINITION, Name: "secret", Groups: []string{"radio"}},
		&state.Access{Kind: command.SetAccess_DEFINITION, Name: "members", Groups: []string{state.GroupUsers}},
		&state.Access{Kind: command.SetAccess_SITE, Name: "lyon", Users: []string{"alice"}},
		&state.Access{Kind: command.SetAccess_SITE, Name: "open", Groups: []string{state.GroupAnonymous}},
	)
	of := func(owner string) auth.Object { return auth.Job(&state.Job{Owner: owner}) }
	deleted := auth.Job(&state.Job{Deleted: true})
	shared := func(s *state.Sharing) auth.Object { return auth.Job(&state.Job{Owner: "alice", Sharing: s}) }
	link := func(secret string, expires, revoked int64) auth.Object {
		return shared(&state.Sharing{Links: []*state.Link{{Sha256: []byte(secret), ExpiresUs: expires, RevokedUs: revoked}}})
	}
	links := []*state.Link{{Sha256: []byte("valid"), ExpiresUs: math.MaxInt64}}
	ofGone := func(s *state.Sharing) auth.Object { return auth.Job(&state.Job{Owner: "gone", Sharing: s}) }
	withBob := shared(&state.Sharing{Users: []string{"bob", "gone"}})
	for _, c := range []struct {
		name        string
		action      auth.Action
		object      auth.Object
		want        string // anonymous use is on
		whenItIsOff string // only for anonymous; default: the same
	}{
		{"create any job", auth.CreateJob, auth.Cluster, "+++.+.++++", "?"},
		{"create an open job", auth.CreateJob, auth.Definition("fold"), "+++.+.++++", "?"},
		{"create a secret job", auth.CreateJob, auth.Definition("secret"), ".+..+.?++?", "?"},
		{"create a members' job", auth.CreateJob, auth.Definition("members"), "+++.+.?++?", "?"},
		{"read alice's job", auth.ReadJob, of("alice"), "+..++.?+.?", "?"},
		{"change alice's job", auth.ChangeJob, of("alice"), "+...+.?+.?", "?"},
		{"read the auditor's job", auth.ReadJob, of("auditor"), "...++.?+.?", "?"},
		{"change the auditor's job", auth.ChangeJob, of("auditor"), "....+.?+.?", "?"},
		{"read an anonymous job", auth.ReadJob, of(""), "...++.++.+", "?"},
		{"change an anonymous job", auth.ChangeJob, of(""), "....+.++.+", "?"},
		{"find an anonymous job", auth.FindJob, of(""), "...++.?+.?", "?"},
		{"find alice's job", auth.FindJob, of("alice"), "+..++.?+.?", "?"},
		{"find the own jobs", auth.FindOwn, auth.Cluster, "+++++.?++?", "?"},
		{"read a deleted job", auth.ReadJob, deleted, "...++.?+.?", "?"},
		{"change a deleted job", auth.ChangeJob, deleted, "....+.?+.?", "?"},
		{"share alice's job", auth.ShareJob, of("alice"), "+...+.?+.?", "?"},
		{"share the auditor's job", auth.ShareJob, of("auditor"), "....+.?+.?", "?"},
		{"share an anonymous job", auth.ShareJob, of(""), "....+.?+.?", "?"},
		{"read a job shared with bob", auth.ReadJob, withBob, "++.++.?+.?", "?"},
		{"change a job shared with bob", auth.ChangeJob, withBob, "+...+.?+.?", "?"},
		{"share a job shared with bob", auth.ShareJob, withBob, "+...+.?+.?", "?"},
		{"read the sources of a job shared with bob", auth.ReadSources, withBob, "+..++.?+.?", "?"},
		{"see the place of a job shared with bob", auth.ReadPlace, withBob, "+..++.?+.?", "?"},
		{"read a job shared with radio", auth.ReadJob, shared(&state.Sharing{Groups: []string{"radio"}}), "++.++.?+.?", "?"},
		{"read a job shared with all users", auth.ReadJob, shared(&state.Sharing{Groups: []string{state.GroupUsers}}),
			"+++++.?++?", "?"},
		{"read a job shared by link", auth.ReadJob, link("valid", math.MaxInt64, 0), "+..++.?+.+", "?"},
		{"change a job shared by link", auth.ChangeJob, link("valid", math.MaxInt64, 0), "+...+.?+.?", "?"},
		{"read a job shared by another link", auth.ReadJob, link("other", math.MaxInt64, 0), "+..++.?+.?", "?"},
		{"read a job whose link has ended", auth.ReadJob, link("valid", 1, 0), "+..++.?+.?", "?"},
		{"read a job whose link was revoked", auth.ReadJob, link("valid", math.MaxInt64, 1), "+..++.?+.?", "?"},
		{"read a disabled user's job shared by link", auth.ReadJob, ofGone(&state.Sharing{Links: links}), "...++.?+.?", "?"},
		{"read a disabled user's job shared with radio", auth.ReadJob, ofGone(&state.Sharing{Groups: []string{"radio"}}),
			".+.++.?+.?", "?"},
		{"list own jobs", auth.ListJobs, auth.Cluster, "+++++.++++", "?"},
		{"list all jobs", auth.ListAllJobs, auth.Cluster, "...++.?+.?", "?"},
		{"retract any file", auth.RetractAny, auth.Cluster, "....+.?+.?", "?"},
		{"see an open definition", auth.ReadDefinition, auth.Definition("fold"), "++++++++++", "+"},
		{"see a secret definition", auth.ReadDefinition, auth.Definition("secret"), ".+.++.?++?", "?"},
		{"see what all jobs of secret used", auth.ReadUse, auth.Definition("secret"), "...++.?++?", "?"},
		{"see what all jobs of fold used", auth.ReadUse, auth.Definition("fold"), "...++.?+.?", "?"},
		{"choose who may use secret", auth.ManageDefinition, auth.Definition("secret"), "....+.?++?", "?"},
		{"choose who may use fold", auth.ManageDefinition, auth.Definition("fold"), "....+.?+.?", "?"},
		{"list sites", auth.ReadSites, auth.Cluster, "+++++.++++", "?"},
		{"manage paris", auth.ManageSite, auth.Site("paris"), "..+.+.?+.?", "?"},
		{"manage lyon", auth.ManageSite, auth.Site("lyon"), "....+.?+.?", "?"},
		{"see the use at paris", auth.ReadUsage, auth.Site("paris"), "..+++.?+.?", "?"},
		{"see the use of all", auth.ReadUsage, auth.Cluster, "...++.?+.?", "?"},
		{"see what needs attention at paris", auth.ReadAttention, auth.Site("paris"), "..+++.?+.?", "?"},
		{"see what needs attention at lyon", auth.ReadAttention, auth.Site("lyon"), "...++.?+.?", "?"},
		{"see what needs attention anywhere", auth.ReadAttention, auth.Cluster, "..+++.?+.?", "?"},
		{"run at paris", auth.UseSite, auth.Site("paris"), "+++++.++++", "+"},
		{"run at lyon", auth.UseSite, auth.Site("lyon"), "+...+.?+.?", "?"},
		{"run at the site for anonymous", auth.UseSite, auth.Site("open"), "....+.++.+", "+"},
		{"list accounts", auth.ReadAccounts, auth.Cluster, "...++.?+.?", "?"},
		{"change accounts", auth.ManageAccounts, auth.Cluster, "....+.?+.?", "?"},
		{"read the audit log", auth.ReadAudit, auth.Cluster, "...++.?+.?", "?"},
		{"alice's logins", auth.ReadAudit, auth.User("alice"), "+..++.?+.?", "?"},
		{"alice's tokens", auth.ManageTokens, auth.User("alice"), "+...+.?+.?", "?"},
		{"the auditor's tokens", auth.ManageTokens, auth.User("auditor"), "...++.?+.?", "?"},
		{"alice's webhook", auth.SetWebhook, auth.User("alice"), "+...+.?+.?", "?"},
		{"put a job first", auth.PutJobFirst, auth.Cluster, "....+.?+.?", "?"},
		{"nobody's tokens", auth.ManageTokens, auth.User(""), "....+.?+.?", "?"},
	} {
		on, off := auth.New(auth.Config{Anonymous: true}, accounts), auth.New(auth.Config{}, accounts)
		var got strings.Builder
		for _, p := range callers {
			got.WriteString(decision(on.Allow(p, c.action, c.object)))
		}
		if got.String() != c.want {
			t.Errorf("%s: %s, want %s", c.name, got.String(), c.want)
		}
		if got := decision(off.Allow(auth.Principal{Anonymous: true}, c.action, c.object)); got != c.whenItIsOff {
			t.Errorf("%s, anonymous use is off: %s, want %s", c.name, got, c.whenItIsOff)
		}
	}
}

func decision(err error) string {
	switch {
	case err == nil:
		return "+"
	case errors.Is(err, auth.ErrUnauthenticated):
		return "?"
	}
	return "."
}

// TestScopes checks what an operator can do with a token of each scope, and after it was revoked.
func TestScopes(t *testing.T) {
	reading := []auth.Action{auth.ReadJob, auth.ReadSources, auth.ReadPlace, auth.ReadUse, auth.ReadDrafts,
		auth.ListJobs, auth.ListAllJobs, auth.ReadDefinition, auth.ReadSites, auth.ReadAccounts, auth.ReadAudit,
		auth.ReadOwnAccount, auth.ReadUsage}
	jobs := append(slices.Clone(reading), auth.CreateJob, auth.ChangeJob, auth.ShareJob, auth.RetractAny)
	for scope, allowed := range map[string][]auth.Action{
		state.ScopeRead: reading, state.ScopeJobs: jobs,
		state.ScopeAll: append(slices.Clone(jobs), auth.ManageSite, auth.UseSite, auth.ManageDefinition, auth.ManageAccounts,
			auth.ManageTokens, auth.SetWebhook, auth.PutJobFirst, auth.UploadDefinition, auth.AddDefinition,
			auth.StopDefinition),
	} {
		accounts := state.NewAccounts(&state.User{Name: "root", Roles: []string{state.RoleOperator}},
			token("root", "secret", func(t *state.Token) { t.Scope = scope }))
		g := auth.New(auth.Config{}, accounts)
		p, err := g.Authenticate(t.Context(), "Bearer secret", "", now)
		if err != nil {
			t.Fatal(err)
		}
		for a := auth.CreateJob; a <= auth.PutJobFirst; a++ {
			if got := g.Allow(p, a, auth.Cluster) == nil; got != slices.Contains(allowed, a) {
				t.Errorf("scope %s, action %d: %t", scope, a, got)
			}
		}
		accounts.Add(token("root", "secret", revoked))
		if g.Allow(p, auth.ReadJob, auth.Cluster) == nil {
			t.Errorf("scope %s: a request that has begun can use a revoked token", scope)
		}
	}
}

// TestLinkWithoutAnonymousUse: a link works also if callers without an account can do nothing else.
func TestLinkWithoutAnonymousUse(t *testing.T) {
	job := auth.Job(&state.Job{Owner: "alice", Sharing: &state.Sharing{
		Links: []*state.Link{{Sha256: []byte("valid"), ExpiresUs: math.MaxInt64}},
	}})
	g, visitor := auth.New(auth.Config{}, state.NewAccounts()), auth.Principal{Anonymous: true, Link: hex.EncodeToString([]byte("valid"))}
	if err := g.Allow(visitor, auth.ReadJob, job); err != nil {
		t.Errorf("read the job of the link: %v", err)
	}
	if g.Allow(visitor, auth.ListJobs, auth.Cluster) == nil || g.Allow(visitor, auth.CreateJob, auth.Cluster) == nil {
		t.Error("the link gives other rights")
	}
}
