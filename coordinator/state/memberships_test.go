package state

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"consort/coordinator/command"
)

// newMemberStore has the user ada with identities at the providers iam and orcid, and the groups cta and hess.
func newMemberStore(t *testing.T) *testStore {
	w := newTestStore(t)
	w.ok(&command.FeatureLevel{Level: command.LevelNextRelease})
	w.ok(&command.ConnectOpenID{User: "ada", Subject: "iam 1", Create: true})
	w.ok(&command.ConnectOpenID{User: "ada", Subject: "orcid 1", Add: true})
	w.ok(&command.SaveGroup{Name: "cta", Create: true})
	w.ok(&command.SaveGroup{Name: "hess", Create: true, MaxJobs: proto.Int64(7), Share: proto.Int32(5)})
	return w
}

func loginWith(issuer string, groups ...string) *command.SetProviderGroups {
	c := &command.SetProviderGroups{User: "ada", Subject: issuer + " 1", ValidUs: dayUs}
	for _, group := range groups {
		c.Mappings = append(c.Mappings, &command.GroupMapping{Value: "/" + group, Group: group})
	}
	return c
}

// lapseOf returns the command that lets the present grant of a provider lapse at once.
func (w *testStore) lapseOf(issuer string) *command.LimitProviderGroups {
	loginUs := w.s.Accounts().User("ada").GrantOf(issuer).GetLoginUs()
	return &command.LimitProviderGroups{User: "ada", Issuer: issuer, LoginUs: loginUs, ExpiresUs: 1}
}

func TestProviderGroups(t *testing.T) {
	w := newMemberStore(t)
	want := func(when, groups string, maxJobs int64, fair string) {
		t.Helper()
		a := w.s.Accounts()
		jobs, _ := a.Limits("ada")
		name, _ := a.FairGroup("ada")
		if got := strings.Join(a.User("ada").AllGroups(), " "); got != groups || jobs != maxJobs || name != fair {
			t.Errorf("%s: groups %q, limit %d, share of %s; want %q, %d, %s", when, got, jobs, name, groups, maxJobs, fair)
		}
	}
	w.ok(&command.SaveGroup{Name: GroupAnonymous})
	w.ok(&command.AddApplicationUser{User: "x@portal", Application: "portal"})
	before := len(w.audit(AuditQuery{User: "ada", Limit: 100}))

	w.by("ada", loginWith("iam", "hess", "missing", "portal", GroupAnonymous))
	want("after a login", "users hess", 7, "hess")
	late := w.lapseOf("iam")
	w.by("ada", loginWith("iam", "hess"))
	w.by("leader", late)
	early := w.lapseOf("iam")
	early.ExpiresUs = 0
	w.by("leader", early)
	want("after a renewal", "users hess", 7, "hess")

	w.by("leader", w.lapseOf("iam"))
	w.by("leader", w.lapseOf("iam"))
	w.reopen()
	want("after the lapse", "users", 0, "users")
	w.by("ada", loginWith("iam", "hess"))
	w.by("ada", loginWith("iam", "cta"))
	w.by("root", &command.ConnectOpenID{User: "ada", OnlyIssuer: "iam"})
	want("without the identity", "users", 0, "users")

	entries := w.audit(AuditQuery{User: "ada", Limit: 100})
	slices.Reverse(entries)
	entries = slices.DeleteFunc(entries[before:], func(e string) bool { return strings.Contains(e, "subject") })
	diff(t, []string{
		"ada: join user ada (ada) groups from iam: hess",
		"leader: lapse user ada (ada) groups from iam: hess",
		"ada: join user ada (ada) groups from iam: hess",
		"ada: join user ada (ada) groups from iam: cta",
		"ada: leave user ada (ada) groups from iam: hess",
		"root: leave user ada (ada) groups from iam: cta",
	}, entries)

	w.expect(command.Result_NOT_FOUND, loginWith("iam", "hess"))
	w.expect(command.Result_NOT_FOUND, &command.SaveUser{Name: "ada", RemoveGroups: []string{"hes"}})
	w.expect(command.Result_NOT_FOUND, &command.SaveUser{Name: "ada", AddGroups: []string{GroupUsers}})
	w.expect(command.Result_INVALID, &command.SaveUser{Name: "ada", AddGroups: []string{"cta"}, RemoveGroups: []string{"cta"}})
	w.ok(loginWith("orcid", "hess"))
	w.ok(&command.Remove{Kind: command.Remove_USER, Name: "ada"})
	w.expect(command.Result_REFUSED, loginWith("orcid", "hess"))
	want("after the removal", "users", 0, "users")
}

// TestMembershipsModel checks that each source changes only what it has granted itself.
func TestMembershipsModel(t *testing.T) {
	w := newMemberStore(t)
	granted := map[string][]string{} // by issuer; "": by operators
	rapid.Check(t, func(rt *rapid.T) {
		issuer := rapid.SampledFrom([]string{"iam", "orcid"}).Draw(rt, "issuer")
		group := rapid.SampledFrom([]string{"cta", "hess"}).Draw(rt, "group")
		some := rapid.SampledFrom([][]string{nil, {"cta"}, {"hess"}, {"cta", "hess"}}).Draw(rt, "groups")
		one := []string{group}
		switch rapid.IntRange(0, 8).Draw(rt, "action") {
		case 0, 1:
			w.ok(loginWith(issuer, some...))
			granted[issuer] = some
		case 2:
			w.ok(w.lapseOf(issuer))
			granted[issuer] = nil
		case 3:
			unmap := w.lapseOf(issuer)
			unmap.ExpiresUs, unmap.EndedValues = 0, []string{"/" + group}
			w.ok(unmap)
			granted[issuer] = namesWithout(granted[issuer], one)
		case 4:
			w.ok(&command.SaveUser{Name: "ada", Groups: &command.Names{Names: some}})
			granted[""] = some
		case 5:
			w.ok(&command.SaveUser{Name: "ada", AddGroups: one})
			granted[""] = slices.Concat(granted[""], one)
		case 6:
			w.ok(&command.SaveUser{Name: "ada", RemoveGroups: one})
			granted[""] = namesWithout(granted[""], one)
		case 7:
			w.ok(&command.ConnectOpenID{User: "ada", OnlyIssuer: issuer})
			w.ok(&command.ConnectOpenID{User: "ada", Subject: issuer + " 1", Add: true})
			granted[issuer] = nil
		case 8:
			w.ok(&command.DeleteGroup{Name: group})
			w.ok(&command.SaveGroup{Name: group, Create: true})
			for source, groups := range granted {
				granted[source] = namesWithout(groups, one)
			}
		}
		want := uniqueNames(slices.Concat(slices.Collect(maps.Values(granted))...))
		if got := w.s.Accounts().User("ada").Memberships(); !slices.Equal(got, want) {
			rt.Fatalf("ada is in %v, want %v by the grants %v", got, want, granted)
		}
	})
}
