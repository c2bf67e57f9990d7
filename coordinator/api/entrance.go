package api

import (
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/definitions"
	"consort/coordinator/provenance"
	"consort/shared/definition"
	"consort/shared/uws"
)

// This file has what VO clients need of all their routes: further addresses, challenges, and labels of errors.

// enter gives a request below /auth or /vo to the route that serves it, so that each handler has one route.
func enter(c *fiber.Ctx) error {
	sent := c.Path()
	plain, entrance := uws.PlainPath(sent)
	request.GetInfo(c).Entrance = entrance
	if plain == sent {
		return c.Next()
	}

	c.Path(plain)
	defer c.Path(sent) // for the log, and because answerExpect handles a request twice
	return c.Next()
}

// challengedPaths are the paths, with all below them, whose clients may send their password only after a 401.
var challengedPaths = []string{"/rest", "/sync", "/descriptor", uws.ServicePrefix}

// errGuest is the same for all causes, so that it does not show which codes exist.
var errGuest = fmt.Errorf("%w. Guests also get this answer for a code that does not exist", auth.ErrUnauthenticated)

// challengeGuests answers 401 where a login might change the answer.
func (s *Server) challengeGuests(c *fiber.Ctx) error {
	info := request.GetInfo(c)
	if !info.Principal.Anonymous {
		return c.Next()
	}
	if info.Entrance.Login {
		return fmt.Errorf("%w. Addresses below %s are only for users who log in", auth.ErrUnauthenticated, uws.LoginPrefix)
	}

	path := c.Path()
	isBelowPrefix := func(prefix string) bool { return isBelow(path, prefix) }
	isChallenged := s.cfg.Former.has(path) || slices.ContainsFunc(challengedPaths, isBelowPrefix)
	err := c.Next()
	if err == nil || !isChallenged || !info.CanLogin || info.Principal.Unrestricted {
		return err
	}

	switch {
	case errors.Is(err, definitions.ErrNotFound), errors.Is(err, auth.ErrUnauthenticated),
		errors.Is(err, provenance.ErrNeedsLogin):
		return errGuest
	case hasProblem(err, func(p definition.Problem) bool { return p.Hidden }):
		return fmt.Errorf("%w. Without a login: %w", auth.ErrUnauthenticated, err)
	}
	return err
}

func hasProblem(err error, is func(definition.Problem) bool) bool {
	return slices.ContainsFunc(httperror.Problems(err), is)
}

// errorLabel returns the word with which the text of an error begins at a code's service (SODA 1.0, section 5.2).
func errorLabel(status int, err error) string {
	switch {
	case status == http.StatusUnauthorized:
		return "AuthenticationError"
	case status == http.StatusForbidden:
		return "AuthorizationError"
	case status == http.StatusServiceUnavailable, status == http.StatusTooManyRequests:
		return "ServiceUnavailable"
	case status >= http.StatusInternalServerError, status == http.StatusConflict:
		return "Error"
	case hasProblem(err, func(p definition.Problem) bool { return p.Repeated }):
		return "MultiValuedParamNotSupported"
	}
	return "UsageError"
}
