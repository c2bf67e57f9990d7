package page

import (
	"cmp"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
)

// Brand is how an operator presents the server to its users.
type Brand struct {
	Name     string // in the header and the title of each page; default: Consort
	Logo     []byte // picture next to the name; nil: none
	LogoType string // its content type
}

// LogoPath is the address of the logo.
const LogoPath = "/logo"

type brandKey struct{}

// SetBrand sets the brand of the pages that answer a request. Only the middleware calls it.
func SetBrand(c *fiber.Ctx, b *Brand) { c.Locals(brandKey{}, b) }

// BrandOf returns the brand of the server, with defaults.
func BrandOf(c *fiber.Ctx) (b Brand) {
	if set, ok := c.Locals(brandKey{}).(*Brand); ok {
		b = *set
	}
	b.Name = cmp.Or(b.Name, "Consort")
	return b
}

// SendLogo answers with the logo. Like a result, it has the policy under which no script in an SVG file runs.
func SendLogo(c *fiber.Ctx) error {
	b := BrandOf(c)
	if b.Logo == nil {
		return httperror.NotFound("this server has no logo")
	}
	c.Set(fiber.HeaderContentType, b.LogoType)
	c.Set(fiber.HeaderCacheControl, "public, max-age=3600")
	return c.Send(b.Logo)
}
