package api

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// portalPaths are the paths, with all below them, that pages of the listed origins may call (CORS).
var portalPaths = []string{
	userapi.APIPrefix, "/rest", "/sync", "/embed", embedScript,
	"/provsap", "/descriptor", "/capabilities", "/availability", uws.ServicePrefix, uws.LoginPrefix,
}

const embedScript = "/embed.js"

const (
	allowedMethods = "GET, HEAD, POST, PUT, PATCH, DELETE"
	// exposedHeaders ends with "*" for all others, such as those of logs. It is valid because cookies are not allowed.
	exposedHeaders = "Location, Content-Disposition, Content-Range, ETag, Link, Retry-After, *"
	// preflightLife is how many seconds a browser keeps the answer to OPTIONS.
	preflightLife = "600"
)

func isBelow(path, prefix string) bool {
	rest, ok := strings.CutPrefix(path, prefix)
	return ok && (rest == "" || rest[0] == '/')
}

func (s *Server) isPortalPath(path string) bool {
	return s.cfg.Former.has(path) ||
		slices.ContainsFunc(portalPaths, func(prefix string) bool { return isBelow(path, prefix) })
}

// isFromPortal reports whether the request is a call that a page of a listed origin may make. For the routes of a
// former service, the origin of that service counts as listed: its pages could always call them, and the proxy may hide
// that they call their own host.
func (s *Server) isFromPortal(c *fiber.Ctx) bool {
	origin := c.Get(fiber.HeaderOrigin)
	isListed := slices.Contains(s.cfg.Origins, origin) ||
		origin != "" && origin == s.cfg.Former.origin && s.cfg.Former.has(c.Path())
	return isListed && s.isPortalPath(c.Path()) && !s.isOwnOrigin(c, origin)
}

// allowPortals lets the pages of the listed origins read all answers, also redirects and errors. It removes their
// cookies, so that no handler can act with the session or the links of the browser's user.
func (s *Server) allowPortals(c *fiber.Ctx) error {
	if len(s.cfg.Origins) == 0 && !s.cfg.Former.has(c.Path()) || !s.isPortalPath(c.Path()) {
		return c.Next()
	}
	c.Vary(fiber.HeaderOrigin) // also for other callers, or a cache would give their answer to a portal
	if !s.isFromPortal(c) {
		return c.Next()
	}

	c.Set(fiber.HeaderAccessControlAllowOrigin, c.Get(fiber.HeaderOrigin))
	if c.Method() == fiber.MethodOptions {
		c.Set(fiber.HeaderAccessControlAllowMethods, allowedMethods)
		c.Set(fiber.HeaderAccessControlAllowHeaders, c.Get(fiber.HeaderAccessControlRequestHeaders))
		c.Vary(fiber.HeaderAccessControlRequestHeaders)
		c.Set(fiber.HeaderAccessControlMaxAge, preflightLife)
		return c.SendStatus(http.StatusNoContent)
	}
	c.Set(fiber.HeaderAccessControlExposeHeaders, exposedHeaders)
	c.Request().Header.DelAllCookies()
	return c.Next()
}

// findPortalUser returns for whom the page of a portal calls. Only tokens count: a browser can add a password that it
// has kept by itself, like a cookie. For the same reason, the page is no operator of consort dev without a token.
func (s *Server) findPortalUser(c *fiber.Ctx) (auth.Principal, error) {
	header := c.Get(fiber.HeaderAuthorization)
	p, err := s.cfg.Guard.Authenticate(request.Context(c), header, request.Client(c), time.Now())
	if err == nil && !p.Anonymous && p.Token == "" {
		return auth.Principal{}, fmt.Errorf("%w: a web page of another origin cannot use a password; send a token",
			auth.ErrBadCredentials)
	}
	p.Unrestricted = false
	return p, s.noteLogin(c, header, p, err)
}
