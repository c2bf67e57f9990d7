package usagepage

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/coordinator/usage"
	"consort/shared/ids"
	"consort/shared/usagetext"
	"consort/shared/userapi"
)

const (
	maxMonths = 120
	maxRows   = 50 // of the table; the others are summed
	everybody = "all"
)

// usagePage is what /usage shows.
type usagePage struct {
	view
	Root, CSVURL string
	Choices      []choice // of whom
	Tabs         []choice
	Counted      string // whose jobs
	Notes        []string
	Total        page.Use
	Chart        *chart
	Heading      string // of the names
	Rows         []row
	Monthly      string // what is left of the user's core hours; may be empty
	Budgets      []budgetRow
	MayChange    bool // budgets
	Method       string
	// Mistake is what is wrong with the month in the field WrongField. Then the page has only its form.
	Mistake, WrongField string
}

// view is what the user has chosen. Of is everybody, or a dimension, a colon and a name.
type view struct{ Of, From, To, By string }

type choice struct {
	Value, Title string
	Chosen       bool
}

// row is a row of a table of use.
type row struct {
	Name, URL, Class string
	Factors          string // of a site
	page.Use
}

func (v view) address(root string) string {
	return root + "/usage?" + url.Values{"of": {v.Of}, "from": {v.From}, "to": {v.To}, "by": {v.By}}.Encode()
}

// isOfAuthor reports whether the view has the totals that the user gets as an author. They cannot be split.
func (v view) isOfAuthor(r usage.Rights) bool {
	code, isCode := strings.CutPrefix(v.Of, "code:")
	return isCode && !r.All && slices.Contains(r.Codes, code)
}

// query returns the same question for the JSON API.
func (v view) query() (q userapi.UsageQuery, err error) {
	if _, known := usage.Dimensions[v.By]; !known {
		return q, httperror.BadRequest(`the parameter "by" must be group, code, site or user`)
	}
	q.By = []string{v.By}
	kind, name, _ := strings.Cut(v.Of, ":")
	if field := map[string]*string{"user": &q.User, "group": &q.Group, "code": &q.Code, "site": &q.Site}[kind]; field != nil {
		*field = name
	} else if v.Of != everybody {
		return q, httperror.BadRequest(`the parameter "of" must be all, or have a form such as group:NAME`)
	}
	q.After, q.Before, err = period(v.From, v.To)
	return q, err
}

// period converts a first and a last month to the beginning and the end of a period.
func period(from, to string) (after, before string, err error) {
	first, err := usage.ParseMonth("from", from)
	if err != nil {
		return "", "", page.AtField("from", err)
	}
	last, err := usage.ParseMonth("to", to)
	if err == nil && last < first {
		err = httperror.BadRequest("the last month is before the first one")
	}
	return first.String(), (last + 1).String(), page.AtField("to", err)
}

func (h *Handlers) getUsage(c *fiber.Ctx) error {
	user, now := request.Principal(c), state.MonthOf(h.usage.Now())
	rights, err := h.usage.Rights(user)
	if err != nil {
		return err
	}
	v := view{Of: "user:" + rights.User, From: (now - 11).String(), To: now.String(), By: "code"}
	if rights.All {
		v.Of, v.By = everybody, "group"
	}
	if err := readQuery(c, map[string]*string{"of": &v.Of, "from": &v.From, "to": &v.To, "by": &v.By}); err != nil {
		return err
	}
	if v.isOfAuthor(rights) {
		v.By = "code"
	}
	err = h.sendUsage(c, v, rights)
	mistake, isAtField := errors.AsType[*command.FieldError](err)
	if !isAtField {
		return err
	}
	c.Status(http.StatusBadRequest)
	return h.send(c, "usage", "Usage", &usagePage{
		view: v, Root: page.Root(c), Choices: choices(rights, v.Of), WrongField: mistake.Field,
		Mistake: page.Sentence(httperror.Problems(err)[0].Why),
	})
}

