// Package auth identifies users (Guard.Authenticate) and decides what they may do (Guard.Allow, the only place where
// rights are decided). All APIs use it. The users, their roles and tokens are in the replicated state; package accounts
// changes them. Sites have their own tokens; package sites checks them.
package auth

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/lazyregexp"
)

var (
	// ErrBadCredentials is returned for unknown, ended or malformed credentials. Such a caller does not count as
	// anonymous (IVOA SSO, RFC 7235).
	ErrBadCredentials = errors.New("invalid credentials")
	// ErrUnauthenticated is returned if an anonymous caller must log in for an action.
	ErrUnauthenticated = errors.New("authentication is required; send a token")
	// ErrForbidden is returned if a user has no right for an action.
	ErrForbidden = errors.New("you have no right to do this")
)

// Principal is who sent a request: a user or anonymous. Guard.Allow decides what it may do.
type Principal struct {
	Name      string // empty when Anonymous
	Anonymous bool
	// Unrestricted allows everything, whatever the state says. It is for consort dev, and for what the coordinator does
	// itself.
	Unrestricted bool
	// Guest marks an anonymous caller of consort dev other than its owner; see AsGuest.
	Guest bool
	// Token is the id of the token with which the request was sent; empty if there was none.
	Token string
	// Portal is the origin of the page that has got this token; empty for other tokens.
	Portal string
	// Client is the IP address from which the request came; empty if it is unknown.
	Client string
	// Link is the HashToken of the secret of a link to a job, if the browser has opened one. It gives the right to read this
	// job, if the link is still valid.
	Link string
	// SessionEnded means that an anonymous browser has sent a session which is not valid any more. It can only read.
	// Otherwise a form that is still open after the end of a login would create an anonymous job, which is in no list.
	SessionEnded bool
	// AtFormerAddress means that the request came to an address of the system from which jobs were imported. There,
	// everybody can read the jobs that everybody could read in that system.
	AtFormerAddress bool
	// Publishes means that the caller will pass the answer on, so it lacks the private files even of the caller's own job.
	Publishes bool
	// IgnoresPublic leaves out the rights that everybody has to public jobs.
	IgnoresPublic bool
	// Rehearsal counts as a public result, so that its owner can see what the public would.
	Rehearsal *Rehearsal

	renewedAt string // the issuer of a provider whose lapsed groups count; see Guard.Refuse
}

// Command returns the command with which p changes something.
func (p Principal) Command(body proto.Message) *command.Command {
	c := command.New(p.Owner(), body)
	c.Client = p.Client
	return c
}

// Owner returns the owner of jobs that p creates: its name, GuestOwner, or "" for other anonymous callers.
func (p Principal) Owner() string {
	if p.Guest {
		return GuestOwner
	}
	if p.Anonymous {
		return ""
	}
	return p.Name
}

// OwnerOf returns the principal that has the rights of a job's owner. An empty name is anonymous.
func OwnerOf(name string) Principal {
	if name == GuestOwner {
		return Principal{Anonymous: true, Guest: true}
	}
	return Principal{Name: name, Anonymous: name == ""}
}

// Token is a token in the configuration. Only its hash is stored. Package accounts adds it to the state.
type Token struct {
	Name     string // of the user
	SHA256   string // of the token, 64 lower-case hexadecimal digits
	Operator bool
}

// HashToken returns the Token.SHA256 of a token.
func HashToken(token string) string {
	sum := sha256.Sum256([]byte(token))
	return hex.EncodeToString(sum[:])
}

// Check returns the key of the first invalid value in coordinator.toml, and what is wrong with it. Both are "" if the
// token is valid.
func (t Token) Check() (key, problem string) {
	if raw, err := hex.DecodeString(t.SHA256); err != nil || len(raw) != sha256.Size {
		return "sha256", "must be 64 hexadecimal digits, as \"sha256sum\" prints them for the token"
	}
	if !state.ValidUser(t.Name) {
		return "name", state.UserNameRule
	}
	return "", ""
}

