package jsonapi

import (
	"cmp"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/coordinator/state"
	"consort/shared/userapi"
)

// getUsage answers with what uses the space of a user, and what expires next.
func (h *Handlers) getUsage(c *fiber.Ctx) error {
	user, err := queryValue(c, "user")
	if err != nil {
		return err
	}
	p := request.Principal(c)
	u, err := h.Accounts.Usage(request.Context(c), p, cmp.Or(user, p.Owner()))
	if err != nil {
		return err
	}
	return c.JSON(userapi.Usage{
		Account: accountView(u.Account), Largest: h.storedJobs(u.Largest), Expiring: h.storedJobs(u.Expiring),
	})
}

func (h *Handlers) storedJobs(list []*state.Job) []userapi.StoredJob {
	views := make([]userapi.StoredJob, len(list))
	for i, j := range list {
		views[i] = userapi.StoredJob{
			ID: j.Id, Label: j.Label, Definition: j.Definition, Phase: j.Phase, Bytes: state.StoredBytes(j),
			Created: state.Time(j.CreatedUs), Expires: state.Time(j.DestructionUs),
			Script: h.Definitions.ScriptName(j.Definition, j.DefinitionVersion),
		}
	}
	return views
}
