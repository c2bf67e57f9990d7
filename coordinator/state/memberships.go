package state

import (
	"slices"

	"google.golang.org/protobuf/proto"
)

// A user is in a group because an operator has said so (User.Groups), or because a login provider has (ProviderGrant).
// The two never change each other. Whoever asks for a user's groups calls AllGroups or Memberships.
//
// A grant lapses by a command, which the leader proposes when it is due. So the methods of User need no clock, and all
// that follows the accounts sees a lapse as it sees any other change. For the moment between the date and the command,
// auth.Guard also asks the clock; see User.At.

// Memberships returns the groups to which a user was added, and that are in effect, by name. The result must not be
// changed.
func (u *User) Memberships() []string {
	names := u.GetGroups()
	for _, grant := range u.GetProviderGrants() {
		if !grant.Lapsed {
			names = uniqueNames(slices.Concat(names, grant.Groups()))
		}
	}
	return names
}

// Groups returns the names of the granted groups, sorted.
func (g *ProviderGrant) Groups() []string {
	var names []string
	for _, m := range g.GetMappings() {
		names = append(names, m.Group)
	}
	return uniqueNames(names)
}

// IsDue reports whether a grant has reached its end at a time, and is not marked as lapsed yet.
func (g *ProviderGrant) IsDue(us int64) bool { return !g.Lapsed && g.ExpiresUs <= us }

// GrantOf returns what the provider with an issuer has granted, or nil.
func (u *User) GrantOf(issuer string) *ProviderGrant {
	for _, grant := range u.GetProviderGrants() {
		if grant.Issuer == issuer {
			return grant
		}
	}
	return nil
}

// At returns the user as the record will be when the grants have lapsed that are due at a time.
func (u *User) At(us int64) *User {
	isDue := func(g *ProviderGrant) bool { return g.IsDue(us) }
	if !slices.ContainsFunc(u.GetProviderGrants(), isDue) {
		return u
	}
	later := proto.CloneOf(u)
	for _, grant := range later.ProviderGrants {
		grant.Lapsed = grant.Lapsed || isDue(grant)
	}
	return later
}

// Renewed returns the user as the record would be if the grant of a provider had not lapsed.
func (u *User) Renewed(issuer string) *User {
	if !u.GrantOf(issuer).GetLapsed() {
		return u
	}
	renewed := proto.CloneOf(u)
	renewed.GrantOf(issuer).Lapsed = false
	return renewed
}

// UsersWithGrants returns the users who have a ProviderGrant, in any order.
func (a *Accounts) UsersWithGrants() (users []*User) {
	a.mu.RLock()
	defer a.mu.RUnlock()
	for _, u := range a.users {
		if len(u.ProviderGrants) > 0 {
			users = append(users, u)
		}
	}
	return users
}

// RaisesLimits reports whether a user would have a higher limit of jobs or of storage with the groups of a provider.
func (a *Accounts) RaisesLimits(u *User, issuer string) bool {
	now := greatestLimits(u.Name, u, a.Group)
	then := greatestLimits(u.Name, u.Renewed(issuer), a.Group)
	isHigher := func(limit, than int64) bool { return than > 0 && (limit == 0 || limit > than) }
	return isHigher(then.jobs, now.jobs) || isHigher(then.bytes, now.bytes) ||
		isHigher(then.runSeconds, now.runSeconds) || isHigher(then.coreMs, now.coreMs)
}

// TakesMembers reports whether a provider can put users into a group, which may be nil. The members of an application's
// group are chosen by the application.
func (g *Group) TakesMembers() bool {
	return g != nil && !g.Application && g.Name != GroupUsers && g.Name != GroupAnonymous
}
