package accounts

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/openid"
	"consort/coordinator/state"
)

var (
	// ErrNoAccount is returned if somebody logged in at an OpenID Connect provider and has no account here.
	ErrNoAccount = errors.New("no account on this server is connected to this login. If you have an account, log " +
		"in another way and connect this login on your account page. Otherwise ask the operator for an invitation")
	// ErrDisabled is returned for the user of a disabled account.
	ErrDisabled = errors.New("your account on this server is disabled; ask its operator")
	// ErrIdentityTaken is returned if an identity cannot be connected because another user has it.
	ErrIdentityTaken = errors.New("this login is connected to another account on this server; disconnect it there " +
		"first, or ask the operator")
	// ErrOtherIdentity is returned if a user has another identity at the same provider.
	ErrOtherIdentity = errors.New("your account is connected to another login at this provider; disconnect that " +
		"login first, or ask the operator")
)

// UnconfirmedError is returned instead of connecting an identity that the person at the browser has not confirmed.
type UnconfirmedError struct {
	User string // who would be connected
}

func (e *UnconfirmedError) Error() string { return "the login must be confirmed for " + e.User }

// FindOpenID returns the name of the user who logged in at an OpenID Connect provider. It is the user who is connected
// with the identity. The first login connects it with the user who has its verified e-mail address, which only
// operators can set. If there is none, it creates a user, or fails with ErrNoAccount.
//
// The names at the provider only count for new users. Otherwise somebody could get the account of another person by
// choosing the same name.
func (s *Service) FindOpenID(ctx context.Context, id openid.Identity) (string, error) {
	if err := s.cfg.Log.WaitRead(ctx); err != nil {
		return "", err
	}
	connected := s.connectedUser(id.Subject)
	user := cmp.Or(connected, s.userByEmail(id))
	switch {
	case user.GetDisabled():
		return "", fmt.Errorf("%w: %s", ErrDisabled, user.Name)
	case connected != nil:
		return connected.Name, nil
	case user != nil:
		return user.Name, s.connect(ctx, auth.Principal{Name: user.Name}, id, nil)
	case !id.CreateUser:
		return "", ErrNoAccount
	}

	name, err := s.newUserName(id)
	if err != nil {
		return "", err
	}
	err = s.propose(ctx, auth.Principal{Name: name}, &command.ConnectOpenID{
		User: name, Subject: id.Subject, Create: true, FullName: id.FullName, Email: id.Email,
	})
	if err != nil {
		return "", fmt.Errorf("create the user %s: %w", name, err)
	}
	return name, s.cfg.Log.WaitRead(ctx)
}

// ConnectByEmail is FindOpenID for an identity that is not connected yet. So a confirmation works only once.
func (s *Service) ConnectByEmail(ctx context.Context, id openid.Identity) (string, error) {
	if err := s.cfg.Log.WaitRead(ctx); err != nil {
		return "", err
	}
	if s.connectedUser(id.Subject) != nil {
		return "", fmt.Errorf("%w: the identity is connected already", openid.ErrEnded)
	}
	return s.FindOpenID(ctx, id)
}

// LastOpenIDLogin returns when the newest session began through a provider, or zero. A session does not name its
// provider, so only the users count who have no other identity.
func (s *Service) LastOpenIDLogin(issuer string) time.Time {
	var lastUs int64
	for _, u := range s.cfg.Accounts.Users() {
		if u.OpenIDSubjectAt(issuer) == "" || len(u.OpenIDSubjects()) > 1 {
			continue
		}
		for _, t := range s.cfg.Accounts.Tokens(u.Name) {
			if t.GetSession().GetMethod() == state.LoginByOpenID {
				lastUs = max(lastUs, t.CreatedUs)
			}
		}
	}
	return state.Time(lastUs)
}

// connectedUser returns the user who is connected with an identity, or nil.
func (s *Service) connectedUser(subject string) *state.User {
	for _, u := range s.cfg.Accounts.Users() {
		if slices.Contains(u.OpenIDSubjects(), subject) {
			return u
		}
	}
	return nil
}

// userByEmail returns the only user with the verified address of an identity, unless this user has another identity
// at the same provider.
func (s *Service) userByEmail(id openid.Identity) *state.User {
	users := s.usersWithEmail(id.Email)
	if len(users) != 1 || users[0].OpenIDSubjectAt(state.IssuerOf(id.Subject)) != "" {
		return nil
	}
	return users[0]
}

func (s *Service) usersWithEmail(address string) (users []*state.User) {
	for _, u := range s.cfg.Accounts.Users() {
		if address != "" && lowerASCII(u.Email) == lowerASCII(address) {
			users = append(users, u)
		}
	}
	return users
}

