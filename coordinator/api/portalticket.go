package api

import (
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"
	"github.com/gofiber/fiber/v2/middleware/encryptcookie"

	"consort/coordinator/api/page"
)

// A portal takes answers only from the origin that it knows, so its login window cannot move to a private host name.
// That window gets no cookie. Its address has a ticket instead, which counts as the session only on the page that allows
// the portal, and only for a short time.

const ticketLife = 10 * time.Minute

// portalTickets makes and reads tickets. Its key is not that of the cookies, so a ticket does not work as a cookie.
type portalTickets struct {
	key string
	now func() time.Time
}

func newPortalTickets() portalTickets { return portalTickets{encryptcookie.GenerateKey(), time.Now} }

func (t portalTickets) seal(session string) (string, error) {
	return encryptcookie.EncryptCookie(fmt.Sprintf("%d %s", t.now().Add(ticketLife).Unix(), session), t.key)
}

// open returns the session of a ticket; "" if the ticket is not valid.
func (t portalTickets) open(ticket string) (session string) {
	text, err := encryptcookie.DecryptCookie(ticket, t.key)
	if err != nil {
		return ""
	}

	var end int64
	if _, err := fmt.Sscan(text, &end, &session); err != nil || t.now().Unix() >= end {
		return ""
	}
	return session
}

// withholdSession keeps every session cookie from a browser at a shared host name.
func (t portalTickets) withholdSession(c *fiber.Ctx) error {
	if !isAtSharedHost(c) || !isFromBrowser(c) {
		return c.Next()
	}
	if ticket := c.Query(page.TicketParameter); ticket != "" && c.Path() == page.PortalLoginPath {
		page.UseSession(c, t.open(ticket))
	}

	err := c.Next()
	session := page.TakeBackSession(c)
	next := c.GetRespHeader(fiber.HeaderLocation)
	if err != nil || session == "" || !strings.HasPrefix(next, page.PortalLoginPath+"?") {
		return err
	}

	ticket, err := t.seal(session)
	if err != nil {
		return fmt.Errorf("make the ticket for a portal: %w", err)
	}
	_, rawQuery, _ := strings.Cut(next, "?")
	query, _ := url.ParseQuery(rawQuery) // the page reports what is missing
	query.Set(page.TicketParameter, ticket)
	c.Location(page.PortalLoginPath + "?" + query.Encode())
	return nil
}
