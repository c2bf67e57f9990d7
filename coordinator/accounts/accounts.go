// Package accounts changes and lists users, groups, tokens and access rules. They are in the replicated state. Package
// auth decides from them who may do what.
package accounts

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"net/mail"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/openid"
	"consort/coordinator/state"
)

// ErrExists is returned if the name of a new user or group is in use.
var ErrExists = errors.New("the name is in use")

// State is the replicated state.
type State interface {
	View(func(*state.View) error) error
	Queued(afterUs int64, limit int) []*state.ActiveJob
	OpenAttempts(site string) []state.OpenAttempt
}

// Config wires a Service.
type Config struct {
	Log      command.Log
	State    State
	Accounts *state.Accounts
	Guard    *auth.Guard
	Logger   *slog.Logger
	// LoginKey signs the logins of programs. All nodes of a cluster have the same one.
	LoginKey []byte
	// WallClock is this node's wall clock.
	WallClock func() time.Time
	// Providers are those at which users can log in.
	Providers []*openid.Provider
}

// Service changes and lists accounts.
type Service struct {
	cfg    Config
	logins *loginCounter
}

// New returns a Service.
func New(cfg Config) *Service { return &Service{cfg: cfg, logins: newLoginCounter()} }

// propose applies a change that p may make.
func (s *Service) propose(ctx context.Context, p auth.Principal, body proto.Message) error {
	result, err := s.cfg.Log.Propose(ctx, p.Command(body))
	if err != nil {
		return err
	}
	if result.Code == command.Result_EXISTS {
		return fmt.Errorf("%w: %s", ErrExists, result.Message)
	}
	return result.Err()
}

// read returns the accounts with all acknowledged changes, if p may do something with an object.
func (s *Service) read(ctx context.Context, p auth.Principal, a auth.Action, o auth.Object) (*state.Accounts, error) {
	if err := s.cfg.Guard.Allow(p, a, o); err != nil {
		return nil, err
	}
	return s.cfg.Accounts, s.cfg.Log.WaitRead(ctx)
}

// Users returns all users but the removed ones, by name.
func (s *Service) Users(ctx context.Context, p auth.Principal) ([]*state.User, error) {
	a, err := s.read(ctx, p, auth.ReadAccounts, auth.Cluster)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(a.Users(), func(u *state.User) bool { return u.RemovedUs > 0 }), nil
}

// Account is a user with its limits, and what its jobs use of them.
type Account struct {
	User                *state.User // nil for anonymous
	MaxJobs, MaxBytes   int64       // 0: no limit
	UsedJobs, UsedBytes int64
	DefinitionBytes     int64 // the part of UsedBytes for files of definitions
	CoreSeconds         int64 // of the last weeks; see state.Usage
	PackageBytes        int64 // the part of UsedBytes for packages

	MaxRunSeconds int64 // 0: no limit
	Month         state.MonthlyHours
}

// Account returns the account of a user; an empty name is anonymous. Users can read their own one; with a
// token that is limited to codes, only its name and limits.
func (s *Service) Account(ctx context.Context, p auth.Principal, name string) (*Account, error) {
	if name != p.Owner() {
		if err := s.cfg.Guard.Allow(p, auth.ReadAccounts, auth.Cluster); err != nil {
			return nil, err
		}
	}
	if err := s.cfg.Log.WaitRead(ctx); err != nil {
		return nil, err
	}
	a := &Account{User: s.cfg.Accounts.User(name)}
	if !auth.OwnerOf(name).Anonymous && a.User == nil {
		return nil, fmt.Errorf("%w: there is no user %.150q", command.ErrNotFound, name)
	}
	if a.User != nil && s.cfg.Guard.Allow(p, auth.ReadOwnAccount, auth.Cluster) != nil {
		a.User = &state.User{Name: name}
	}
	a.MaxJobs, a.MaxBytes = s.cfg.Accounts.Limits(name)
	a.MaxRunSeconds = s.cfg.Accounts.MaxRunSeconds(name, nil)
	err := s.cfg.State.View(func(v *state.View) error {
		used, err := v.Usage(name)
		a.UsedJobs, a.UsedBytes, a.DefinitionBytes = used.GetJobs(), used.GetBytes(), used.GetDefinitionBytes()
		a.PackageBytes = used.GetPackageBytes()
		if err != nil {
			return err
		}
		a.Month, err = v.MonthlyHours(s.cfg.Accounts, name, state.MonthOf(s.cfg.WallClock()))
		if err != nil {
			return err
		}
		a.CoreSeconds, err = v.CoreSeconds(name)
		return err
	})
	return a, err
}

