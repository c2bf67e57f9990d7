// Package sweeppage has the page of a sweep at /sweeps/<name>. The name can also be OWNER:NAME or an id.
//
//	head.go      progress, chain and fixed values
//	failures.go  failed rows by their reason, and what may cure them
//	plot.go      the plot; axis.go places its values, and map.go draws a grid
//	table.go     the rows; columns.go has what table and plot can show, numbers.go formats it
//	change.go    the pages that ask before an abort and other changes
//	retry.go     the page of a retry; retryfields.go has its fields, retrypost.go reads them
//	link.go      the table for programs such as TOPCAT
//
// sweeppage.go joins them and keeps them up to date. Only sorting and filters look at all rows.
package sweeppage

import (
	"embed"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/live"
	"consort/coordinator/api/page"
	"consort/coordinator/auth"
	"consort/coordinator/definitions"
	"consort/coordinator/jobs"
	"consort/coordinator/studies"
	"consort/coordinator/sweeps"
)

//go:embed templates
var templates embed.FS

// Config has the services that the page uses.
type Config struct {
	Sweeps  *sweeps.Service
	Jobs    *jobs.Service
	Guard   *auth.Guard
	Feeds   *live.Feeds
	LinkKey []byte // signs links to tables; the same on all nodes

	Definitions *definitions.Service
	Studies     *studies.Service
}

// Handlers answers the requests.
type Handlers struct {
	Config
	pages *page.Templates
}

// New returns the handlers. It fails if a template has an error.
func New(cfg Config) (*Handlers, error) {
	pages, err := page.Parse(templates)
	return &Handlers{Config: cfg, pages: pages}, err
}

// AddRoutes adds the routes.
func (h *Handlers) AddRoutes(r fiber.Router) {
	r.Get("/sweeps/:name", h.getSweep)
	r.Get("/sweeps/:name/live", h.getSweepLive)
	r.Get("/sweeps/:name/link", h.getLink)
	r.Get("/open/sweeps/:name", h.openLink)
	for name, change := range changes {
		r.Get("/sweeps/:name/"+name, func(c *fiber.Ctx) error { return h.getChange(c, name) })
		r.Post("/sweeps/:name/"+name, func(c *fiber.Ctx) error { return h.postChange(c, name, change) })
	}
}
