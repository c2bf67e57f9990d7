package api

import (
	"crypto/rand"
	"net"
	"net/url"
	"strings"

	"github.com/gofiber/fiber/v2"
	"github.com/gofiber/fiber/v2/middleware/encryptcookie"

	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
)

// A browser sends the cookies of localhost to all its ports, where the programs of other accounts can listen. So a
// browser logs in to consort dev under a private host name, RANDOM.localhost, which it resolves by itself (RFC 6761).
// The name must stay in that browser: it is new for each login, and absolute links do not have it.

const privateSuffix = ".localhost"

func hostName(c *fiber.Ctx) string { return strings.ToLower((&url.URL{Host: host(c)}).Hostname()) }

func isAtPrivateHost(c *fiber.Ctx) bool { return strings.HasSuffix(hostName(c), privateSuffix) }

// isAtSharedHost reports whether a request was sent to a name that all programs of the caller's machine share.
func isAtSharedHost(c *fiber.Ctx) bool {
	name := hostName(c)
	return name == "localhost" || name == "127.0.0.1" || name == "::1"
}

// originWith returns the origin of a request with another host name. The port can be that of a tunnel.
func originWith(c *fiber.Ctx, name string) string {
	if _, port, err := net.SplitHostPort(host(c)); err == nil {
		name = net.JoinHostPort(name, port)
	}
	return scheme(c) + "://" + name
}

// moveToPrivateHost lets the browser repeat its request under a new private host name.
func moveToPrivateHost(c *fiber.Ctx) error {
	c.Set(fiber.HeaderCacheControl, "no-store")
	return page.SeeOther(c, originWith(c, strings.ToLower(rand.Text())+privateSuffix)+page.Address(c))
}

// keepHostPrivate moves the login pages to a private host name, and keeps the browser there.
func keepHostPrivate(c *fiber.Ctx) error {
	startsSession := c.Path() == "/login" || c.Path() == "/password"
	isLoginPage := c.Method() == fiber.MethodGet && startsSession && page.WantsHTML(c)
	isForPortal := strings.HasPrefix(c.Query("next"), page.PortalLoginPath) // see portalticket.go
	if isLoginPage && !isForPortal && isAtSharedHost(c) {
		return moveToPrivateHost(c)
	}

	err := c.Next()
	path, isOwn := strings.CutPrefix(c.GetRespHeader(fiber.HeaderLocation), request.Base(c)+"/")
	if isOwn && isAtPrivateHost(c) {
		c.Location(originWith(c, hostName(c)) + "/" + path)
	}
	return err
}

// endCookiesWithProcess encrypts cookies with a key that is not stored. After the server has ended, a page that is still
// open sends its cookie to whoever takes the port, and that cookie must not work at the next start.
func endCookiesWithProcess() fiber.Handler {
	return encryptcookie.New(encryptcookie.Config{Key: encryptcookie.GenerateKey()})
}
