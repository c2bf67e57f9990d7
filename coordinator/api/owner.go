package api

import (
	"crypto/subtle"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/page"
	"consort/coordinator/auth"
)

// Owner tells the person who has started consort dev from other anonymous callers, who become guests.
type Owner struct {
	// Made reports whether the owner has made a connection. It is called at most once for each.
	Made func(net.Conn) bool
	// Token identifies the owner on any other connection. It must not be empty.
	Token string
}

const (
	ownerLoginPath = "/login/owner"
	ownerCookie    = "consort-owner"

	guestNotice = `You are a guest on this server. If you started "consort dev", use the link or the token file ` +
		"that it printed."
)

// Link returns the address that logs a browser in as the owner.
func (o *Owner) Link(base string) string { return base + ownerLoginPath + "?token=" + o.Token }

func (o *Owner) isToken(text string) bool {
	return subtle.ConstantTimeCompare([]byte(text), []byte(o.Token)) == 1
}

// logIn answers the Link.
func (o *Owner) logIn(c *fiber.Ctx) error {
	if !o.isToken(c.Query("token")) {
		return fmt.Errorf(`%w: this link is not valid; "consort dev" prints a new link each time it starts`, auth.ErrForbidden)
	}

	switch {
	case o.isDirect(c): // it needs no cookie
	case isAtPrivateHost(c):
		page.SetCookie(c, ownerCookie, o.Token, auth.SessionLife)
	case isAtSharedHost(c):
		return moveToPrivateHost(c)
	default:
		return fmt.Errorf("%w: this link works only at localhost, for example through an ssh tunnel; for other host "+
			"names, start the server with --token-file", auth.ErrForbidden)
	}
	return page.SeeOther(c, page.Root(c)+"/")
}

// takeToken reports whether a request has the owner's token. It removes an Authorization header with that token,
// because the token belongs to no user.
func (o *Owner) takeToken(c *fiber.Ctx) bool {
	header := c.Get(fiber.HeaderAuthorization)
	_, token, _ := strings.Cut(header, " ")
	if auth.IsBearer(header) && o.isToken(strings.TrimSpace(token)) {
		c.Request().Header.Del(fiber.HeaderAuthorization)
		return true
	}
	return slices.ContainsFunc(page.Cookies(c, ownerCookie), o.isToken)
}

// isDirect reports whether a request comes straight from a program of the owner.
func (o *Owner) isDirect(c *fiber.Ctx) bool {
	conn, ok := c.Context().Conn().(*limitedConn)
	if !ok || mayBeRemote(c) || isForOtherPort(c) {
		return false
	}

	conn.checkOwner.Do(func() { conn.isOwners = o.Made(conn.Conn) })
	return conn.isOwners
}

// isForOtherPort reports whether the client has connected to another port, from where the request was forwarded.
func isForOtherPort(c *fiber.Ctx) bool {
	_, own, _ := net.SplitHostPort(c.Context().LocalAddr().String())
	asked := (&url.URL{Host: host(c)}).Port()
	if asked == "" {
		asked = "80"
	}
	return asked != own
}
