// Package managepage has the pages on which operators manage users, groups, access rules, sites and codes, and read the
// audit log. Auditors see the same pages without their forms.
package managepage

import (
	"cmp"
	"embed"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/accounts"
	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/definitions"
	"consort/coordinator/sites"
	"consort/coordinator/sitestatus"
	"consort/shared/userapi"
)

//go:embed all:templates
var templates embed.FS

// Config has what the handlers use.
type Config struct {
	Accounts    *accounts.Service
	Sites       *sites.Service
	Status      *sitestatus.Service
	Definitions *definitions.Service
	Guard       *auth.Guard
}

// Handlers answers the requests.
type Handlers struct {
	Config
	pages *page.Templates
}

// New returns the handlers.
func New(cfg Config) (*Handlers, error) {
	pages, err := page.Parse(templates)
	return &Handlers{cfg, pages}, err
}

// AddRoutes adds the routes.
func (h *Handlers) AddRoutes(r fiber.Router) {
	for _, p := range []struct {
		path string
		show fiber.Handler
		post change
	}{
		{"users", h.showUsers, h.addUser}, {"users/:name", h.showUser, h.changeUser},
		{"groups", h.showGroups, h.addGroup}, {"groups/:name", h.showGroup, h.changeGroup},
		{"sites", h.showSites, nil}, {"sites/:site", h.showSite, h.changeSite},
		{"codes", h.showCodes, nil}, {"codes/:code", h.showCode, h.changeCode},
		{"access", h.showRules, nil}, {"audit", h.showAudit, nil},
	} {
		r.Get("/admin/"+p.path, h.get(p.show))
		if p.post != nil {
			r.Post("/admin/"+p.path, h.post(p.post))
		}
	}
}

// change does what a form asks for, and answers.
type change func(c *fiber.Ctx, f *form) error

// form is what a browser has sent.
type form struct {
	*page.Edit
	fields map[string][]string
}

func (f *form) get(name string) string { return strings.TrimSpace(strings.Join(f.fields[name], "\n")) }

// newText returns the text to store for a field, or nil if the user has left it alone.
func (f *form) newText(name, current string) *string {
	if text, changed := f.Text(name, current); changed {
		return &text
	}
	return nil
}

func (h *Handlers) get(show fiber.Handler) fiber.Handler {
	return func(c *fiber.Ctx) error {
		if err := h.Guard.Allow(request.Principal(c), auth.ReadAccounts, auth.Cluster); err != nil {
			return err
		}
		return show(c)
	}
}

func (h *Handlers) post(change change) fiber.Handler {
	return func(c *fiber.Ctx) error {
		if err := h.Guard.Allow(request.Principal(c), auth.ManageAccounts, auth.Cluster); err != nil {
			return err
		}
		sent, err := request.ParseForm(c, request.FormLimits(), nil)
		if err != nil {
			return err
		}
		return change(c, &form{page.NewEdit(sent), sent.Values})
	}
}

var errUnknownAction = httperror.BadRequest("the form has no known action; reload the page and try again")

// frame is what all these pages show.
type frame struct {
	Head      page.AdminHead
	Root, URL string
	CanChange bool
	Saved     bool
}

func (h *Handlers) frame(c *fiber.Ctx, tab string, below ...string) frame {
	return frame{
		Head: page.NewAdminHead(c, tab), Root: page.Root(c), URL: path(c, tab, below...),
		Saved:     c.Query("saved") != "" && !page.IsRefilled(c),
		CanChange: h.Guard.Allow(request.Principal(c), auth.ManageAccounts, auth.Cluster) == nil,
	}
}

func path(c *fiber.Ctx, tab string, below ...string) string {
	return page.Path(c, append([]string{"admin", tab}, below...)...)
}

func (h *Handlers) send(c *fiber.Ctx, template, title string, content any) error {
	return h.pages.Send(c, template, page.Page{Title: title, Section: "admin", Content: content})
}

// saved goes to a page after a change.
func saved(c *fiber.Ctx, err error, tab string, below ...string) error {
	if err != nil {
		return err
	}
	return page.SeeOther(c, path(c, tab, below...)+"?saved=1")
}

// question is the page before a change that cannot be undone.
type question struct {
	frame
	Verb, Name, Effect, Do string
}

// ask calls act if the form has the answer to a question. Otherwise it shows the question.
func (h *Handlers) ask(c *fiber.Ctx, f *form, tab string, q question, act func() error) error {
	if f.get("sure") != "" {
		return saved(c, act(), tab)
	}
	q.frame, q.Do = h.frame(c, tab, q.Name), f.get("do")
	return h.send(c, "question", q.Verb+" "+q.Name, q)
}

func (h *Handlers) remove(c *fiber.Ctx, f *form, tab string, r userapi.Removal) error {
	return h.ask(c, f, tab, question{Verb: "Remove", Name: r.Name, Effect: r.Effect()}, func() error {
		return h.Accounts.Remove(request.Context(c), request.Principal(c), r.Kind, r.Name)
	})
}

const rowsOfPage = 100

// search is the part of a list that is shown.
type search struct {
	Text           string
	Found          int64
	Previous, Next string // addresses
}

// find returns one page of the things whose text has the word of the request.
func find[T any](c *fiber.Ctx, all []T, textOf func(T) string) ([]T, search) {
	s := search{Text: strings.TrimSpace(c.Query("q"))}
	word := strings.ToLower(s.Text)
	if word != "" {
		all = slices.DeleteFunc(all, func(thing T) bool { return !strings.Contains(strings.ToLower(textOf(thing)), word) })
	}
	first := min(max(0, c.QueryInt("from")), len(all))
	last := min(first+rowsOfPage, len(all))
	address := func(from int) string { return "?" + url.Values{"q": {s.Text}, "from": {strconv.Itoa(from)}}.Encode() }
	if s.Found = int64(len(all)); first > 0 {
		s.Previous = address(max(0, first-rowsOfPage))
	}
	if last < len(all) {
		s.Next = address(last)
	}
	return all[first:last], s
}

func nameInPath(c *fiber.Ctx) (string, error) {
	return request.Param(c, cmp.Or(c.Route().Params...))
}