// connect connects p with an identity. The caller has proof that the person at the browser may use p's account. Unless
// that person has confirmed the identity, it fails with UnconfirmedError.
func (s *Service) connect(ctx context.Context, p auth.Principal, id openid.Identity, invitation []byte) error {
	user := s.cfg.Accounts.User(p.Name)
	if holder := s.connectedUser(id.Subject); holder != nil && holder.Name != p.Name {
		return fmt.Errorf("%w: %s", ErrIdentityTaken, holder.Name)
	}
	if old := user.OpenIDSubjectAt(state.IssuerOf(id.Subject)); old != "" && old != id.Subject {
		return fmt.Errorf("%w: %s", ErrOtherIdentity, p.Name)
	}
	if !id.IsConfirmed {
		return &UnconfirmedError{User: p.Name}
	}
	err := s.propose(ctx, p, &command.ConnectOpenID{
		User: p.Name, Subject: id.Subject, Add: user.GetOidcSubject() != "", InvitationSha256: invitation,
	})
	if err != nil {
		return fmt.Errorf("connect %s with the login server: %w", p.Name, err)
	}
	return s.cfg.Log.WaitRead(ctx)
}

// ConnectInvited connects an invited user with an identity, and returns the user's name. This uses the invitation up.
// It fails with ErrInvitation, ErrIdentityTaken or ErrOtherIdentity.
func (s *Service) ConnectInvited(
	ctx context.Context, secret string, id openid.Identity, client string,
) (string, error) {
	user, err := s.Invited(ctx, secret)
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256([]byte(secret))
	return user, s.connect(ctx, auth.Principal{Name: user, Client: client}, id, sum[:])
}

// ConnectionTicket returns what p needs for ConnectOwn. Only this session can use it, so a page of somebody else cannot
// make a browser connect an identity. It is "" if p may not change its identities: after a login with an access token,
// a new identity would outlast the token and its limits.
func (s *Service) ConnectionTicket(p auth.Principal) string {
	if s.cfg.Accounts.Token(p.Token).GetSession() == nil || s.accessToken(p) != "" {
		return ""
	}
	mac := hmac.New(sha256.New, s.cfg.LoginKey)
	mac.Write([]byte("connection of " + p.Token))
	return hex.EncodeToString(mac.Sum(nil))
}

// ConnectOwn connects a user who is logged in with an identity, and sets the groups from there. It fails with
// openid.ErrEnded, ErrIdentityTaken or ErrOtherIdentity.
func (s *Service) ConnectOwn(ctx context.Context, p auth.Principal, ticket string, id openid.Identity) error {
	if own := s.ConnectionTicket(p); own == "" || !hmac.Equal([]byte(own), []byte(ticket)) {
		return fmt.Errorf("%w: connecting this login was started in another session; start again from your "+
			"account page", openid.ErrEnded)
	}
	if err := s.connect(ctx, p, id, nil); err != nil {
		return err
	}
	return s.SetProviderGroups(ctx, id, p.Client)
}

// DisconnectOwn removes the identity of p at one provider. It refuses to remove the last way to log in.
func (s *Service) DisconnectOwn(ctx context.Context, p auth.Principal, issuer string) error {
	user := s.cfg.Accounts.User(p.Name)
	switch {
	case s.ConnectionTicket(p) == "":
		return fmt.Errorf("%w: first log in with a password or through a login provider", auth.ErrForbidden)
	case user.OpenIDSubjectAt(issuer) == "":
		return nil
	case user.PasswordHash == "" && len(user.OpenIDSubjects()) == 1:
		return fmt.Errorf("%w: this is your only way to log in; connect another login first, or ask the operator",
			command.ErrInvalid)
	}
	body := &command.ConnectOpenID{User: p.Name}
	if len(user.OpenIDSubjects()) > 1 {
		body.OnlyIssuer = issuer
	}
	return s.propose(ctx, p, body)
}

// lowerASCII changes only the letters A to Z. Unicode has other letters with the same lower case, such as the long s, and
// an address with them belongs to somebody else.
func lowerASCII(address string) string {
	return strings.Map(func(r rune) rune {
		if r >= 'A' && r <= 'Z' {
			return r + 'a' - 'A'
		}
		return r
	}, address)
}

// DisconnectOpenID removes all identities of a user, who can then be connected with others.
func (s *Service) DisconnectOpenID(ctx context.Context, p auth.Principal, user string) error {
	if err := s.cfg.Guard.Allow(p, auth.ManageAccounts, auth.Cluster); err != nil {
		return err
	}
	return s.propose(ctx, p, &command.ConnectOpenID{User: user})
}
