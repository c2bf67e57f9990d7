package opus

import (
	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	apiuws "consort/coordinator/api/uws"
	"consort/shared/opus"
	"consort/shared/uws"
)

// This file has the routes below a job that differ from those of /rest. A handler that calls Next leaves the answer to
// package uws.

// getError answers with an empty text if the job has no error.
func (h *Handlers) getError(c *fiber.Ctx) error {
	j, _, err := h.lists.ReadJob(c)
	if err != nil {
		return err
	}
	if uws.Phase(j.Phase) != uws.Error {
		return apiuws.SendText(c, "")
	}
	return c.Next()
}

// getParameter answers with a list of ids, with the label, or with a value that only an imported job can have.
func (h *Handlers) getParameter(c *fiber.Ctx) error {
	j, _, err := h.lists.ReadJob(c)
	if err != nil {
		return err
	}
	name, err := request.Param(c, "name")
	if err != nil {
		return err
	}
	if list := listedInputs(j)[newID(j.Definition, name)]; list != "" {
		return apiuws.SendText(c, list)
	}
	if _, isField := opus.Field(j.Definition, name); !isField && name == "runId" && j.Label != "" {
		return apiuws.SendText(c, j.Label)
	}
	for _, p := range undeclared(j) {
		if p.ID == name {
			return apiuws.SendText(c, p.Value)
		}
	}
	return c.Next()
}

// postParameter changes one parameter; see oneParameter.
func (h *Handlers) postParameter(c *fiber.Ctx) error {
	if err := h.lists.PostParameters(c); err != nil {
		return err
	}
	return response.SeeOther(c, c.GetRespHeader(fiber.HeaderLocation)+"/parameters")
}

// getLink answers with the link to a result, not with its file.
func (h *Handlers) getLink(c *fiber.Ctx) error {
	document, err := h.lists.ReadDocument(c)
	if err != nil {
		return err
	}
	id, err := request.Param(c, "result")
	if err != nil {
		return err
	}
	for _, r := range document.Results {
		if r.ID == id {
			return apiuws.SendText(c, r.Href)
		}
	}
	return httperror.NotFound("the job has no such result")
}

// getFormerProvenance answers with a file of provenance that OPUS has written, if the job has it.
func (h *Handlers) getFormerProvenance(log string) fiber.Handler {
	return func(c *fiber.Ctx) error {
		j, _, err := h.lists.ReadJob(c)
		if err != nil {
			return err
		}
		if j.FormerLog(log) == nil {
			return c.Next()
		}
		f, err := h.jobs.OpenFormerLog(j, log)
		if err != nil {
			return err
		}
		if err := response.SendFile(c, f); err != nil {
			return err
		}
		c.Set(fiber.HeaderContentDisposition, "inline") // the policy of all answers lets no script run
		return nil
	}
}
