package jsonapi

import (
	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/coordinator/api/route"
	"consort/shared/userapi"
)

func (h *Handlers) attentionRoutes() []*route.Route {
	return []*route.Route{
		route.New("GET /attention", "getAttention", h.getAttention, "Read what needs attention").
			Note("Operators and auditors get all problems; a site's administrator gets the problems of that site.").
			Gives(userapi.AttentionList{}),
		route.New("PUT /account/alerts", "setAlerts", h.setAlerts, "Choose how you receive alerts").
			Takes(userapi.Alerts{}).GivesNothing(),
	}
}

func (h *Handlers) getAttention(c *fiber.Ctx) error {
	overview, err := h.Attention.Overview(request.Context(c), request.Principal(c))
	if err != nil {
		return err
	}
	return c.JSON(overview.AttentionList)
}

func (h *Handlers) setAlerts(c *fiber.Ctx) error {
	var body userapi.Alerts
	if err := request.JSON(c, maxBody, &body); err != nil {
		return err
	}
	return sendSaved(c, false, h.Attention.SetAlerts(request.Context(c), request.Principal(c), body.Alerts))
}
