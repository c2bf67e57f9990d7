package api

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/accounts"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/state"
)

// findPrincipal returns who sent a request: by its Authorization header, else by the session of a browser.
//
// If a proxy asks for a password of its own, clients send that password with every request. So where another way to log
// in is likely, a header that is not valid here counts as absent. Other programs get an error for it.
func (s *Server) findPrincipal(c *fiber.Ctx) (auth.Principal, error) {
	if s.isFromPortal(c) {
		return s.findPortalUser(c)
	}
	header := c.Get(fiber.HeaderAuthorization)
	if header == "" {
		return s.findSession(c)
	}
	if auth.IsBearer(header) || !mayBeForProxy(c) {
		p, err := s.cfg.Guard.Authenticate(request.Context(c), header, request.Client(c), time.Now())
		return p, s.noteLogin(c, header, p, err)
	}

	session, sessionErr := s.findSession(c)
	if !session.Anonymous && isFromBrowser(c) {
		return session, sessionErr
	}
	p, err := s.cfg.Guard.AuthenticateDoubtful(request.Context(c), header, request.Client(c), time.Now())
	if err != nil || p.Anonymous {
		return session, sessionErr
	}
	return p, s.noteLogin(c, header, p, nil)
}

// noteLogin records a login by HTTP Basic that returned err. Before that, it creates the user of an application who
// calls for the first time. It returns the error of the request.
func (s *Server) noteLogin(c *fiber.Ctx, header string, p auth.Principal, err error) error {
	user, isBasic := s.cfg.Guard.BasicUser(header)
	if !isBasic || p.Anonymous {
		return err
	}
	if err == nil {
		err = s.cfg.AddApplicationUser(request.Context(c), p)
	}
	s.cfg.RecordLogin(request.Context(c), accounts.Login{
		User: cmp.Or(p.Name, user), Method: state.LoginByBasic, Client: request.Client(c),
	}, err)
	return err
}

// mayBeForProxy reports whether a request makes sense without its Authorization header.
func mayBeForProxy(c *fiber.Ctx) bool {
	return isFromBrowser(c) || len(page.Sessions(c)) > 0 || page.Link(c) != "" || c.Path() == "/login" ||
		strings.HasPrefix(c.Path(), request.SharedPrefix)
}

// isFromBrowser reports whether a browser asks for a page or a part of one. Without HTTPS, browsers do not send
// Sec-Fetch-Site.
func isFromBrowser(c *fiber.Ctx) bool {
	return page.WantsHTML(c) || c.Get("Sec-Fetch-Site") != "" || page.WantsPart(c) ||
		isRead(c) && c.Get(fiber.HeaderReferer) != ""
}

// findSession returns the user of a browser. Without a valid session, the browser can still read what is public: it
// sends the session with everything. Sessions of different users count as invalid, because a server on another port of
// the host can add one of its own.
func (s *Server) findSession(c *fiber.Ctx) (auth.Principal, error) {
	now := time.Now()
	var users []auth.Principal
	hasSession := false
	for _, session := range page.Sessions(c) {
		hasSession = hasSession || session != ""
		if p, err := s.cfg.Guard.Session(session, now); err == nil {
			users = append(users, p)
		}
	}
	if len(users) > 0 && !slices.ContainsFunc(users, func(p auth.Principal) bool { return p.Name != users[0].Name }) {
		return users[0], nil
	}
	p, err := s.cfg.Guard.Authenticate(request.Context(c), "", request.Client(c), now)
	p.SessionEnded = hasSession
	return p, err
}
