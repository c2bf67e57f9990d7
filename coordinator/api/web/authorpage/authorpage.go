// Package authorpage has the pages at /publish, on which authors do what "consort definition" does:
//
//	authorpage.go  the codes of an author, and the ways to begin a new one
//	editor.go      the files of a definition: change, check, try and publish them
//	version.go     a stored version: compare, download, export, deprecate and withdraw it
//	rights.go      delete a draft, and give sites access
//
// The server keeps nothing of an open editor. Its form has all files, or names the stored version that has them.
package authorpage

import (
	"embed"
	"net/http"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/definitions"
	"consort/coordinator/scheduler"
	"consort/coordinator/sitestatus"
	"consort/shared/definition"
	"consort/shared/definition/starter"
)

//go:embed all:templates
var templates embed.FS

// Handlers answers the requests.
type Handlers struct {
	definitions *definitions.Service
	scheduler   *scheduler.Scheduler
	sites       *sitestatus.Service
	pages       *page.Templates
}

// New returns the handlers. It fails if a template has an error.
func New(d *definitions.Service, s *scheduler.Scheduler, sites *sitestatus.Service) (*Handlers, error) {
	pages, err := page.Parse(templates)
	return &Handlers{definitions: d, scheduler: s, sites: sites, pages: pages}, err
}

// AddRoutes adds the routes.
func (h *Handlers) AddRoutes(r fiber.Router) {
	r.Get("/publish", h.onlyAuthors, h.getStart)
	r.Post("/publish", h.onlyAuthors, h.postEditor)
	r.Get("/publish/:code", h.onlyAuthors, h.withFiles(h.getVersion))
	r.Get("/publish/:code/diff", h.onlyAuthors, h.withFiles(h.getDiff))
	r.Get("/publish/:code/zip", h.onlyAuthors, h.withFiles(getZip))
	r.Get("/publish/:code/opus", h.onlyAuthors, h.withFiles(getOPUS))
	r.Post("/publish/:code/status", h.onlyAuthors, h.postStatus)
	r.Post("/publish/:code/sites", h.onlyAuthors, h.postSites)
	r.Get("/publish/:code/delete", h.onlyAuthors, h.getDelete)
	r.Post("/publish/:code/delete", h.onlyAuthors, h.postDelete)
}

func (h *Handlers) onlyAuthors(c *fiber.Ctx) error {
	if err := h.definitions.AllowUpload(request.Principal(c)); err != nil {
		return err
	}
	return c.Next()
}

func (h *Handlers) send(c *fiber.Ctx, name, title string, content any) error {
	return h.pages.Send(c, name, page.Page{Title: title, Section: "publish", Content: content})
}

// startPage is the first page for authors.
type startPage struct {
	Action        string
	Codes         []version
	Name, Problem string // of a new code

	Root string // for links to the manual
}

// getStart lists the codes of the author. With new=<name>, it opens the editor with an example.
func (h *Handlers) getStart(c *fiber.Ctx) error {
	p := startPage{Action: page.Path(c, "publish"), Root: page.Root(c), Name: c.Query("new")}
	if files, err := starter.Files(p.Name); p.Name != "" && err != nil {
		p.Problem = page.Sentence(err.Error())
		c.Status(http.StatusBadRequest)
	} else if p.Name != "" {
		e, err := newEditor(c, &work{files: definition.NewFiles(files)})
		if err != nil {
			return err
		}
		return h.send(c, "editor", "New code", e)
	}

	own, err := h.definitions.ListOwn(request.Principal(c))
	if err != nil {
		return err
	}
	for _, d := range own {
		p.Codes = append(p.Codes, newVersion(c, d.Record))
	}
	return h.send(c, "start", "Publish", p)
}
