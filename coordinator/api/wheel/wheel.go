// Package wheel serves the Python client to pip. It needs no login, because users get one with that client. Package
// shared/python builds the file.
package wheel

import (
	"cmp"
	"fmt"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/shared/python"
)

// Handlers answers the requests.
type Handlers struct{}

// AddRoutes adds the routes.
func (Handlers) AddRoutes(r fiber.Router) {
	r.Get(python.Path, getCommand)
	r.Get(python.Path+"/:file", getWheel)
}

func getCommand(c *fiber.Ctx) error {
	wheel, err := python.Built()
	if err != nil {
		return err
	}
	c.Set(fiber.HeaderContentType, fiber.MIMETextPlainCharsetUTF8)
	return c.SendString(wheel.InstallCommand(request.Base(c)) + "\n")
}

func getWheel(c *fiber.Ctx) error {
	wheel, err := python.Built()
	if err != nil {
		return err
	}
	name := c.Params("file")
	if wheel = cmp.Or(python.Released(name), wheel); name != wheel.Name {
		return httperror.NotFound(fmt.Sprintf("this server has no file %.80q; use: %s",
			name, wheel.InstallCommand(request.Base(c))))
	}
	c.Set(fiber.HeaderContentType, fiber.MIMEOctetStream)
	c.Set(fiber.HeaderCacheControl, "no-cache")
	return c.Send(wheel.Data)
}