// SaveUser creates a user, or changes the fields that are set. It fails with ErrExists or command.ErrNotFound.
func (s *Service) SaveUser(ctx context.Context, p auth.Principal, change *command.SaveUser) error {
	if err := s.cfg.Guard.Allow(p, auth.ManageAccounts, auth.Cluster); err != nil {
		return err
	}
	if err := CheckEmail(change.GetEmail()); err != nil {
		return err
	}
	return s.propose(ctx, p, change)
}

// CheckEmail checks the email address of a user, which may be empty.
func CheckEmail(email string) error {
	if email == "" {
		return nil
	}
	if parsed, err := mail.ParseAddress(email); err != nil || parsed.Address != email {
		return fmt.Errorf("%w: %.100q is not an email address; write it as in ada@example.org", command.ErrInvalid, email)
	}
	return nil
}

// Groups returns all groups, by name.
func (s *Service) Groups(ctx context.Context, p auth.Principal) ([]*state.Group, error) {
	a, err := s.read(ctx, p, auth.ReadAccounts, auth.Cluster)
	if err != nil {
		return nil, err
	}
	return a.Groups(), nil
}

// SaveGroup creates a group, or changes the fields that are set. It fails with ErrExists or command.ErrNotFound.
func (s *Service) SaveGroup(ctx context.Context, p auth.Principal, change *command.SaveGroup) error {
	if err := s.cfg.Guard.Allow(p, auth.ManageAccounts, auth.Cluster); err != nil {
		return err
	}
	return s.propose(ctx, p, change)
}

// DeleteGroup removes a group from its members, deletes it, and returns who the members were. It fails with
// command.ErrInvalid if access rules name the group.
func (s *Service) DeleteGroup(ctx context.Context, p auth.Principal, name string) (members []string, err error) {
	a, err := s.read(ctx, p, auth.ManageAccounts, auth.Cluster)
	if err != nil {
		return nil, err
	}
	for _, u := range a.Users() {
		if slices.Contains(u.Memberships(), name) {
			members = append(members, u.Name)
		}
	}
	for {
		result, err := command.Do(ctx, s.cfg.Log, p.Command(&command.DeleteGroup{Name: name}))
		if err != nil || result.Done {
			return members, err
		}
	}
}

// Limits of all anonymous callers together, until an operator changes them.
const (
	anonymousJobs  = 20
	anonymousBytes = 10e9
)

// LimitAnonymous gives anonymous callers a limit, unless there is one or an operator has removed it.
func (s *Service) LimitAnonymous(ctx context.Context) error {
	exists := func(g *state.Group) bool { return g.Name == state.GroupAnonymous }
	if slices.ContainsFunc(s.cfg.Accounts.Groups(), exists) {
		return nil
	}
	return s.propose(ctx, auth.Principal{Name: command.PrincipalLeader}, &command.SaveGroup{
		Name: state.GroupAnonymous, MaxJobs: proto.Int64(anonymousJobs), MaxBytes: proto.Int64(anonymousBytes),
	})
}

// mayManage decides whether p may choose who uses a definition or a site, and close it.
func (s *Service) mayManage(p auth.Principal, kind command.SetAccess_Kind, name string) error {
	if kind == command.SetAccess_SITE {
		return s.cfg.Guard.Allow(p, auth.ManageSite, auth.Site(name))
	}
	return s.cfg.Guard.Allow(p, auth.ManageDefinition, auth.Definition(name))
}

