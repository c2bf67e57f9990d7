package jsonapi

import (
	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/coordinator/api/route"
	"consort/coordinator/jobs"
	"consort/shared/userapi"
)

func (h *Handlers) publicRoutes() []*route.Route {
	return []*route.Route{
		route.New("GET /public-results", "listPublic", h.listPublic, "List your public results").
			Note("Operators and auditors get those of all users.").Gives(userapi.PublicResults{}),
		route.New("POST /jobs/:id/public/plan", "planPublic", h.planPublic, "List what becomes visible if a job is "+
			"made public").Note("It changes nothing.").Takes(userapi.MakePublic{}).Gives(userapi.PublicPlan{}),
		route.New("PUT /jobs/:id/public", "makePublic", h.makePublic, "Make a job public, with its history").
			Note("Send the request of the plan again, with the plan's confirmation. The status is 409 if the plan has " +
				"changed since.").Takes(userapi.MakePublic{}).Gives(userapi.PublicResult{}),
		route.New("GET /jobs/:id/public", "getPublic", h.getPublic, "Read the citation of a public result").
			Note("It needs no login, and also answers for a withdrawn result.").Gives(userapi.PublicResult{}),
		route.New("DELETE /jobs/:id/public", "withdrawPublic", h.withdrawPublic, "Withdraw a public result").GivesNothing(),
	}
}

func (h *Handlers) listPublic(c *fiber.Ctx) error {
	results, err := h.Studies.ListPublic(request.Context(c), request.Principal(c))
	if err != nil {
		return err
	}
	for i := range results {
		results[i].URL = request.PublicURL(c, results[i].Job)
	}
	return c.JSON(userapi.PublicResults{Results: results})
}

// publicIdentifier returns userapi.Job.Public.
func (h *Handlers) publicIdentifier(c *fiber.Ctx, j *jobs.Job) (string, error) {
	if len(j.HistoryOf) == 0 {
		return "", nil
	}
	results, err := h.Studies.PublicResultsOf(request.Context(c), j.Id)
	if err != nil || len(results) == 0 {
		return "", err
	}
	return results[0].Identifier, nil
}

func readMakePublic(c *fiber.Ctx) (id string, r userapi.MakePublic, err error) {
	if id, err = request.Param(c, "id"); err != nil {
		return "", r, err
	}
	err = request.JSON(c, maxBody, &r)
	return id, r, err
}

func (h *Handlers) planPublic(c *fiber.Ctx) error {
	id, r, err := readMakePublic(c)
	if err != nil {
		return err
	}
	plan, err := h.Studies.PlanPublic(request.Context(c), request.Principal(c), id, r)
	if err != nil {
		return err
	}
	plan.Result.URL = request.PublicURL(c, id)
	return c.JSON(plan)
}

func (h *Handlers) makePublic(c *fiber.Ctx) error {
	id, r, err := readMakePublic(c)
	if err != nil {
		return err
	}
	result, err := h.Studies.MakePublic(request.Context(c), request.Principal(c), id, r)
	if err != nil {
		return err
	}
	result.URL = request.PublicURL(c, id)
	return c.JSON(result)
}

func (h *Handlers) getPublic(c *fiber.Ctx) error {
	id, err := request.Param(c, "id")
	if err != nil {
		return err
	}
	result, err := h.Studies.PublicResult(request.Context(c), id)
	if err != nil {
		return err
	}
	result.URL = request.PublicURL(c, id)
	return c.JSON(result)
}

func (h *Handlers) withdrawPublic(c *fiber.Ctx) error {
	id, err := request.Param(c, "id")
	if err != nil {
		return err
	}
	return sendSaved(c, false, h.Studies.Withdraw(request.Context(c), request.Principal(c), id))
}