// Config is what the configuration of a node says about callers.
type Config struct {
	// Tokens are added to the state at the start, unless it has known them before.
	Tokens []Token
	// Anonymous allows callers without credentials to create jobs, and to read and change the anonymous jobs whose ids
	// they know.
	Anonymous bool
	// OneAnonymous takes these callers for one person, who has FindOwn. It is for tests, which then need no tokens.
	OneAnonymous bool
	// AnonymousOperator allows anonymous callers everything. It is only for one person's own machine (consort dev).
	AnonymousOperator bool
	// AnonymousAuthor lets such an operator also upload definitions, and so run any program at sites that trust authors.
	AnonymousAuthor bool
	// PublicCodes lets callers without credentials list the codes, although they cannot run them. If it is nil, they
	// may in a cluster that began below feature level 12.
	PublicCodes *bool
	// GuestCodes are the codes that guests may use without an access rule for the group anonymous.
	GuestCodes []string
	// OwnSite is a site in the same process (consort dev). It needs no grants. It may be empty.
	OwnSite string
	// WallClock is this node's wall clock. Default: time.Now.
	WallClock func() time.Time
}

// Guard authenticates callers and decides what they may do. It follows the accounts in the state without a restart.
type Guard struct {
	cfg       Config
	accounts  *state.Accounts
	passwords *passwords
	doubtful  *passwords // for AuthenticateDoubtful
	tokenLike *passwords // for passwords that have the form of a token
	short     *shortTokens
}

// New returns a Guard.
func New(cfg Config, accounts *state.Accounts) *Guard {
	g := &Guard{cfg, accounts, newPasswords(), newPasswords(), newPasswords(), nil}
	g.short = &shortTokens{newLoginLimit(), map[string]bool{}}
	for _, other := range []*passwords{g.doubtful, g.tokenLike} {
		other.familiar, other.others = g.passwords.familiar, g.passwords.others // one limit for the memory
	}
	return g
}

// CanLogin reports whether anybody can log in.
func (g *Guard) CanLogin() bool { return g.accounts.HasUsers() }

// Authenticate returns the caller for an Authorization header. client is the address of the client. It fails with
// ErrBadCredentials, or an error of CheckPassword. The header can be:
//
//	Bearer <token>
//	Basic with the name of the user, and the password or a token
//	Basic with the former name of an imported user, and a token
//	Basic with any name, and the token of an application: the user NAME@application, who may not exist yet
//	Basic without user and password (uws-validator), or with anonymous:anonymous (clients of OPUS): anonymous
//	empty: anonymous
func (g *Guard) Authenticate(ctx context.Context, authorization, client string, now time.Time) (Principal, error) {
	scheme, rest, _ := strings.Cut(authorization, " ")
	rest = strings.TrimSpace(rest)
	switch {
	case authorization == "":
		return g.anonymous(), nil
	case IsBearer(authorization):
		return g.CheckToken(rest, client, now)
	case strings.EqualFold(scheme, "basic"):
		user, password, ok := parseBasic(rest)
		if !ok {
			return Principal{}, ErrBadCredentials
		}
		return g.checkBasic(ctx, user, password, client, now)
	}
	return Principal{}, ErrBadCredentials
}

func (g *Guard) checkBasic(ctx context.Context, user, password, client string, now time.Time) (Principal, error) {
	token, pause := g.findToken(password), g.short.pause(password, client, now)
	if pause != nil {
		token = nil
	}
	switch {
	case user == password && (user == "" || user == "anonymous"):
		return g.anonymous(), nil
	case token.Application() != "":
		return g.applicationUser(token, user, now)
	case token != nil && (user == "" || user == token.User || user == g.accounts.User(token.User).GetFormer().GetName()):
		return g.principalOf(token, now)
	case tokenForm.MatchString(password):
		// An application sends the names of its own users, which can be those of other people here. So its unknown token
		// has counters of its own, and does not delay their logins.
		g = &Guard{cfg: g.cfg, accounts: g.accounts, passwords: g.tokenLike, short: g.short}
	}
	p, err := g.CheckPassword(ctx, user, password, client, now)
	if err == nil {
		return p, nil
	}
	if pause == nil {
		g.short.countWrong(password, client, now)
	}
	return p, cmp.Or(pause, err)
}

// tokenForm matches the tokens that Consort makes, the UUIDs of OPUS, and other long random texts in hexadecimal or
// base64, also with the line end of their file. A password that matches is still checked, and its guesses are delayed.
var tokenForm = lazyregexp.New(`^[\w+/=-]{26,}\s*$`)

