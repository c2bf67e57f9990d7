package httperror

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/definitions"
	"consort/coordinator/jobs"
	"consort/coordinator/replica"
)

func TestClassify(t *testing.T) {
	for _, c := range []struct {
		err    error
		status int
		code   string
	}{
		{BadRequest("x"), 400, "invalid"},
		{NotFound("x"), 404, "not-found"},
		{TooLarge("x"), 413, "too-large"},
		{auth.ErrUnauthenticated, 401, "unauthenticated"},
		{auth.ErrForbidden, 403, "forbidden"},
		{command.ErrIllegalPhase, 403, "illegal-phase"},
		{jobs.ErrMissing, 403, "missing-parameters"},
		{command.ErrKeyConflict, 409, "conflict"},
		{command.ErrNotFound, 404, "not-found"},
		{definitions.ErrNotFound, 404, "not-found"},
		{content.ErrDiskLow, 503, "no-room"},
		{replica.ErrUnknown, 503, "unknown"},
		{context.Canceled, 503, "busy"},
		{fiber.ErrMethodNotAllowed, 405, "method-not-allowed"},
		{fiber.ErrNotFound, 404, "not-found"},
		{errors.New("secret"), 500, "internal"},
	} {
		got := Classify(fmt.Errorf("do it: %w", c.err))
		if got.Status != c.status || got.Code != c.code || got.Message == "" {
			t.Errorf("%v: %+v", c.err, got)
		}
		if got.Challenge != (c.status == http.StatusUnauthorized) ||
			(got.RetryAfter > 0) != (c.status == http.StatusServiceUnavailable) {
			t.Errorf("%v: %+v", c.err, got)
		}
		if strings.Contains(got.Message, "secret") {
			t.Errorf("%v: %s", c.err, got.Message)
		}
	}
}

// TestMessages checks that messages of libraries are replaced, and that all errors about a missing job are the same.
func TestMessages(t *testing.T) {
	for _, c := range []struct {
		err  error
		want string
	}{
		{command.ErrNotFound, "there is no such job"},
		{NoSuchJob(), "there is no such job"},
		{fmt.Errorf("%w: no such input file", command.ErrNotFound), "not found: no such input file"},
		{fiber.NewError(400, "error when reading request headers: GET /secret"), "malformed HTTP request"},
		{fiber.NewError(431, "secret"), "the header of the request is too large"},
		{fiber.NewError(408, "secret"), "the request arrived too slowly"},
		{fiber.NewError(413, "secret"), "the body of the request is too large"},
		{fiber.NewError(502, "secret"), "Bad Gateway"},
	} {
		if got := Classify(c.err).Message; got != c.want {
			t.Errorf("%v: %q, want %q", c.err, got, c.want)
		}
	}
}
