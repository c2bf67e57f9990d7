package state

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/coordinator/state/scan"
	"consort/shared/ids"
)

// Roles of users. RoleSiteAdmin is followed by the name of a site, and RoleAuthor by that of a definition.
const (
	RoleOperator  = "operator"
	RoleAuditor   = "auditor"
	RoleSiteAdmin = "site-admin:"
	RoleAuthor    = "author:"
	// RoleNewAuthor may publish definitions with new names, and gets RoleAuthor for each.
	RoleNewAuthor = "author"
)

// Groups that always exist. Access rules can name them, and they can have limits.
const (
	GroupUsers     = "users"     // everybody who has an account, except the users of applications
	GroupAnonymous = "anonymous" // callers without credentials
)

// Scopes of tokens: what a token can be used for, as far as its user has the right.
const (
	ScopeAll    = "all"
	ScopeJobs   = "jobs" // reading, and creating and changing jobs
	ScopeRead   = "read"
	ScopeBackup = command.ScopeBackup
)

// UserNameRule says which names users can have.
const UserNameRule = "must have 1 to 128 visible characters, without colon, slash or space at an end; leader, " +
	"scheduler and anonymous are reserved"

// maxUserName is the greatest length of a user's name in bytes.
const maxUserName = 128

// reservedNames are principals of the cluster itself, and what provenance calls users without a login.
var reservedNames = []string{"leader", "scheduler", "anonymous"}

// ValidUser reports whether a user can have this name. HTTP Basic ends a name with a colon. Addresses contain the name, so
// it must be a segment of a path. Invisible characters would make it look like the name of somebody else.
func ValidUser(name string) bool {
	return name != "" && len(name) <= maxUserName && utf8.ValidString(name) && name == strings.TrimSpace(name) &&
		!strings.ContainsAny(name, ":/") && !strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) }) &&
		name != "." && name != ".." && !slices.Contains(reservedNames, name)
}

// Accounts has the users, groups, tokens, access rules and public results in memory, so that each request can be checked
// without reading the database. It has its own lock: a check never waits until a command is on the disk. A change is visible
// when the command is applied on this node. The records that it returns must not be changed.
type Accounts struct {
	mu     sync.RWMutex
	users  map[string]*User
	groups map[string]*Group
	spent  map[string]*Group // those with a budget that is used up
	tokens map[string]*Token // by id
	hashes map[[sha256.Size]byte]*Token
	access map[Restricted]*Access
	public map[string]*PublicResult // by job
	rights uint64                   // see RightsVersion
	grants uint64                   // see GrantsVersion

	level12Us atomic.Int64 // see upgraded.go
}

// Restricted names a definition or a site that can have an access rule.
type Restricted struct {
	Kind command.SetAccess_Kind
	Name string
}

// NewAccounts returns accounts with these records: *User, *Group, *Token and *Access.
func NewAccounts(records ...proto.Message) *Accounts {
	a := &Accounts{
		users: map[string]*User{}, groups: map[string]*Group{}, tokens: map[string]*Token{},
		hashes: map[[sha256.Size]byte]*Token{}, access: map[Restricted]*Access{}, spent: map[string]*Group{},
		public: map[string]*PublicResult{},
	}
	a.Add(records...)
	return a
}

// Add adds records, or replaces those with the same names. Only the state and tests call it.
func (a *Accounts) Add(records ...proto.Message) {
	if len(records) == 0 {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, record := range records {
		if _, isToken := record.(*Token); !isToken {
			a.rights++
		}
		switch r := record.(type) {
		case *Meta:
			a.level12Us.Store(r.Level12Us)
		case *User:
			a.users[r.Name] = r
		case *Group:
			a.groups[r.Name] = r
			a.noteSpent(r)
		case *command.DeleteGroup:
			delete(a.groups, r.Name)
			delete(a.spent, r.Name)
		case *PublicResult:
			a.public[r.Job] = r
		case *Token:
			a.tokens[r.Id], a.hashes[[sha256.Size]byte(r.Sha256)] = r, r
		case *Access:
			a.access[Restricted{r.Kind, r.Name}] = r
			if r.Kind == command.SetAccess_DEFINITION {
				a.grants++
			}
		}
	}
}

// drop removes a token that the state has deleted.
func (a *Accounts) drop(t *Token) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.tokens, t.Id)
	delete(a.hashes, [sha256.Size]byte(t.Sha256))
}

// replace takes the records of other accounts, after a restore.
func (a *Accounts) replace(other *Accounts) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.users, a.groups, a.tokens, a.hashes, a.access =
		other.users, other.groups, other.tokens, other.hashes, other.access
	a.spent = other.spent
	a.public = other.public
	a.level12Us.Store(other.level12Us.Load())
	a.rights++
	a.grants++
}

// RightsVersion returns a number that changes when a user, a group or an access rule changes. Each node counts for itself.
func (a *Accounts) RightsVersion() uint64 {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return a.rights
}

// User returns a user, nil if there is none.
func (a *Accounts) User(name string) *User {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return a.users[name]
}

// UserByInvitation returns the user whose invitation has a SHA-256, nil if there is none.
func (a *Accounts) UserByInvitation(sum [sha256.Size]byte) *User {
	a.mu.RLock()
	defer a.mu.RUnlock()
	for _, u := range a.users {
		if u.Invitation != nil && bytes.Equal(u.Invitation.Sha256, sum[:]) {
			return u
		}
	}
	return nil
}

