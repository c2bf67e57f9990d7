package state

import (
	"slices"
	"strings"

	"consort/coordinator/command"
	"consort/shared/ids"
)

// ApplicationPrefix is followed by the name of an application in Token.User. No user can have such a name.
const ApplicationPrefix = "application:"

// MaxTokenCodes is the greatest number of codes to which a token is limited.
const MaxTokenCodes = 200

// MaxApplicationUsers is the greatest number of users of one application. Each node keeps all users in memory.
const MaxApplicationUsers = 100_000

// Application returns the name of the application that has the token, or "" for the token of a user.
func (t *Token) Application() string {
	if name, ok := strings.CutPrefix(t.GetUser(), ApplicationPrefix); ok {
		return name
	}
	return ""
}

// ValidApplication reports whether an application can have this name, which is also the name of its group.
func ValidApplication(name string) bool {
	return ids.ValidName(name) && name != GroupUsers && name != GroupAnonymous
}

// validHolder reports whether a name can be in Token.User.
func validHolder(name string) bool {
	application, ok := strings.CutPrefix(name, ApplicationPrefix)
	return ValidUser(name) || ok && ValidApplication(application)
}

// prepareApplication limits the token of an application to its codes. It creates the application's group, so that
// operators can set limits and access rules before the first call.
func (t *tx) prepareApplication(c *command.AddToken, token *Token) *command.Result {
	if _, refusal := t.applicationGroup(token.Application()); refusal != nil {
		return refusal
	}
	return t.limitToCodes(token, c.Codes)
}

// limitToPortal limits the token of a portal's page to its codes.
func (t *tx) limitToPortal(c *command.StartSession, session *Token) *command.Result {
	if c.Method != LoginByPortal || c.Origin == "" || len(c.Origin) > maxText {
		return refuse(command.Result_INVALID, "the method or the origin of a portal's token is malformed")
	}
	return t.limitToCodes(session, c.Codes)
}

// limitToCodes gives a token the names of definitions. It stores no aliases, which could mean other ones later.
func (t *tx) limitToCodes(token *Token, codes []string) *command.Result {
	if len(codes) == 0 || len(codes) > MaxTokenCodes {
		return refuse(command.Result_INVALID, "the token needs 1 to %d codes", MaxTokenCodes)
	}
	for _, code := range codes {
		name, refusal := t.restrictedName(command.SetAccess_DEFINITION, code)
		if refusal != nil {
			return refusal
		}
		token.Codes = append(token.Codes, name)
	}
	token.Codes = uniqueNames(token.Codes)
	if token.Scope == ScopeAll {
		token.Scope = ScopeJobs
	}
	return nil
}

// applicationGroup returns the group of an application, and creates it if necessary. It never takes another group,
// whose rights and limits were meant for other people.
func (t *tx) applicationGroup(name string) (*Group, *command.Result) {
	g := new(Group)
	if !t.get(keyGroup(name), g) {
		g = &Group{Name: name, Title: "Users of the application " + name, CreatedUs: t.now, Application: true}
		g.SharedMonth = int32(t.lastUseOf(name))
		t.saveAccount(keyGroup(name), g)
	}
	if !g.Application {
		return nil, refuse(command.Result_EXISTS, "there is a group %s that does not belong to an application, and the "+
			"application's users would get its rights; choose another name for the application", name)
	}
	return g, nil
}

// isOfUsedApplication reports whether a group belongs to an application that has users or a valid token.
func (t *tx) isOfUsedApplication(group string) bool {
	g := new(Group)
	if !t.get(keyGroup(group), g) || !g.Application {
		return false
	}
	tokens, _ := t.tokensOf(ApplicationPrefix + group)
	return g.ApplicationUsers > 0 || slices.ContainsFunc(tokens, func(token *Token) bool { return !t.hasEnded(token) })
}

// AllGroups returns the groups whose rights the user has. GroupUsers is not among them for the user of an application,
// because the application decides who gets such an account.
func (u *User) AllGroups() []string {
	groups := u.Memberships()
	switch application := u.GetApplication(); {
	case application == "":
	case slices.Contains(groups, application):
		return groups
	default: // an operator has set other groups
		return append([]string{application}, groups...)
	}
	return append([]string{GroupUsers}, groups...)
}

// addApplicationUser creates a user for whom an application acts. It never takes an account that exists.
func (t *tx) addApplicationUser(c *command.AddApplicationUser) *command.Result {
	if !ValidApplication(c.Application) || !ValidUser(c.User) || !strings.HasSuffix(c.User, "@"+c.Application) {
		return refuse(command.Result_INVALID, "the name of the application or of its user is malformed")
	}
	u := &User{Name: c.User, Application: c.Application, Groups: []string{c.Application}, CreatedUs: t.now}
	if old := new(User); t.get(keyUser(c.User), old) {
		if old.Application != c.Application {
			return refuse(command.Result_EXISTS, "the user %.150q does not belong to the application", c.User)
		}
		return new(command.Result)
	}
	g, refusal := t.applicationGroup(c.Application)
	if refusal != nil {
		return refusal
	}
	if g.ApplicationUsers >= MaxApplicationUsers {
		return refuse(command.Result_REFUSED, "the application %s has %d users, which is the maximum; the "+
			"application should always send the same name for the same person; if it needs more users, ask an "+
			"operator for another application", c.Application, MaxApplicationUsers)
	}
	g.ApplicationUsers++
	t.storeAccount(keyGroup(g.Name), g)
	return t.saveAccount(keyUser(u.Name), u)
}

// refuseApplicationUser refuses other ways to log in: they would not be limited to the codes of the application.
func refuseApplicationUser(u *User) *command.Result {
	return refuse(command.Result_REFUSED, "%.150q is a user of the application %s, and can only be used with its token",
		u.Name, u.Application)
}

// addPortals notes that the tokens of portals have changed or run a job.
func (t *tx) addPortals(job string, origins []string) {
	if len(origins) > 0 {
		spec := t.spec(job)
		spec.Portals = uniqueNames(slices.Concat(spec.Portals, origins))
		t.put(keySpec(job), spec)
	}
}
