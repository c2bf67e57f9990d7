package state

import (
	"crypto/sha256"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/shared/ids"
	"consort/shared/usertext"
)

const (
	maxNames  = 500 // users and groups of an access rule, roles and groups of a user
	maxTokens = 200 // of one user, with ended ones
	tokenID   = 10  // length of a token's id
)

// saveAccount stores a *User, *Group, *Token or *Access at k. Store.Accounts has it when the batch is committed.
func (t *tx) saveAccount(k key, record proto.Message) *command.Result {
	t.auditAccount(k, record)
	t.noteChangedRights(k, record)
	return t.storeAccount(k, record)
}

// storeAccount is saveAccount without an entry in the audit log.
func (t *tx) storeAccount(k key, record proto.Message) *command.Result {
	t.put(k, record)
	t.accounts = append(t.accounts, record)
	t.events = append(t.events, Event{Kind: AccountEvent})
	return new(command.Result)
}

func (t *tx) saveUser(c *command.SaveUser) *command.Result {
	if !ValidUser(c.Name) {
		return refuse(command.Result_INVALID, "%.150q cannot be the name of a user", c.Name)
	}
	u := &User{Name: c.Name, CreatedUs: t.now}
	exists := t.get(keyUser(c.Name), u)
	if u.RemovedUs > 0 {
		return refuseRemoved("user", u.Name)
	}
	if refusal := checkExists("user", c.Name, c.Create, exists); refusal != nil {
		return refusal
	}
	if refusal := t.checkUser(c); refusal != nil {
		return refusal
	}

	wasOperator := isOperator(u)
	if c.FullName != nil {
		u.FullName = *c.FullName
	}
	if c.Email != nil && *c.Email != u.Email {
		u.Email, u.MailProblem = *c.Email, ""
	}
	if c.Disabled != nil {
		u.Disabled = *c.Disabled
	}
	if c.Roles != nil {
		u.Roles = uniqueNames(c.Roles.Names)
	}
	if c.Groups != nil {
		u.Groups = uniqueNames(c.Groups.Names)
	}
	if refusal := t.changeGroups(u, c.AddGroups, c.RemoveGroups); refusal != nil {
		return refusal
	}
	if c.MaxJobs != nil {
		u.MaxJobs = *c.MaxJobs
	}
	if c.MaxBytes != nil {
		u.MaxBytes = *c.MaxBytes
	}
	if c.MaxRunSeconds != nil {
		u.MaxRunSeconds = *c.MaxRunSeconds
	}
	if c.MaxCoreMs != nil {
		u.MaxCoreMs = *c.MaxCoreMs
	}
	if wasOperator && !isOperator(u) && !t.hasOtherOperator(u.Name) {
		return refuse(command.Result_REFUSED, "%s is the only operator; make somebody else an operator first", u.Name)
	}
	return t.saveAccount(keyUser(u.Name), u)
}

func isOperator(u *User) bool { return !u.Disabled && slices.Contains(u.Roles, RoleOperator) }

func (t *tx) hasOtherOperator(name string) bool {
	return slices.ContainsFunc(t.storedKeys(newKey(tagUser), math.MaxInt), func(k key) bool {
		u := new(User)
		return t.get(k, u) && u.Name != name && isOperator(u)
	})
}

func checkExists(what, name string, create, exists bool) *command.Result {
	switch {
	case create && exists:
		return refuse(command.Result_EXISTS, "there is a %s %.150q already", what, name)
	case !create && !exists:
		return refuse(command.Result_NOT_FOUND, "there is no %s %.150q", what, name)
	}
	return nil
}

// checkUser checks the new values of a user.
func (t *tx) checkUser(c *command.SaveUser) *command.Result {
	if len(c.GetFullName()) > maxText || len(c.GetEmail()) > maxText {
		return refuse(command.Result_INVALID, "the full name or the e-mail address is too long")
	}
	if len(c.GetRoles().GetNames()) > maxNames || len(c.GetGroups().GetNames()) > maxNames {
		return refuse(command.Result_TOO_LARGE, "a user can have at most %d roles and groups", maxNames)
	}
	for _, role := range c.GetRoles().GetNames() {
		if !validRole(role) {
			return refuse(command.Result_INVALID, "unknown role %.80q; the roles are %s, %s, %s, %sSITE and %sCODE", role,
				RoleOperator, RoleAuditor, RoleNewAuthor, RoleSiteAdmin, RoleAuthor)
		}
		if site, ok := strings.CutPrefix(role, RoleSiteAdmin); ok && t.site(site) == nil {
			return refuse(command.Result_NOT_FOUND, "there is no site %.64q", site)
		}
		code, ok := strings.CutPrefix(role, RoleAuthor)
		if ok && !t.hasDefinition(code) { // an alias could mean another one later
			return refuse(command.Result_NOT_FOUND, "there is no definition with the name %.64q", code)
		}
	}
	for _, group := range c.GetGroups().GetNames() {
		if !ids.ValidName(group) || !t.has(keyGroup(group)) || group == GroupUsers || group == GroupAnonymous {
			return refuse(command.Result_NOT_FOUND, "there is no group %.64q that users can be added to", group)
		}
	}
	return checkLimits(c)
}

