package page

import (
	"net/url"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/state"
)

// Grant is what a login provider has granted to a user, for the template "grants".
type Grant struct {
	Groups, Issuer string
	Until          time.Time
	IsLapsed       bool
}

// Grants returns what login providers have granted to a user, who may be nil.
func Grants(u *state.User) (grants []Grant) {
	for _, g := range u.GetProviderGrants() {
		grants = append(grants, Grant{strings.Join(g.Groups(), ", "), g.Issuer, state.Time(g.ExpiresUs), g.Lapsed})
	}
	return grants
}

// SendLapsed answers a user who is refused only because a membership has lapsed. The caller has set the status.
func SendLapsed(c *fiber.Ctx, message string) error {
	content := errorContent{Title: "Please log in again", Message: Sentence(message)}
	if c.Method() == fiber.MethodPost {
		content.Login = Path(c, "login")
	} else {
		content.Renew = Path(c, "login") + "?next=" + url.QueryEscape(Address(c))
	}
	return sendError(c, content)
}
