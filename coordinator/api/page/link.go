package page

import (
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/coordinator/auth"
)

// linkCookies have the secret of a link to a job that the browser has opened: for the page of the job, for its
// files, and for the page to cite it. Their paths limit them to this job.
var linkCookies = []string{"consort-link", "consort-link-files", "consort-link-cite"}

// Link returns the auth.Principal.Link of a request; "" if the browser has opened no link to this job.
func Link(c *fiber.Ctx) string {
	for _, name := range linkCookies {
		if secret := c.Cookies(name); secret != "" {
			return auth.HashToken(secret)
		}
	}
	return ""
}

// SetLink lets a browser read a job until a link ends. So the address of the job's page, which the browser sends to
// other servers and keeps in its history, does not have the secret.
func SetLink(c *fiber.Ctx, definition, job, secret string, end time.Time) {
	paths := []string{
		request.EscapePath("jobs", job), request.EscapePath("rest", definition, job), request.EscapePath("cite", job),
	}
	for i, name := range linkCookies {
		c.Cookie(&fiber.Cookie{
			Name: name, Value: secret, Path: Root(c) + paths[i], Expires: end, Secure: isSecure(c), HTTPOnly: true,
			SameSite: fiber.CookieSameSiteLaxMode,
		})
	}
}