// AuthenticateDoubtful is Authenticate for a header that may be meant for a proxy. Its wrong passwords have a counter
// of their own: they limit guessing in the same way, but do not delay other logins.
func (g *Guard) AuthenticateDoubtful(
	ctx context.Context, authorization, client string, now time.Time,
) (Principal, error) {
	other := Guard{cfg: g.cfg, accounts: g.accounts, passwords: g.doubtful, tokenLike: g.tokenLike, short: g.short}
	return other.Authenticate(ctx, authorization, client, now)
}

// FormerName returns the name by which another system knows an owner: the one from which the user was imported, or the
// user's application.
func (g *Guard) FormerName(owner string) string {
	user := g.accounts.User(owner)
	if application := user.GetApplication(); application != "" {
		return strings.TrimSuffix(owner, "@"+application)
	}
	return cmp.Or(user.GetFormer().GetName(), owner)
}

// IsBearer reports whether an Authorization header has a bearer token.
func IsBearer(authorization string) bool {
	scheme, _, _ := strings.Cut(authorization, " ")
	return strings.EqualFold(scheme, "bearer")
}

// BasicUser returns the name of the user in an Authorization header, if it is one of HTTP Basic. With the token of an
// application, also one that has ended, that is NAME@application.
func (g *Guard) BasicUser(authorization string) (user string, isBasic bool) {
	scheme, rest, _ := strings.Cut(authorization, " ")
	if !strings.EqualFold(scheme, "basic") {
		return "", false
	}
	user, password, _ := parseBasic(strings.TrimSpace(rest))
	if token := g.findToken(password); token.Application() != "" {
		user = applicationUserName(token, user)
	}
	return user, true
}

// parseBasic returns the user and the password of HTTP Basic (RFC 7617). Some clients send Latin-1 instead of UTF-8.
func parseBasic(encoded string) (user, password string, ok bool) {
	raw, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil {
		return "", "", false
	}
	text := string(raw)
	if !utf8.Valid(raw) {
		text, _ = charmap.ISO8859_1.NewDecoder().String(text) // never fails: each byte is a character
	}
	return strings.Cut(text, ":")
}

// ActingFor returns the principal with which the coordinator does later what an owner has asked for.
func (g *Guard) ActingFor(owner string) Principal {
	if owner == "" {
		return g.anonymous()
	}
	return OwnerOf(owner)
}

func (g *Guard) anonymous() Principal {
	return Principal{Anonymous: true, Unrestricted: g.cfg.AnonymousOperator}
}

// CheckToken returns the user of a token. It fails with ErrBadCredentials or a *RetryError.
func (g *Guard) CheckToken(token, client string, now time.Time) (Principal, error) {
	if err := g.short.pause(token, client, now); err != nil {
		return Principal{}, err
	}
	found := g.findToken(token)
	if found == nil {
		g.short.countWrong(token, client, now)
		return Principal{}, ErrBadCredentials
	}
	return g.principalOf(found, now)
}

// findToken looks a token up by its hash. The time of a lookup may depend on the stored hashes, but it does not help to
// guess a token: a token cannot be found from its hash, and the hash of a guess cannot be chosen bit by bit.
func (g *Guard) findToken(token string) *state.Token {
	return g.accounts.TokenByHash(sha256.Sum256([]byte(token)))
}

// principalOf returns the user of a token that is valid now. The reason of a refusal is only for those who have the
// token.
func (g *Guard) principalOf(t *state.Token, now time.Time) (Principal, error) {
	if err := g.checkValid(t, now); err != nil {
		return Principal{}, err
	}
	switch user := g.accounts.User(t.User); {
	case t.Application() != "":
		return Principal{}, errNeedsUser
	case user == nil || user.Disabled:
		return Principal{}, ErrDisabled
	}
	return Principal{Name: t.User, Token: t.Id, Portal: t.Session.GetOrigin()}, nil
}

// ErrDisabled is returned only for the right password or token.
var ErrDisabled = fmt.Errorf("%w: the account is disabled", ErrBadCredentials)

// checkValid returns why a token has ended, or nil.
func (g *Guard) checkValid(t *state.Token, now time.Time) error {
	switch {
	case g.accounts.IsRevoked(t):
		return fmt.Errorf("%w: the token was revoked, or the token that created it was revoked", ErrBadCredentials)
	case t.ExpiresUs > 0 && now.UnixMicro() >= t.ExpiresUs:
		return fmt.Errorf("%w: the token has expired", ErrBadCredentials)
	}
	return nil
}