// Rules returns the access rules of the definitions and sites that have one. Users without a right to read all see
// those of the definitions and sites that they manage.
func (s *Service) Rules(ctx context.Context, p auth.Principal) ([]*state.Access, error) {
	refusal := s.cfg.Guard.Allow(p, auth.ReadAccounts, auth.Cluster)
	if refusal != nil && p.Anonymous {
		return nil, refusal
	}
	if err := s.cfg.Log.WaitRead(ctx); err != nil {
		return nil, err
	}
	rules := s.cfg.Accounts.Rules()
	if refusal != nil {
		rules = slices.DeleteFunc(rules, func(r *state.Access) bool { return s.mayManage(p, r.Kind, r.Name) != nil })
	}
	return rules, nil
}

// SetAccess sets who may use a definition or a site.
func (s *Service) SetAccess(ctx context.Context, p auth.Principal, rule *command.SetAccess) error {
	if err := s.mayManage(p, rule.Kind, rule.Name); err != nil {
		return err
	}
	rule.ByOperator = rule.Kind == command.SetAccess_DEFINITION && s.cfg.Guard.Stops(p)
	return s.propose(ctx, p, rule)
}

// SetClosed drains a site or closes a definition, or ends that.
func (s *Service) SetClosed(ctx context.Context, p auth.Principal, change *command.SetClosed) error {
	if err := s.mayManage(p, change.Kind, change.Name); err != nil {
		return err
	}
	change.ByOperator = change.Kind == command.SetAccess_DEFINITION && s.cfg.Guard.Stops(p)
	return s.propose(ctx, p, change)
}

// NewToken is a request for a token.
type NewToken struct {
	User    string
	Name    string    // what it is for
	Scope   string    // state.Scope…
	Expires time.Time // zero: never
	// OrEarlier ends the token with the one that the caller uses, if that ends before Expires. Default: this is refused.
	OrEarlier bool
	// SHA256 is the hash of a token that a program has made. Default: a new token.
	SHA256 []byte
	// Application makes it the token of an application instead of User, for these Codes. It does not end with the
	// caller's token, because a portal must not stop when an operator logs out.
	Application string
	Codes       []string
}

// Tokens returns the tokens of a user, also ended ones. Without a name it returns those of all users.
func (s *Service) Tokens(ctx context.Context, p auth.Principal, user string) ([]*state.Token, error) {
	action, object := auth.ManageTokens, auth.User(user)
	if user == "" {
		action, object = auth.ReadAccounts, auth.Cluster
	}
	a, err := s.read(ctx, p, action, object)
	if err != nil {
		return nil, err
	}
	return a.Tokens(user), nil
}

// AddToken adds a token and returns it with its record. Only its hash is stored. If there was a token with r.SHA256, it
// returns the record of that one.
func (s *Service) AddToken(ctx context.Context, p auth.Principal, r NewToken) (string, *state.Token, error) {
	with := s.accessToken(p)
	if r.Application != "" {
		r.User, with = state.ApplicationPrefix+r.Application, ""
	}
	if err := s.cfg.Guard.Allow(p, auth.ManageTokens, auth.User(r.User)); err != nil {
		return "", nil, err
	}
	if r.User == "" {
		return "", nil, fmt.Errorf("%w: a token belongs to a user, and you are not logged in as one; "+
			"name a user, or use the server without a token", command.ErrInvalid)
	}
	if err := checkApplication(r); err != nil {
		return "", nil, err
	}
	token := ""
	if r.SHA256 == nil {
		token = rand.Text()
		sum := sha256.Sum256([]byte(token))
		r.SHA256 = sum[:]
	}
	if end := s.cfg.Accounts.Token(with).GetExpiresUs(); end > 0 && (r.Expires.IsZero() || r.Expires.UnixMicro() > end) {
		if !r.OrEarlier {
			return "", nil, fmt.Errorf("%w: a new token cannot be valid for longer than the token that you are "+
				"using, which expires at %s",
				command.ErrInvalid, time.UnixMicro(end).UTC().Format(time.RFC3339))
		}
		r.Expires = time.UnixMicro(end)
	}
	body := &command.AddToken{
		Id: newTokenID(), User: r.User, Name: r.Name, Sha256: r.SHA256, Scope: r.Scope, CreatedWith: with, Codes: r.Codes,
	}
	if !r.Expires.IsZero() {
		if !r.Expires.After(s.cfg.WallClock()) {
			return "", nil, fmt.Errorf("%w: the token would expire in the past", command.ErrInvalid)
		}
		body.ExpiresUs = r.Expires.UnixMicro()
	}
	if err := s.propose(ctx, p, body); err != nil {
		return "", nil, err
	}
	if err := s.cfg.Log.WaitRead(ctx); err != nil {
		return "", nil, err
	}
	return token, s.cfg.Accounts.TokenByHash([sha256.Size]byte(r.SHA256)), nil
}