func (h *Handlers) sendUsage(c *fiber.Ctx, v view, rights usage.Rights) error {
	user, now := request.Principal(c), state.MonthOf(h.usage.Now())
	asked, err := v.query()
	if err != nil {
		return err
	}
	asked.Code = h.codes.StoredName(user, asked.Code)
	q, err := usage.ParseQuery(asked)
	if err != nil {
		return err
	}
	if q.Monthly = true; q.Before-q.After > maxMonths {
		return page.AtField("from", httperror.BadRequest(fmt.Sprintf("the page shows at most %d months; choose a shorter period", maxMonths)))
	}
	report, err := h.usage.Report(request.Context(c), user, q)
	if err != nil {
		return err
	}
	budgets, err := h.usage.Budgets(request.Context(c), user)
	if err != nil {
		return err
	}

	asked.By = []string{"month", v.By}
	p := &usagePage{
		view: v, Root: page.Root(c), CSVURL: page.Root(c) + userapi.APIPrefix + "/usage/csv?" + asked.Values().Encode(),
		Choices: choices(rights, v.Of), Counted: report.Of, Notes: report.Notes, Total: page.NewUse(report.Total.View()),
		Heading: strings.ToUpper(v.By[:1]) + v.By[1:], MayChange: h.usage.MayChangeBudgets(user) == nil,
		Method: usagetext.Method,
	}
	for _, tab := range []string{"group", "code", "site", "user"} {
		if v.isOfAuthor(rights) && tab != p.By {
			continue
		}
		v.By = tab
		p.Tabs = append(p.Tabs, choice{v.address(p.Root), "By " + tab, tab == p.By})
	}
	by := usage.Dimensions[p.By]
	slices.SortFunc(report.Rows, func(a, b *usage.Row) int {
		if order := cmp.Compare(b.Use[state.SumCoreMs], a.Use[state.SumCoreMs]); order != 0 {
			return order
		}
		return cmp.Compare(a.Names[by], b.Names[by])
	})
	h.addRows(p, report.Rows, rights)
	if by == state.OfCode { // the links keep the stored names
		for i, r := range report.Rows[:min(len(report.Rows), maxRows)] {
			r.Names[by] = h.codes.NameOfAllVersions(user, r.Names[by])
			p.Rows[i].Name = r.Names[by]
		}
	}
	p.Chart = newChart(report.Rows, p.By, q.After, now)
	for _, b := range h.usage.InForce(user) {
		if b.Group == "" {
			p.Monthly = page.Sentence(b.Text)
		}
	}
	p.addBudgets(budgets, &q, h.usage.Now())
	return h.send(c, "usage", "Usage", p)
}

func choices(r usage.Rights, chosen string) (all []choice) {
	add := func(value, title string) { all = append(all, choice{value, title, value == chosen}) }
	add("user:"+r.User, "me")
	for _, group := range r.Groups {
		add("group:"+group, "group "+group)
	}
	for _, site := range r.Sites {
		add("site:"+site, "site "+site)
	}
	for _, code := range r.Codes {
		add("code:"+code, "code "+code)
	}
	if r.All {
		add(everybody, "everybody")
	}
	if !slices.ContainsFunc(all, func(c choice) bool { return c.Chosen }) {
		add(chosen, strings.Replace(ids.WithoutOwners(chosen), ":", " ", 1))
	}
	return all
}

// addRows adds the table. The rows are sorted, the largest first.
func (h *Handlers) addRows(p *usagePage, rows []*usage.Row, rights usage.Rights) {
	by, shown := usage.Dimensions[p.By], min(len(rows), maxRows)
	for i, r := range rows[:shown] {
		next := row{Name: r.Names[by], Class: colour(i), Use: page.NewUse(r.View())}
		if rights.All && p.Of == everybody && next.Name != "" {
			next.URL = view{Of: p.By + ":" + next.Name, From: p.From, To: p.To, By: nextTab[p.By]}.address(p.Root)
		}
		if by == state.OfSite {
			next.Factors = usagetext.Factors(h.usage.Factors(next.Name))
		}
		p.Rows = append(p.Rows, next)
	}
	if others := rows[shown:]; len(others) > 0 {
		var sum usage.Totals
		for _, r := range others {
			sum.Add(&r.Totals)
		}
		p.Rows = append(p.Rows, row{Name: othersText(len(others), p.By), Class: colour(shown), Use: page.NewUse(sum.View())})
	}
}

// nextTab is what the link of a row opens.
var nextTab = map[string]string{"group": "user", "code": "group", "site": "group", "user": "code"}

func othersText(n int, by string) string {
	if n == 1 {
		return "1 other " + by
	}
	return page.Number(int64(n)) + " other " + by + "s"
}
