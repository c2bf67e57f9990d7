package jsonapi

import (
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/provformat"
	"consort/coordinator/api/request"
	"consort/coordinator/api/route"
	"consort/coordinator/usage"
	"consort/shared/ids"
	"consort/shared/usagetext"
	"consort/shared/userapi"
	"consort/shared/value"
)

const csvType = "text/csv"

func (h *Handlers) sumRoutes() []*route.Route {
	after := route.Text("after", "beginning of the first month in UTC, such as 2026-01-01")
	before := route.Text("before", "beginning of the month after the last one")
	sums := []route.Parameter{
		route.Text("by", "any of month, user, group, code and site, separated by commas"), after, before,
		route.Text("user", "only this user's jobs"), route.Text("group", "only this group's jobs"),
		route.Text("code", "only jobs of this code"), route.Text("site", "only jobs at this site"),
	}
	return []*route.Route{
		route.New("GET /usage/sums", "getUsageSums", h.getSums, "Sum jobs, core hours and energy").
			With(sums...).Gives(userapi.UsageSums{}),
		route.New("GET /usage/csv", "getUsageCsv", h.getSumsCSV, "Download these sums as CSV").
			With(sums...).GivesFile(csvType),
		route.New("GET /budgets", "listBudgets", h.listBudgets, "List the budgets").Gives(userapi.BudgetList{}),
		route.New("PUT /groups/:name/budget", "setBudget", h.setBudget, "Give a group a budget").
			Takes(userapi.SetBudget{}).GivesNothing(),
		route.New("DELETE /groups/:name/budget", "removeBudget", h.removeBudget, "Remove a budget").
			With(after.Required(), before.Required(), route.Text("site", "site of the budget")).GivesNothing(),
		route.New("GET /provenance/footprint", "getFootprint", h.getFootprint, "Sum the usage and energy of a job "+
			"and its upstream jobs").
			With(route.Text("id", "identifier of a job or file").Required(),
				route.Flag("alone", "leave out the upstream jobs")).
			Gives(userapi.Footprint{}),
	}
}

func (h *Handlers) readSums(c *fiber.Ctx) (*userapi.UsageSums, error) {
	v, err := readParameters(c, "by", "after", "before", "user", "group", "code", "site")
	if err != nil {
		return nil, err
	}
	q, err := usage.ParseQuery(userapi.UsageQuery{
		By: strings.FieldsFunc(v["by"], func(r rune) bool { return r == ',' }), After: v["after"], Before: v["before"],
		User: v["user"], Group: v["group"], Code: h.Definitions.StoredName(request.Principal(c), v["code"]), Site: v["site"],
	})
	if err != nil {
		return nil, err
	}
	report, err := h.Usage.Report(request.Context(c), request.Principal(c), q)
	if err != nil {
		return nil, err
	}

	sums := report.View()
	names := map[string]string{}
	for i, row := range sums.Rows {
		if ids.IsScript(row.Code) && names[row.Code] == "" {
			names[row.Code] = h.Definitions.NameOfAllVersions(request.Principal(c), row.Code)
		}
		sums.Rows[i].Script = names[row.Code]
	}
	return sums, nil
}

func (h *Handlers) getSums(c *fiber.Ctx) error {
	sums, err := h.readSums(c)
	if err != nil {
		return err
	}
	return c.JSON(sums)
}

func (h *Handlers) getSumsCSV(c *fiber.Ctx) error {
	sums, err := h.readSums(c)
	if err != nil {
		return err
	}
	c.Attachment("usage.csv")
	c.Set(fiber.HeaderContentType, csvType+"; charset=utf-8")
	return usagetext.WriteCSV(c, sums)
}

func (h *Handlers) listBudgets(c *fiber.Ctx) error {
	budgets, err := h.Usage.Budgets(request.Context(c), request.Principal(c))
	if err != nil {
		return err
	}
	return c.JSON(userapi.BudgetList{Budgets: budgets})
}

func (h *Handlers) setBudget(c *fiber.Ctx) error {
	group, err := request.Param(c, "name")
	if err != nil {
		return err
	}
	var b userapi.SetBudget
	if err := request.JSON(c, maxBody, &b); err != nil {
		return err
	}
	return sendSaved(c, false, h.Usage.SetBudget(request.Context(c), request.Principal(c), group, b))
}

func (h *Handlers) removeBudget(c *fiber.Ctx) error {
	group, err := request.Param(c, "name")
	if err != nil {
		return err
	}
	v, err := readParameters(c, "after", "before", "site")
	if err != nil {
		return err
	}
	b := userapi.SetBudget{Site: v["site"], After: v["after"], Before: v["before"]}
	return sendSaved(c, false, h.Usage.RemoveBudget(request.Context(c), request.Principal(c), group, b))
}

func (h *Handlers) getFootprint(c *fiber.Ctx) error {
	v, err := readParameters(c, "id", "alone")
	if err != nil {
		return err
	}
	if v["id"] == "" {
		return httperror.BadRequest("id is missing: give the identifier of a job or a file")
	}
	alone := false
	if v["alone"] != "" {
		if alone, err = value.ParseBoolean(v["alone"]); err != nil {
			return httperror.BadRequest(`the parameter "alone" must be true or false`)
		}
	}
	id := provformat.IDFromURL(request.Base(c), v["id"])
	footprint, err := h.Provenance.Footprint(request.Context(c), request.Principal(c), id, alone)
	if err != nil {
		return hideForbiddenNode(err)
	}
	return c.JSON(footprint)
}
