package accounts

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
)

// NewSession logs a user in, whose identity the caller has verified by a method (state.LoginBy…). It records the login.
// client is the address of the client. The session that it returns is for a cookie, and can also be sent as a bearer
// token. It ends after auth.SessionLife.
func (s *Service) NewSession(ctx context.Context, user, method, client string) (string, error) {
	if u := s.cfg.Accounts.User(user); u == nil || u.Disabled {
		return "", fmt.Errorf("%w: the account does not exist or is disabled", auth.ErrBadCredentials)
	}
	return s.startSession(ctx, &command.StartSession{User: user, Method: method, Client: client}, auth.SessionLife)
}

// LoginByPassword starts a session. Its errors are those of Guard.CheckPassword.
func (s *Service) LoginByPassword(ctx context.Context, user, password, client string) (string, error) {
	if _, err := s.cfg.Guard.CheckPassword(ctx, user, password, client, s.cfg.WallClock()); err != nil {
		s.RecordResult(ctx, Login{User: user, Method: state.LoginByPassword, Client: client}, err)
		return "", err
	}
	return s.NewSession(ctx, user, state.LoginByPassword, client)
}

// LoginByToken starts a session with the rights of an access token. It ends when the token ends.
func (s *Service) LoginByToken(ctx context.Context, token, client string) (string, error) {
	p, err := s.cfg.Guard.CheckToken(token, client, s.cfg.WallClock())
	if err == nil && s.cfg.Accounts.Token(p.Token).GetSession() != nil {
		err = fmt.Errorf("%w: this token belongs to a login session, and is not an access token", auth.ErrBadCredentials)
	}
	if err != nil {
		s.RecordResult(ctx, Login{User: p.Name, Method: state.LoginByToken, Client: client}, err)
		return "", err
	}
	return s.startSession(ctx, &command.StartSession{
		User: p.Name, Method: state.LoginByToken, Client: client, Token: p.Token,
	}, auth.SessionLife)
}

// RecordResult records a login that returned err. Errors that are not about the credentials are not recorded.
func (s *Service) RecordResult(ctx context.Context, l Login, err error) {
	var retry *auth.RetryError
	l.Failed = errors.Is(err, auth.ErrBadCredentials) || errors.As(err, &retry)
	if err == nil || l.Failed {
		s.RecordLogin(ctx, l)
	}
}

// startSession completes and proposes c, and returns the session.
func (s *Service) startSession(ctx context.Context, c *command.StartSession, life time.Duration) (string, error) {
	session := rand.Text()
	sum := sha256.Sum256([]byte(session))
	c.Id, c.Sha256, c.ExpiresUs = newTokenID(), sum[:], s.cfg.WallClock().Add(life).UnixMicro()
	if err := s.propose(ctx, auth.Principal{Name: c.User, Client: c.Client}, c); err != nil {
		return "", fmt.Errorf("start a session: %w", err)
	}
	s.RecordLogin(ctx, Login{User: c.User, Method: c.Method, Client: c.Client})
	return session, s.cfg.Log.WaitRead(ctx)
}

// Logout ends a session. It is no error if it has ended already.
func (s *Service) Logout(ctx context.Context, session string) error {
	p, err := s.cfg.Guard.Session(session, s.cfg.WallClock())
	if err != nil {
		return nil
	}
	return s.propose(ctx, p, &command.RevokeToken{User: p.Name, Id: p.Token})
}
