package usagepage

import (
	"cmp"
	"errors"
	"net/url"
	"strconv"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/command"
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
				"to": {(state.MonthOf(b.Before) - 1).String()}, "exists": {"true"},
			}.Encode()
		}
		p.Budgets = append(p.Budgets, r)
	}
}

// budgetForm adds a budget, or changes or removes one that exists.
type budgetForm struct {
	Group, Site, From, To, Hours string
	Exists, Remove               string // "" for no
	Root                         string
}

func (f *budgetForm) fields() map[string]*string {
	return map[string]*string{
		"group": &f.Group, "site": &f.Site, "from": &f.From, "to": &f.To, "exists": &f.Exists,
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
	if f.Exists != "" {
		stored, err := h.storedHours(c, f)
		if err != nil {
			return err
		}
		f.Hours = stored
		if stored == "" { // it was removed, so the form offers to add it
			f.Exists = ""
		}
	}
	return h.send(c, "budget", "Budget", f)
}

// storedHours returns the size of the budget that has the group, site and period of a form; "" if there is none.
func (h *Handlers) storedHours(c *fiber.Ctx, f *budgetForm) (string, error) {
	after, before, err := period(f.From, f.To)
	if err != nil {
		return "", err
	}
	all, err := h.usage.Budgets(request.Context(c), request.Principal(c))
	for _, b := range all {
		isOfPeriod := state.MonthOf(b.After).String() == after && state.MonthOf(b.Before).String() == before
		if isOfPeriod && b.Group == f.Group && b.Site == f.Site {
			return strconv.FormatFloat(b.CoreHours, 'f', -1, 64), nil
		}
	}
	return "", err
}

func (h *Handlers) postBudget(c *fiber.Ctx) error {
	if err := h.usage.MayChangeBudgets(request.Principal(c)); err != nil {
		return err
	}
	form, err := request.ParseForm(c, request.Limits{Form: 4 << 10, Value: 1 << 10}, nil)
	if err != nil {
		return err
	}
	if err := h.saveBudget(c, form); err != nil {
		return err
	}
	return page.SeeOther(c, page.Path(c, "usage")+"#budgets")
}

func (h *Handlers) saveBudget(c *fiber.Ctx, form *request.Form) error {
	f, edit := new(budgetForm), page.NewEdit(form)
	if err := readFields(form, f.fields()); err != nil {
		return err
	}
	stored, err := h.storedHours(c, f)
	if err != nil {
		return err
	}
	if f.Exists == "" && stored != "" {
		return page.AtField("group", page.Conflict("this group has a budget of "+stored+" core hours for the same site "+
			"and months; to change it, click it in the list of budgets"))
	}
	if f.Exists != "" && stored == "" {
		return page.Conflict("nothing was done, because this budget was removed meanwhile")
	}

	ctx, user := request.Context(c), request.Principal(c)
	b := userapi.SetBudget{Site: f.Site}
	if b.After, b.Before, err = period(f.From, f.To); err != nil {
		return err
	}
	if f.Remove != "" {
		if err := edit.Unchanged("hours", stored); err != nil {
			return err
		}
		return h.usage.RemoveBudget(ctx, user, f.Group, b)
	}
	text, changed := edit.Text("hours", stored)
	if err := edit.Err(); err != nil || !changed && stored != "" {
		return err
	}
	hours, err := value.ParseNumber(text)
	if err != nil {
		return page.AtField("hours", httperror.BadRequest("core hours: "+err.Error()))
	}
	b.CoreHours = new(hours.Float(64))
	err = h.usage.SetBudget(ctx, user, f.Group, b)
	return page.AtField(h.refusedField(f, err), err)
}

// refusedField returns the field of a budget that an error of the cluster is about.
func (h *Handlers) refusedField(f *budgetForm, err error) string {
	switch {
	case !errors.Is(err, command.ErrNotFound):
		return "hours"
	case f.Group == state.GroupAnonymous, h.usage.Guard.HasAccount(state.Reader{Name: f.Group, IsGroup: true}):
		return "site"
	}
	return "group"
}