// Token returns a token by its id, nil if there is none.
func (a *Accounts) Token(id string) *Token {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return a.tokens[id]
}

// TokenByHash returns a token by its SHA-256, nil if there is none.
func (a *Accounts) TokenByHash(sum [sha256.Size]byte) *Token {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return a.hashes[sum]
}

// IsRevoked reports whether a token was revoked, or one with which it was created. Otherwise a thief could keep access
// with a token of their own. The tokens that a disabled user has created for others are refused, too.
func (a *Accounts) IsRevoked(t *Token) bool {
	a.mu.RLock()
	defer a.mu.RUnlock()
	for t.RevokedUs == 0 && t.CreatedWith != "" {
		t = a.tokens[t.CreatedWith]
		if t == nil || a.users[t.User].GetDisabled() { // the state deletes only tokens that have ended
			return true
		}
	}
	return t.RevokedUs > 0
}

// Access returns the access rule of a definition or site, nil if everybody may use it.
func (a *Accounts) Access(r Restricted) *Access {
	a.mu.RLock()
	defer a.mu.RUnlock()
	if rule := a.access[r]; rule.IsRestricted() {
		return rule
	}
	return nil
}

// HasUsers reports whether there is any user.
func (a *Accounts) HasUsers() bool {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return len(a.users) > 0
}

// Users returns all users by name.
func (a *Accounts) Users() []*User {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return slices.SortedFunc(maps.Values(a.users), func(x, y *User) int { return cmp.Compare(x.Name, y.Name) })
}

// DisabledUsers returns the set of the names of disabled users.
func (a *Accounts) DisabledUsers() map[string]bool {
	a.mu.RLock()
	defer a.mu.RUnlock()
	names := map[string]bool{}
	for _, u := range a.users {
		if u.Disabled {
			names[u.Name] = true
		}
	}
	return names
}

// Group returns a group, nil if there is none.
func (a *Accounts) Group(name string) *Group {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return a.groups[name]
}

// Groups returns all groups by name.
func (a *Accounts) Groups() []*Group {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return slices.SortedFunc(maps.Values(a.groups), func(x, y *Group) int { return cmp.Compare(x.Name, y.Name) })
}

// Tokens returns the tokens of a user, or of all users if the name is empty. The oldest ones of each user are first.
func (a *Accounts) Tokens(user string) []*Token {
	a.mu.RLock()
	defer a.mu.RUnlock()
	var found []*Token
	for _, t := range a.tokens {
		if user == "" || t.User == user {
			found = append(found, t)
		}
	}
	slices.SortFunc(found, func(x, y *Token) int {
		return cmp.Or(cmp.Compare(x.User, y.User), cmp.Compare(x.CreatedUs, y.CreatedUs), cmp.Compare(x.Id, y.Id))
	})
	return found
}

// UsersWithExpiredSessions returns the users who have a session that expired before a time.
func (a *Accounts) UsersWithExpiredSessions(beforeUs int64) []string {
	a.mu.RLock()
	defer a.mu.RUnlock()
	users := map[string]bool{}
	for _, t := range a.tokens {
		if t.Session != nil && t.ExpiresUs < beforeUs {
			users[t.User] = true
		}
	}
	return slices.Sorted(maps.Keys(users))
}

// Rules returns all access rules, by kind and name.
func (a *Accounts) Rules() []*Access {
	a.mu.RLock()
	defer a.mu.RUnlock()
	var found []*Access
	for _, rule := range a.access {
		if rule.IsRestricted() || len(rule.Sites) > 0 {
			found = append(found, rule)
		}
	}
	slices.SortFunc(found, func(x, y *Access) int {
		return cmp.Or(cmp.Compare(x.Kind, y.Kind), cmp.Compare(x.Name, y.Name))
	})
	return found
}

// Accounts returns the users, groups, tokens and access rules. They follow the state, also after a restore.
func (s *Store) Accounts() *Accounts { return s.accounts }

// loadAccounts reads the accounts from a database.
func loadAccounts(txn *scan.Txn) (*Accounts, error) {
	a, v := NewAccounts(), &View{txn: txn}
	for _, load := range []func() ([]proto.Message, error){
		func() ([]proto.Message, error) { return readMessages[User](v, tagUser) },
		func() ([]proto.Message, error) { return readMessages[Group](v, tagGroup) },
		func() ([]proto.Message, error) { return readMessages[Token](v, tagToken) },
		func() ([]proto.Message, error) { return readMessages[Access](v, tagAccess) },
		func() ([]proto.Message, error) { return readMessages[PublicResult](v, tagPublic) },
	} {
		records, err := load()
		if err != nil {
			return nil, err
		}
		a.Add(records...)
	}

	level12Us, err := v.readLevel12Time()
	if err != nil {
		return nil, err
	}
	a.level12Us.Store(level12Us)
	return a, nil
}

func readMessages[T any, M interface {
	*T
	proto.Message
}](v *View, tag byte) ([]proto.Message, error) {
	records, err := readAll[T, M](v, newKey(tag))
	messages := make([]proto.Message, len(records))
	for i, r := range records {
		messages[i] = r
	}
	return messages, err
}

func validRole(role string) bool {
	site, isSiteAdmin := strings.CutPrefix(role, RoleSiteAdmin)
	definition, isAuthor := strings.CutPrefix(role, RoleAuthor)
	return role == RoleOperator || role == RoleAuditor || role == RoleNewAuthor ||
		isSiteAdmin && ids.ValidName(site) || isAuthor && ids.ValidName(definition)
}
