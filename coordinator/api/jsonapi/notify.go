package jsonapi

import (
	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/jobs"
	"consort/shared/setting"
	"consort/shared/userapi"
)

// setNotify changes what the owner of a job gets when it is done.
func (h *Handlers) setNotify(c *fiber.Ctx) error {
	j, err := h.visibleJob(c)
	if err != nil {
		return err
	}
	var body userapi.Notify
	if err := request.JSON(c, maxBody, &body); err != nil {
		return err
	}
	if body.Notify == "" {
		return httperror.BadRequest("notify is missing: use mail, webhook or none")
	}
	notify := userapi.ParseNotify(body.Notify)
	change := jobs.Request{Values: setting.Values{Notify: &notify}}
	_, err = h.Jobs.Update(request.Context(c), request.Principal(c), "", j.Id, change)
	return sendSaved(c, false, err)
}

// setWebhook sets where the caller gets notices of jobs.
func (h *Handlers) setWebhook(c *fiber.Ctx) error {
	var body userapi.Webhook
	if err := request.JSON(c, maxBody, &body); err != nil {
		return err
	}
	secret, err := h.Notices.SetWebhook(request.Context(c), request.Principal(c), body.URL)
	if err != nil {
		return err
	}
	c.Set(fiber.HeaderCacheControl, "no-store")
	return c.JSON(userapi.Webhook{URL: body.URL, Secret: secret})
}
