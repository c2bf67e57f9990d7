package jsonapi

import (
	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

func (h *Handlers) getPersonalSites(c *fiber.Ctx) error {
	limit, err := h.Sites.PersonalLimit(request.Context(c), request.Principal(c))
	if err != nil {
		return err
	}
	return c.JSON(userapi.PersonalSites{Limit: limit})
}

func (h *Handlers) limitPersonalSites(c *fiber.Ctx) error {
	var s userapi.PersonalSites
	if err := request.JSON(c, maxBody, &s); err != nil {
		return err
	}
	return sendSaved(c, false, h.Sites.LimitPersonal(request.Context(c), request.Principal(c), s.Limit))
}

func (h *Handlers) askSite(c *fiber.Ctx) error {
	name, err := request.Param(c, "name")
	if err != nil {
		return err
	}

	var q siteapi.FileQuestion
	if err := request.JSON(c, maxBody, &q); err != nil {
		return err
	}
	answer, err := h.Sites.Ask(request.Context(c), request.Principal(c), name, q)
	if err != nil {
		return err
	}
	return c.JSON(answer)
}