// accessToken returns the id of the access token that p uses, or with which p logged in; empty if p used a password.
func (s *Service) accessToken(p auth.Principal) string {
	if t := s.cfg.Accounts.Token(p.Token); t.GetSession() != nil {
		return t.CreatedWith
	}
	return p.Token
}

// States of a token.
const (
	TokenValid   = "valid"
	TokenExpired = "expired"
	TokenRevoked = "revoked"
)

// TokenState returns whether a token can be used: TokenValid, TokenExpired or TokenRevoked.
func (s *Service) TokenState(t *state.Token) string {
	switch {
	case s.cfg.Accounts.IsRevoked(t), s.cfg.Accounts.User(t.User).GetRemovedUs() > 0:
		return TokenRevoked
	case t.ExpiresUs > 0 && t.ExpiresUs <= s.cfg.WallClock().UnixMicro():
		return TokenExpired
	}
	return TokenValid
}

func newTokenID() string { return strings.ToLower(rand.Text()[:10]) }

// RevokeToken ends a token for ever, with those that were created with it. If it does not exist, or p may not revoke
// it, the error is command.ErrNotFound.
// Every token can revoke itself, whatever its scope is.
func (s *Service) RevokeToken(ctx context.Context, p auth.Principal, id string) error {
	if err := s.cfg.Log.WaitRead(ctx); err != nil {
		return err
	}
	token := s.cfg.Accounts.Token(id)
	if token == nil || id != p.Token && s.cfg.Guard.Allow(p, auth.ManageTokens, auth.User(token.User)) != nil {
		return fmt.Errorf("%w: there is no token %.20q that you may revoke", command.ErrNotFound, id)
	}
	return s.propose(ctx, p, &command.RevokeToken{User: token.User, Id: id})
}

// AddConfigured adds the tokens of the configuration that the state has never known, with their users. It warns of
// tokens that are valid although they are not in the configuration any more, and of those that belong to another user:
// who knows the hash before the first start can add the token to an own account.
func (s *Service) AddConfigured(ctx context.Context, tokens []auth.Token) error {
	configured := map[[sha256.Size]byte]bool{}
	for _, t := range tokens {
		raw, err := hex.DecodeString(t.SHA256)
		if _, problem := t.Check(); err != nil || problem != "" {
			return fmt.Errorf("token of %q: %s", t.Name, problem)
		}
		sum := [sha256.Size]byte(raw)
		configured[sum] = true
		if known := s.cfg.Accounts.TokenByHash(sum); known != nil {
			if known.User != t.Name {
				s.cfg.Logger.Error("a token in the configuration belongs to another user; create a new token for "+
					"this user", "user", t.Name,
					"belongs to", known.User, "token", known.Id)
			}
			continue
		}
		err = s.propose(ctx, auth.Principal{Name: command.PrincipalLeader}, &command.AddToken{
			Id: newTokenID(), User: t.Name, Name: "from the configuration", Sha256: raw, Scope: state.ScopeAll,
			Configured: true, Operator: t.Operator,
		})
		if err != nil {
			return fmt.Errorf("add the token of %s: %w", t.Name, err)
		}
	}

	for _, t := range s.cfg.Accounts.Tokens("") {
		if t.Configured && t.RevokedUs == 0 && !configured[[sha256.Size]byte(t.Sha256)] {
			s.cfg.Logger.Warn("a token is valid although it is not in the configuration any more", "user", t.User,
				"token", t.Id, "revoke it with", "consort token revoke "+t.Id)
		}
	}
	return nil
}
