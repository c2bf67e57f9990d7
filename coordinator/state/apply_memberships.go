package state

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/shared/ids"
)

// Actions in the audit log for the groups of a login provider.
const (
	auditJoin  = "join"
	auditLeave = "leave"
	auditLapse = "lapse"
)

// setProviderGroups replaces what a provider has granted to a user.
func (t *tx) setProviderGroups(c *command.SetProviderGroups) *command.Result {
	switch {
	case len(c.Mappings) > maxNames:
		return refuse(command.Result_TOO_LARGE, "a login provider can put a user into at most %d groups", maxNames)
	case len(c.Mappings) > 0 && (c.ValidUs <= 0 || c.ValidUs > maxTimeUs):
		return refuse(command.Result_INVALID, "the time for which the memberships are valid is malformed")
	}
	u := new(User)
	if !ValidUser(c.User) || !t.get(keyUser(c.User), u) || !slices.Contains(u.OpenIDSubjects(), c.Subject) {
		return refuse(command.Result_NOT_FOUND, "there is no user %.150q with this account at the login provider", c.User)
	}
	if u.RemovedUs > 0 {
		return refuseRemoved("user", u.Name)
	}

	grant := &ProviderGrant{Issuer: IssuerOf(c.Subject), LoginUs: t.now, ExpiresUs: min(t.now+c.ValidUs, maxTimeUs)}
	for _, m := range c.Mappings {
		if ids.ValidName(m.Group) && t.groupOrNil(m.Group).TakesMembers() {
			grant.Mappings = append(grant.Mappings, m)
		}
	}
	u.dropGrant(grant.Issuer)
	if len(grant.Mappings) > 0 {
		u.ProviderGrants = append(u.ProviderGrants, grant)
		slices.SortFunc(u.ProviderGrants, func(a, b *ProviderGrant) int { return strings.Compare(a.Issuer, b.Issuer) })
	}
	return t.saveAccount(keyUser(u.Name), u)
}

// limitProviderGroups takes mappings or time away from a grant, and lets it lapse if that is due.
func (t *tx) limitProviderGroups(c *command.LimitProviderGroups) *command.Result {
	u := new(User)
	if !ValidUser(c.User) || !t.get(keyUser(c.User), u) {
		return refuse(command.Result_NOT_FOUND, "there is no user %.150q", c.User)
	}
	grant := u.GrantOf(c.Issuer)
	if grant == nil || grant.LoginUs != c.LoginUs { // a later login has decided
		return new(command.Result)
	}

	if c.ExpiresUs > 0 {
		grant.ExpiresUs = min(grant.ExpiresUs, c.ExpiresUs)
	}
	grant.Lapsed = grant.Lapsed || grant.IsDue(t.now)
	u.dropMappings(func(g *ProviderGrant, m *command.GroupMapping) bool {
		return g == grant && slices.Contains(c.EndedValues, m.Value)
	})
	return t.saveAccount(keyUser(u.Name), u)
}

func (u *User) dropGrant(issuer string) {
	u.dropMappings(func(g *ProviderGrant, _ *command.GroupMapping) bool { return g.Issuer == issuer })
}

// dropMappings removes mappings from the grants of a user, and then the grants that are empty.
func (u *User) dropMappings(isEnded func(*ProviderGrant, *command.GroupMapping) bool) {
	for _, grant := range u.ProviderGrants {
		grant.Mappings = slices.DeleteFunc(grant.Mappings, func(m *command.GroupMapping) bool { return isEnded(grant, m) })
	}
	u.ProviderGrants = slices.DeleteFunc(u.ProviderGrants, func(g *ProviderGrant) bool { return len(g.Mappings) == 0 })
}

// leaveGroup ends the memberships of a user in a group, whoever has granted them. It reports whether there were any.
func (u *User) leaveGroup(group string) bool {
	isGranted := func(g *ProviderGrant) bool { return slices.Contains(g.Groups(), group) }
	if !slices.Contains(u.Groups, group) && !slices.ContainsFunc(u.ProviderGrants, isGranted) {
		return false
	}
	u.Groups = namesWithout(u.Groups, []string{group})
	u.dropMappings(func(_ *ProviderGrant, m *command.GroupMapping) bool { return m.Group == group })
	return true
}

// changeGroups adds and removes single groups of those that operators have granted.
func (t *tx) changeGroups(u *User, add, remove []string) *command.Result {
	if len(add)+len(remove) == 0 {
		return nil
	}
	if refusal := t.checkUser(&command.SaveUser{Groups: &command.Names{Names: slices.Concat(add, remove)}}); refusal != nil {
		return refusal
	}
	for _, group := range add {
		if slices.Contains(remove, group) {
			return refuse(command.Result_INVALID, "the group %s cannot be both added and removed", group)
		}
	}
	u.Groups = uniqueNames(append(namesWithout(u.Groups, remove), add...))
	if len(u.Groups) > maxNames {
		return refuse(command.Result_TOO_LARGE, "a user can have at most %d roles and groups", maxNames)
	}
	return nil
}

// auditGrants records how the groups of providers differ between two records of a user. A renewal in time has no entry.
func (t *tx) auditGrants(before, after *User) {
	var issuers []string
	for _, grant := range slices.Concat(before.ProviderGrants, after.ProviderGrants) {
		issuers = append(issuers, grant.Issuer)
	}
	for _, issuer := range uniqueNames(issuers) {
		record := func(action string, groups []string) {
			if len(groups) > 0 {
				details := "groups from " + issuer + ": " + strings.Join(groups, ", ")
				t.audit(&AuditEntry{Action: action, Kind: "user", Name: after.Name, User: after.Name, Details: details})
			}
		}
		was, is := before.GrantOf(issuer), after.GrantOf(issuer)
		record(auditLeave, namesWithout(was.Groups(), is.Groups()))
		switch {
		case is.GetLapsed() && !was.GetLapsed():
			record(auditLapse, is.Groups())
		case was.GetLapsed() && !is.GetLapsed():
			record(auditJoin, is.Groups())
		default:
			record(auditJoin, namesWithout(is.Groups(), was.Groups()))
		}
	}
}

// noteChangedRights tells those who wait that a record, which will be stored at k, changes who may use or read what.
func (t *tx) noteChangedRights(k key, record proto.Message) {
	isChanged := false
	switch r := record.(type) {
	case *Access:
		isChanged = true
	case *User:
		before := new(User)
		isChanged = t.get(k, before) &&
			!(slices.Equal(before.Memberships(), r.Memberships()) && slices.Equal(before.Roles, r.Roles))
	}
	if isChanged {
		t.events = append(t.events, Event{Kind: AccountEvent, Recalls: true})
	}
}
