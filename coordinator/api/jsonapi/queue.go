package jsonapi

import (
	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/api/route"
	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/shared/setting"
	"consort/shared/userapi"
)

func (h *Handlers) queueRoutes() []*route.Route {
	return []*route.Route{
		route.New("PUT /jobs/:id/priority", "setPriority", h.setPriority, "Set the priority among the owner's jobs").
			Takes(userapi.Priority{}).GivesNothing(),
		route.New("PUT /jobs/:id/first", "putFirst", h.putFirst, "Move a job ahead of all users' jobs, or undo that").
			Takes(userapi.First{}).GivesNothing(),
	}
}

// setPriority changes the priority of a job among the jobs of its owner.
func (h *Handlers) setPriority(c *fiber.Ctx) error {
	j, err := h.visibleJob(c)
	if err != nil {
		return err
	}
	var body userapi.Priority
	if err := request.JSON(c, maxBody, &body); err != nil {
		return err
	}
	if body.Priority == nil {
		return httperror.BadRequest("priority is missing")
	}
	change := jobs.Request{Values: setting.Values{Priority: body.Priority}}
	_, err = h.Jobs.Update(request.Context(c), request.Principal(c), "", j.Id, change)
	return sendSaved(c, false, err)
}

// putFirst puts a job before the jobs of all owners, or back to its place.
func (h *Handlers) putFirst(c *fiber.Ctx) error {
	id, err := request.Param(c, "id")
	if err != nil {
		return err
	}
	var body userapi.First
	if err := request.JSON(c, maxBody, &body); err != nil {
		return err
	}
	return sendSaved(c, false, h.Jobs.PutFirst(request.Context(c), request.Principal(c), id, body.First))
}

// setClosed drains a site or closes a definition, or ends that.
func (h *Handlers) setClosed(c *fiber.Ctx) error {
	var r userapi.Closed
	if err := request.JSON(c, maxBody, &r); err != nil {
		return err
	}
	kind, err := parseKind(r.Kind)
	if err != nil {
		return err
	}
	return sendSaved(c, false, h.Accounts.SetClosed(request.Context(c), request.Principal(c), &command.SetClosed{
		Kind: kind, Name: r.Name, Closed: r.Closed, Message: r.Message,
	}))
}
