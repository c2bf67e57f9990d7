package accounts

import (
	"context"
	"fmt"
	"strings"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/ids"
)

// PortalTokenLife is how long the page of a portal can act for a user: a working day.
const PortalTokenLife = 8 * time.Hour

// NewPortalToken lets the page of a portal run some codes for p, and read p's jobs of these codes. The token ends after
// PortalTokenLife, or with the login of p. The caller has checked that the origin is listed, and that the user agrees.
func (s *Service) NewPortalToken(
	ctx context.Context, p auth.Principal, origin string, codes []string,
) (token string, expires time.Time, err error) {
	if err := s.AllowPortalToken(p, codes); err != nil {
		return "", time.Time{}, err
	}
	c := &command.StartSession{
		User: p.Name, Method: state.LoginByPortal, Client: p.Client, Token: p.Token, Origin: origin, Codes: codes,
	}
	if token, err = s.startSession(ctx, c, PortalTokenLife); err != nil {
		return "", time.Time{}, err
	}
	return token, time.UnixMicro(s.cfg.Accounts.Token(c.Id).GetExpiresUs()), nil
}

// AllowPortalToken checks whether p can give a token for codes to the page of a portal. The names are not aliases.
func (s *Service) AllowPortalToken(p auth.Principal, codes []string) error {
	switch {
	case p.Anonymous:
		return auth.ErrUnauthenticated
	case s.cfg.Guard.Codes(p) != nil: // or a token could renew itself
		return auth.ErrForbidden
	}
	for _, code := range codes {
		if ids.IsScript(code) {
			return fmt.Errorf("%w: portals cannot use scripts", auth.ErrForbidden)
		}
		if err := s.cfg.Guard.Allow(p, auth.CreateJob, auth.Definition(code)); err != nil {
			return fmt.Errorf("run %s: %w", code, err)
		}
	}
	return nil
}

// checkApplication checks the parts of a request that are for the token of an application.
func checkApplication(r NewToken) error {
	application, isApplication := strings.CutPrefix(r.User, state.ApplicationPrefix)
	switch {
	case !isApplication && len(r.Codes) > 0:
		return fmt.Errorf("%w: only an application's token can be limited to a list of codes; name the application",
			command.ErrInvalid)
	case !isApplication:
		return nil
	case !state.ValidApplication(application):
		return fmt.Errorf("%w: %.80q cannot be the name of an application; use lower-case letters, digits and hyphens, "+
			"and not %s or %s", command.ErrInvalid, application, state.GroupUsers, state.GroupAnonymous)
	case len(r.Codes) == 0:
		return fmt.Errorf("%w: name the codes that the users of the application %s may run", command.ErrInvalid, application)
	}
	return nil
}

// AddApplicationUser creates the user p at its first call, if p is one for whom an application acts.
func (s *Service) AddApplicationUser(ctx context.Context, p auth.Principal) error {
	application := s.cfg.Accounts.Token(p.Token).Application()
	if application == "" || s.cfg.Accounts.User(p.Name) != nil {
		return nil
	}
	if err := s.propose(ctx, p, &command.AddApplicationUser{User: p.Name, Application: application}); err != nil {
		return fmt.Errorf("create the user %s: %w", p.Name, err)
	}
	return s.cfg.Log.WaitRead(ctx)
}
