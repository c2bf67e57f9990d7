package usagepage

import (
	"cmp"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/state"
	"consort/coordinator/usage"
	"consort/shared/usagetext"
	"consort/shared/userapi"
	"consort/shared/value"
)

// budgetRow is a row of the table of budgets.
type budgetRow struct {
	Group, Site, Period string
	Percent             int
	Size, Left          string
	Filled, Today       string // of the meter; Today is "" outside the period
	Outlook             string
	Warns               bool
	ChangeURL           string
}

// addBudgets adds the budgets that concern a query, and that have not ended before its period.
func (p *usagePage) addBudgets(budgets []userapi.Budget, q *usage.Query, now time.Time) {
	for _, b := range budgets {
		group, site := q.Only[state.OfGroup], q.Only[state.OfSite]
		if group != "" && group != b.Group || site != "" && b.Site != "" && site != b.Site || !b.Before.After(q.After.Start()) {
			continue
		}
		used := usagetext.Percent(&b)
		r := budgetRow{
			Group: b.Group, Site: cmp.Or(b.Site, "all sites"), Period: usagetext.Period(b.After, b.Before), Percent: used,
			Size: page.Hours(b.CoreHours), Left: page.Hours(b.LeftCoreHours), Filled: percent(float64(min(used, 100))),
			Outlook: usagetext.Outlook(&b), Warns: b.NeedsWarning() || !b.RunsOut.IsZero(),
		}
		if b.State != userapi.BudgetFuture && b.State != userapi.BudgetEnded {
			passed := now.Truncate(24 * time.Hour).Sub(b.After)
			r.Today = percent(100 * float64(passed) / float64(b.Before.Sub(b.After)))
		}
		if p.MayChange {
			r.ChangeURL = p.Root + "/usage/budget?" + url.Values{
				"group": {b.Group}, "site": {b.Site}, "from": {state.MonthOf(b.After).String()},
				"to": {(state.MonthOf(b.Before) - 1).String()}, "hours": {strconv.FormatFloat(b.CoreHours, 'f', -1, 64)},
				"exists": {"true"},
			}.Encode()
		}
		p.Budgets = append(p.Budgets, r)
	}
}

// budgetForm adds a budget, or changes or removes one that exists.
type budgetForm struct {
	Group, Site, From, To, Hours string
	Exists, Remove               string // "" for no
	Root, Problem                string
}

func (f *budgetForm) fields() map[string]*string {
	return map[string]*string{
		"group": &f.Group, "site": &f.Site, "from": &f.From, "to": &f.To, "hours": &f.Hours, "exists": &f.Exists,
		"remove": &f.Remove,
	}
}

func (h *Handlers) getBudget(c *fiber.Ctx) error {
	if err := h.usage.MayChangeBudgets(request.Principal(c)); err != nil {
		return err
	}
	now := state.MonthOf(h.usage.Now())
	f := &budgetForm{From: now.String(), To: (now + 11).String(), Root: page.Root(c)}
	if err := readQuery(c, f.fields()); err != nil {
		return err
	}
	return h.send(c, "budget", "Budget", f)
}

func (h *Handlers) postBudget(c *fiber.Ctx) error {
	if err := h.usage.MayChangeBudgets(request.Principal(c)); err != nil {
		return err
	}
	form, err := request.ParseForm(c, request.Limits{Form: 4 << 10, Value: 1 << 10}, nil)
	if err != nil {
		return err
	}
	f := &budgetForm{Root: page.Root(c)}
	if err := readFields(form, f.fields()); err != nil {
		return err
	}
	if err = h.saveBudget(c, f); err == nil {
		return page.SeeOther(c, page.Path(c, "usage")+"#budgets")
	}
	refusal := httperror.Classify(err)
	if refusal.Status != http.StatusBadRequest && refusal.Status != http.StatusNotFound {
		return err
	}
	f.Problem = page.Sentence(page.PlainError(refusal.Message))
	c.Status(http.StatusBadRequest)
	return h.send(c, "budget", "Budget", f)
}

func (h *Handlers) saveBudget(c *fiber.Ctx, f *budgetForm) (err error) {
	b := userapi.SetBudget{Site: f.Site}
	if b.After, b.Before, err = period(f.From, f.To); err != nil {
		return err
	}
	if f.Remove != "" {
		return h.usage.RemoveBudget(request.Context(c), request.Principal(c), f.Group, b)
	}
	hours, err := value.ParseNumber(f.Hours)
	if err != nil {
		return httperror.BadRequest("core hours: " + err.Error())
	}
	b.CoreHours = new(hours.Float(64))
	return h.usage.SetBudget(request.Context(c), request.Principal(c), f.Group, b)
}