// limited is a user or group, or a change of one.
type limited interface {
	GetMaxJobs() int64
	GetMaxBytes() int64
	GetMaxRunSeconds() int64
	GetMaxCoreMs() int64
}

func checkLimits(c limited) *command.Result {
	if min(c.GetMaxJobs(), c.GetMaxBytes(), c.GetMaxRunSeconds(), c.GetMaxCoreMs()) < NoLimit {
		return refuse(command.Result_INVALID, "a limit must be %d (no limit), 0 (use the limit of the user's "+
			"groups), or a positive number", NoLimit)
	}
	if c.GetMaxRunSeconds() > longestRunLimit {
		return refuse(command.Result_INVALID, "the time limit of a job can be at most 366 days")
	}
	return nil
}

func uniqueNames(names []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

func (t *tx) saveGroup(c *command.SaveGroup) *command.Result {
	if !ids.ValidName(c.Name) || len(c.GetTitle()) > maxText {
		return refuse(command.Result_INVALID, "the name or the title of the group is malformed")
	}
	g := &Group{Name: c.Name, CreatedUs: t.now}
	exists := t.get(keyGroup(c.Name), g)
	if c.Name != GroupUsers && c.Name != GroupAnonymous { // these always exist
		if refusal := checkExists("group", c.Name, c.Create, exists); refusal != nil {
			return refusal
		}
	}
	if refusal := checkLimits(c); refusal != nil {
		return refusal
	}
	if c.Share != nil && (*c.Share < 1 || *c.Share > MaxShare) {
		return refuse(command.Result_INVALID, "the share of a group must be 1 to %d", MaxShare)
	}
	if c.GetPublicResults() && c.Name == GroupAnonymous {
		return refuse(command.Result_INVALID, "the group %s cannot have public results, because its jobs have no "+
			"owner who could decide that", c.Name)
	}

	if !exists && c.Name != GroupUsers && c.Name != GroupAnonymous {
		g.SharedMonth = int32(t.lastUseOf(c.Name))
	}
	if c.Title != nil {
		g.Title = *c.Title
	}
	if c.MaxJobs != nil {
		g.MaxJobs = *c.MaxJobs
	}
	if c.MaxBytes != nil {
		g.MaxBytes = *c.MaxBytes
	}
	if c.Share != nil {
		g.Share = *c.Share
	}
	if c.MaxRunSeconds != nil {
		g.MaxRunSeconds = *c.MaxRunSeconds
	}
	if c.MaxCoreMs != nil {
		g.MaxCoreMs = *c.MaxCoreMs
	}
	if c.PublicResults != nil {
		g.PublicResults = *c.PublicResults
	}
	return t.saveAccount(keyGroup(g.Name), g)
}

// deleteGroup removes a group from its members and deletes it. A group with many members needs several commands. Access
// rules must not name it: without its last group, a rule would allow everybody.
func (t *tx) deleteGroup(c *command.DeleteGroup) *command.Result {
	if c.Name == GroupUsers || c.Name == GroupAnonymous {
		return refuse(command.Result_INVALID, "the group %s always exists", c.Name)
	}
	if !ids.ValidName(c.Name) || !t.has(keyGroup(c.Name)) {
		return refuse(command.Result_NOT_FOUND, "there is no group %.64q", c.Name)
	}
	if t.isOfUsedApplication(c.Name) {
		return refuse(command.Result_REFUSED, "the group %s belongs to an application that has users or a valid token; "+
			"to end the application, revoke its tokens", c.Name)
	}
	if rules := t.rulesWith(c.Name); len(rules) > 0 {
		return refuse(command.Result_REFUSED, "access rules name the group %s: %s; change these rules first", c.Name,
			usertext.Clip(strings.Join(rules, ", "), maxText))
	}
	if !t.removeMembers(c.Name) || !t.unshareSweeps(c.Name) || !t.unshareWith(Reader{Name: c.Name, IsGroup: true}) {
		return new(command.Result)
	}
	t.delete(keyGroup(c.Name))
	t.accounts = append(t.accounts, c)
	t.audit(&AuditEntry{Action: "delete", Kind: "group", Name: c.Name})
	return &command.Result{Done: true}
}

// rulesWith returns the sites and definitions whose access rules name a group.
func (t *tx) rulesWith(group string) (names []string) {
	for _, k := range t.storedKeys(newKey(tagAccess), math.MaxInt) {
		rule := new(Access)
		if t.get(k, rule) && slices.Contains(rule.Groups, group) {
			names = append(names, strings.ToLower(rule.Kind.String())+" "+rule.Name)
		}
	}
	return names
}

// removeMembers removes a group from some of its members, and reports whether none is left.
func (t *tx) removeMembers(group string) bool {
	const keysPerMember = 4 // with its entry in the audit log
	for _, k := range t.storedKeys(newKey(tagUser), math.MaxInt) {
		u := new(User)
		if !t.get(k, u) || !u.leaveGroup(group) {
			continue
		}
		if len(t.writeOrder) > maxKeys/2-keysPerMember || t.size > maxBytes/2 {
			return false
		}
		t.saveAccount(k, u)
	}
	return true
}

// addToken adds a token, unless the state has had one with the same hash.
func (t *tx) addToken(c *command.AddToken) *command.Result {
	if !validTokenID(c.Id) || !validHolder(c.User) || len(c.Sha256) != sha256.Size || len(c.Name) > maxText ||
		c.CreatedWith != "" && !validTokenID(c.CreatedWith) ||
		!slices.Contains([]string{ScopeAll, ScopeJobs, ScopeRead, ScopeBackup}, c.Scope) || c.ExpiresUs < 0 {
		return refuse(command.Result_INVALID, "the token's id, user, name, hash, scope or expiry time is malformed")
	}
	if t.has(keyTokenHash(c.Sha256)) {
		return t.reimportCodes(c)
	}

	token := &Token{
		Id: c.Id, User: c.User, Name: c.Name, Sha256: c.Sha256, Scope: c.Scope, CreatedUs: t.now, ExpiresUs: c.ExpiresUs,
		Configured: c.Configured, CreatedWith: c.CreatedWith, Imported: c.Imported,
	}
	prepare := t.prepareUser
	if token.Application() != "" {
		prepare = t.prepareApplication
	}
	if refusal := prepare(c, token); refusal != nil {
		return refusal
	}
	if refusal := t.makeRoomForToken(c.User); refusal != nil {
		return refusal
	}
	t.putBytes(keyTokenHash(c.Sha256), []byte(c.User))
	return t.saveAccount(keyToken(c.User, c.Id), token)
}

// prepareUser checks that a user can get a token. For a token of the configuration, it creates the user.
func (t *tx) prepareUser(c *command.AddToken, _ *Token) *command.Result {
	u := &User{Name: c.User, CreatedUs: t.now}
	exists := t.get(keyUser(c.User), u)
	switch {
	case !exists && !c.Configured:
		return refuse(command.Result_NOT_FOUND, "there is no user %.150q", c.User)
	case u.RemovedUs > 0 && c.Configured: // the token opens nothing, and must not keep the node from starting
		return nil
	case u.RemovedUs > 0:
		return refuseRemoved("user", u.Name)
	case u.Application != "":
		return refuseApplicationUser(u)
	case len(c.Codes) > 0:
		return refuse(command.Result_INVALID, "only the token of an application can be limited to a list of codes")
	case c.Scope == ScopeBackup && !isOperator(u):
		return refuse(command.Result_REFUSED, "only an operator can have a token for backups, and %s is not an "+
			"operator", u.Name)
	}
	newOperator := c.Configured && c.Operator && !slices.Contains(u.Roles, RoleOperator)
	if newOperator {
		u.Roles = uniqueNames(append(u.Roles, RoleOperator))
	}
	if !exists || newOperator {
		t.saveAccount(keyUser(u.Name), u)
	}
	return nil
}

func validTokenID(id string) bool {
	return len(id) == tokenID && !strings.ContainsFunc(id, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < '0' || r > '9')
	})
}

