// Package usagepage has the page /usage with the sums of use and the budgets, the page on which operators change a
// budget, and the page with the footprint of a result.
package usagepage

import (
	"embed"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/definitions"
	"consort/coordinator/provenance"
	"consort/coordinator/usage"
)

//go:embed all:templates
var templates embed.FS

// Handlers answers the requests.
type Handlers struct {
	usage      *usage.Service
	provenance *provenance.Service
	codes      *definitions.Service
	pages      *page.Templates
}

// New returns the handlers. It fails if a template has an error.
func New(sums *usage.Service, records *provenance.Service, codes *definitions.Service) (*Handlers, error) {
	pages, err := page.Parse(templates)
	return &Handlers{sums, records, codes, pages}, err
}

// AddRoutes adds the routes.
func (h *Handlers) AddRoutes(r fiber.Router) {
	r.Get("/usage", h.getUsage)
	r.Get("/usage/budget", h.getBudget)
	r.Post("/usage/budget", h.postBudget)
	r.Get("/usage/footprint", h.getFootprint)
}

func (h *Handlers) send(c *fiber.Ctx, name, title string, content any) error {
	return h.pages.Send(c, name, page.Page{Title: title, Section: "usage", Content: content})
}

// readQuery sets fields from the parameters of the query that have their names.
func readQuery(c *fiber.Ctx, fields map[string]*string) error {
	pairs, err := request.Query(c)
	if err != nil {
		return err
	}
	return readFields(pairs.Form(), fields)
}

// readFields sets fields from the values of a form that have their names, and are not empty.
func readFields(form *request.Form, fields map[string]*string) error {
	for name, field := range fields {
		value, _, err := form.Take(name)
		if err != nil {
			return err
		}
		if value != "" {
			*field = value
		}
	}
	return nil
}
