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
)

// invitationLife is how long a user can set the first password.
const invitationLife = 7 * 24 * time.Hour

// ErrInvitation is returned for an invitation that cannot be used.
var ErrInvitation = errors.New("this link was already used or has expired; ask an operator for a new one")

// Invite returns a secret with which a user can set a password once, and when it expires. Only operators can do this.
func (s *Service) Invite(ctx context.Context, p auth.Principal, user string) (string, time.Time, error) {
	if err := s.cfg.Guard.Allow(p, auth.ManageAccounts, auth.Cluster); err != nil {
		return "", time.Time{}, err
	}
	secret, expires := rand.Text(), s.cfg.WallClock().Add(invitationLife)
	sum := sha256.Sum256([]byte(secret))
	err := s.propose(ctx, p, &command.InviteUser{User: user, Sha256: sum[:], ExpiresUs: expires.UnixMicro()})
	return secret, expires, err
}

// Invited returns the user of an invitation. It fails with ErrInvitation.
func (s *Service) Invited(ctx context.Context, secret string) (user string, err error) {
	if err := s.cfg.Log.WaitRead(ctx); err != nil {
		return "", err
	}
	u := s.cfg.Accounts.UserByInvitation(sha256.Sum256([]byte(secret)))
	if u == nil || u.Disabled || u.Invitation.ExpiresUs <= s.cfg.WallClock().UnixMicro() {
		return "", ErrInvitation
	}
	return u.Name, nil
}

// NewPassword is a request for a password. It ends all sessions of the user.
type NewPassword struct {
	Password string
	// EndTokens also ends the access tokens and the logins of programs, except tokens from the configuration.
	EndTokens bool
}

// AcceptInvitation sets the password of an invited user. It fails with ErrInvitation or
// auth.ErrWeakPassword.
func (s *Service) AcceptInvitation(
	ctx context.Context, secret string, n NewPassword, client string,
) (user string, err error) {
	if user, err = s.Invited(ctx, secret); err != nil {
		return "", err
	}
	sum := sha256.Sum256([]byte(secret))
	p := auth.Principal{Name: user, Client: client}
	return user, s.setPassword(ctx, p, n, &command.SetPassword{InvitationSha256: sum[:]})
}

// ChangePassword changes the password of p, who must know the old one. Its errors are those of Guard.CheckPassword, and
// auth.ErrWeakPassword.
func (s *Service) ChangePassword(ctx context.Context, p auth.Principal, old string, n NewPassword) error {
	if err := s.cfg.Guard.Allow(p, auth.ManageTokens, auth.User(p.Name)); err != nil {
		return err
	}
	if _, err := s.cfg.Guard.CheckPassword(ctx, p.Name, old, p.Client, s.cfg.WallClock()); err != nil {
		return err
	}
	return s.setPassword(ctx, p, n, new(command.SetPassword))
}

func (s *Service) setPassword(ctx context.Context, p auth.Principal, n NewPassword, c *command.SetPassword) error {
	hash, err := s.cfg.Guard.HashNewPassword(ctx, p.Name, n.Password)
	if err != nil {
		return err
	}
	c.User, c.Hash, c.EndTokens = p.Name, hash, n.EndTokens
	if err := s.propose(ctx, p, c); err != nil {
		return fmt.Errorf("set the password: %w", err)
	}
	return s.cfg.Log.WaitRead(ctx)
}