// tokensOf returns the tokens and sessions of a user.
func (t *tx) tokensOf(user string) (tokens, sessions []*Token) {
	for _, k := range t.storedKeys(newKey(tagToken).text(user), maxTokens+maxSessions) {
		token := new(Token)
		switch {
		case !t.get(k, token):
		case token.Session != nil:
			sessions = append(sessions, token)
		default:
			tokens = append(tokens, token)
		}
	}
	return tokens, sessions
}

// hasEnded reports whether a token is revoked or has expired.
func (t *tx) hasEnded(token *Token) bool {
	return token.RevokedUs > 0 || token.ExpiresUs > 0 && token.ExpiresUs <= t.now
}

// makeRoomForToken deletes the oldest ended token of a user who has as many as possible. Tokens from the configuration
// stay: the next start would add them again. So do imported ones.
func (t *tx) makeRoomForToken(user string) *command.Result {
	tokens, _ := t.tokensOf(user)
	if len(tokens) < maxTokens {
		return nil
	}
	var oldest *Token
	for _, token := range tokens {
		if t.hasEnded(token) && !token.Configured && !token.Imported &&
			(oldest == nil || token.CreatedUs < oldest.CreatedUs) {
			oldest = token
		}
	}
	if oldest == nil {
		return refuse(command.Result_TOO_LARGE, "the user has %d tokens, which is the limit; revoke some", maxTokens)
	}
	t.deleteToken(oldest)
	return nil
}

