package api

import (
	"net/url"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/shared/lazyregexp"
)

// Former describes the routes that answer in place of a former service. A proxy maps the address of that service to
// them. It may have another host, at which nothing else of this server can be reached, and for which browsers have no
// session.
type Former struct {
	Path string // with which all these routes begin; "": there are none
	URL  string // the former address; "": callers use Path at the address of this server
	// Check can refuse a request before its caller is authenticated.
	Check func(*fiber.Ctx) error
	// Uploads is like uploadRoutes.
	Uploads *lazyregexp.Regexp

	origin string // of URL, as browsers send it
}

// has reports whether a path is that of one of the routes.
func (f *Former) has(path string) bool { return f.Path != "" && isBelow(path, f.Path) }

// originOf returns the origin of an address as browsers send it, or "".
func originOf(address string) string {
	u, err := url.Parse(strings.ToLower(address))
	if err != nil || u.Host == "" {
		return ""
	}
	return u.Scheme + "://" + strings.TrimSuffix(u.Host, map[string]string{"http": ":80", "https": ":443"}[u.Scheme])
}

func (s *Server) checkFormer(c *fiber.Ctx) error {
	if s.cfg.Former.has(c.Path()) {
		if err := s.cfg.Former.Check(c); err != nil {
			return err
		}
	}
	return c.Next()
}

// isAtFormerHost reports whether a request is known to have been sent to the host of the former service, and that is
// not the host of this server. Any client can claim it, so it must give no rights.
func (s *Server) isAtFormerHost(c *fiber.Ctx) bool {
	_, former, _ := strings.Cut(s.cfg.Former.origin, "://")
	_, own, _ := strings.Cut(originOf(request.Base(c)), "://")
	forwarded, _, _ := strings.Cut(c.Get(fiber.HeaderXForwardedHost), ",")
	return former != own && (strings.EqualFold(host(c), former) || strings.EqualFold(forwarded, former))
}

// sendToOwnHost answers a browser that needs a login at a former address. It may have a session at the host of this
// server. If it is not known which host it has called, it gets the login page there.
func (s *Server) sendToOwnHost(c *fiber.Ctx) error {
	if s.isAtFormerHost(c) && isRead(c) {
		return response.SeeOther(c, originOf(request.Base(c))+page.Address(c))
	}
	err := page.SendLogin(c)
	c.Set(fiber.HeaderLocation, originOf(request.Base(c))+c.GetRespHeader(fiber.HeaderLocation))
	return err
}
