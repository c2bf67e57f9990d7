package page

import (
	"net/http"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/coordinator/auth"
)

// sessionCookie is the name of the cookie with the session of a browser.
const sessionCookie = "consort-session"

// PortalLoginPath is opened in a window by the page of a portal. The token goes back in a message from window to
// window, so it is in no address.
const PortalLoginPath = "/login/portal"

// TicketParameter replaces the session cookie at PortalLoginPath of consort dev.
const TicketParameter = "ticket"

// sessionCookieLife is longer than a session. So a form that is still open when the session ends is not taken for one of
// an anonymous user.
const sessionCookieLife = auth.SessionLife + 30*24*time.Hour

// cookieName returns the name with which a cookie is sent. With HTTPS, its prefix makes browsers refuse a cookie that
// another host of the domain has set.
func cookieName(c *fiber.Ctx, name string) string {
	if isSecure(c) && Root(c) == "" {
		return "__Host-" + name
	}
	return name
}

func isSecure(c *fiber.Ctx) bool { return strings.HasPrefix(request.Base(c), "https:") }

// Cookies returns the values of a cookie. There can be several, because a server on another port of the host can set
// cookies, too.
func Cookies(c *fiber.Ctx, name string) []string {
	var values []string
	name = cookieName(c, name)
	for key, value := range c.Context().Request.Header.Cookies() {
		if string(key) == name {
			values = append(values, string(value))
		}
	}
	return values
}

// SetCookie sets a cookie that only this server can read; an empty value removes it.
func SetCookie(c *fiber.Ctx, name, value string, life time.Duration) {
	cookie := &fiber.Cookie{
		Name: cookieName(c, name), Value: value, Path: Root(c) + "/", MaxAge: int(life.Seconds()),
		Secure: isSecure(c), HTTPOnly: true, SameSite: fiber.CookieSameSiteLaxMode,
	}
	if value == "" {
		cookie.MaxAge = -1
	}
	c.Cookie(cookie)
}

// Sessions returns the sessions that a browser has sent.
func Sessions(c *fiber.Ctx) []string { return Cookies(c, sessionCookie) }

// SetSession sets the session of a browser; "" ends it.
func SetSession(c *fiber.Ctx, session string) {
	SetCookie(c, sessionCookie, session, sessionCookieLife)
}

// UseSession lets a request count as if it had come with a session.
func UseSession(c *fiber.Ctx, session string) {
	c.Request().Header.SetCookie(cookieName(c, sessionCookie), session)
}

// NewSession returns the session that the answer sets, or "".
func NewSession(c *fiber.Ctx) string {
	cookie, err := http.ParseSetCookie(string(c.Response().Header.PeekCookie(cookieName(c, sessionCookie))))
	if err != nil {
		return ""
	}
	return cookie.Value
}

// TakeBackSession removes a new session from the answer, and returns it; "" if there is none.
func TakeBackSession(c *fiber.Ctx) string {
	session := NewSession(c)
	if session != "" {
		c.Response().Header.DelCookie(cookieName(c, sessionCookie))
	}
	return session
}