func (t *tx) deleteToken(token *Token) {
	t.delete(keyToken(token.User, token.Id))
	t.delete(keyTokenHash(token.Sha256))
	t.droppedTokens = append(t.droppedTokens, token)
}

// revokeToken ends a token. Accounts.IsRevoked then also refuses the tokens that were created with it.
func (t *tx) revokeToken(c *command.RevokeToken) *command.Result {
	token := new(Token)
	if !validTokenID(c.Id) || !validHolder(c.User) || !t.get(keyToken(c.User, c.Id), token) {
		return refuse(command.Result_NOT_FOUND, "there is no token %.20q of this user", c.Id)
	}
	t.revoke(token)
	return new(command.Result)
}

func (t *tx) revoke(token *Token) {
	if token.RevokedUs == 0 {
		token.RevokedUs = t.now
		t.saveAccount(keyToken(token.User, token.Id), token)
	}
}

// setAccess sets who may use a definition or a site.
func (t *tx) setAccess(c *command.SetAccess) *command.Result {
	if len(c.Users)+len(c.Groups) > maxNames {
		return refuse(command.Result_TOO_LARGE, "an access rule can have at most %d users and groups", maxNames)
	}
	if c.Kind == command.SetAccess_SITE && ids.IsPersonal(c.Name) {
		return refuse(command.Result_NOT_FOUND, "a personal site has no access rule: only its owner uses it")
	}
	name, refusal := t.restrictedName(c.Kind, c.Name)
	if refusal != nil && t.isRuleAhead(c) {
		name = c.Name
	} else if refusal != nil {
		return refusal
	}
	for _, user := range c.Users {
		if !ValidUser(user) || !t.has(keyUser(user)) {
			return refuse(command.Result_NOT_FOUND, "there is no user %.150q", user)
		}
	}
	for _, group := range c.Groups {
		if group != GroupUsers && group != GroupAnonymous && (!ids.ValidName(group) || !t.has(keyGroup(group))) {
			return refuse(command.Result_NOT_FOUND, "there is no group %.64q", group)
		}
	}
	rule, users, groups := t.access(c.Kind, name), uniqueNames(c.Users), uniqueNames(c.Groups)
	if rule.ByOperator && !c.ByOperator {
		if slices.Equal(users, rule.Users) && slices.Equal(groups, rule.Groups) {
			return new(command.Result)
		}
		return refuse(command.Result_STOPPED, "an operator has set who may use %s; ask an operator to change that", name)
	}
	rule.Users, rule.Groups = users, groups
	rule.ByOperator = c.ByOperator && rule.IsRestricted()
	return t.saveAccount(keyAccess(c.Kind, name), rule)
}

// isRuleAhead reports whether a rule may be set although its definition does not exist: the command asks for that, or an
// earlier one has.
func (t *tx) isRuleAhead(c *command.SetAccess) bool {
	return c.Kind == command.SetAccess_DEFINITION && ids.ValidName(c.Name) && (c.Ahead || t.has(keyAccess(c.Kind, c.Name)))
}

// restrictedName returns the name of the site or definition of a rule. A definition can be given by an alias.
func (t *tx) restrictedName(kind command.SetAccess_Kind, given string) (string, *command.Result) {
	switch kind {
	case command.SetAccess_SITE:
		if t.site(given) == nil {
			return "", refuse(command.Result_NOT_FOUND, "there is no site %.64q", given)
		}
		return given, nil
	case command.SetAccess_DEFINITION:
		if len(given) > maxText {
			break
		}
		name := given
		if canonical, ok := t.getBytes(keyAlias(name)); ok {
			name = string(canonical)
		}
		if t.hasDefinition(name) {
			return name, nil
		}
	}
	return "", refuse(command.Result_NOT_FOUND, "there is no definition %.64q", given)
}
