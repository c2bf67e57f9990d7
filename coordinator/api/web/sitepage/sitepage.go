// Package sitepage has the pages about sites:
//
//	list.go    /sites          for all users: which sites take jobs, and which code works where
//	manage.go  /site/<name>    for its administrators: draining, tests, and downtimes (downtimes.go)
//	           /announcement   for operators: the text that every page shows
//
// The page of one site is not below /sites/, where agents have their API.
package sitepage

import (
	"embed"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/accounts"
	"consort/coordinator/api/live"
	"consort/coordinator/api/page"
	"consort/coordinator/auth"
	"consort/coordinator/sites"
	"consort/coordinator/sitestatus"
)

//go:embed all:templates
var templates embed.FS

// Config has the services that the pages use.
type Config struct {
	Status   *sitestatus.Service
	Sites    *sites.Service
	Accounts *accounts.Service
	Guard    *auth.Guard
	Feeds    *live.Feeds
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
	r.Get("/sites", h.getList)
	r.Get("/sites/live", h.getListLive)
	r.Get("/site/:site", h.getSite)
	r.Post("/site/:site", h.postSite)
	r.Get("/announcement", h.getAnnouncement)
	r.Post("/announcement", h.postAnnouncement)
}
