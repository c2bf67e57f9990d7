package jsonapi

import (
	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/coordinator/jobs"
	"consort/shared/userapi"
)

// getAdvice compares what recent jobs of a definition asked for with what they used.
func (h *Handlers) getAdvice(c *fiber.Ctx) error {
	name, err := request.Param(c, "name")
	if err != nil {
		return err
	}
	p := request.Principal(c)
	published, err := h.Definitions.FindTyped(p, name)
	if err != nil {
		return err
	}
	use, err := h.Jobs.Use(request.Context(c), p, published)
	if err != nil {
		return err
	}
	view := func(c jobs.Comparison) userapi.ResourceUse {
		return userapi.ResourceUse{Asked: c.Asked, Median: c.Median, Most: c.Most, Advice: c.Advice}
	}
	return c.JSON(userapi.ResourceAdvice{
		AllUsers: use.AllOwners, Jobs: use.Jobs, Cores: view(use.Cores), Memory: view(use.Memory), RunTime: view(use.Time),
	})
}
