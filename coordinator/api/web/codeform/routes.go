// Package codeform has the form of a code at /codes/<name>, made from its definition:
//
//	codeform.go  the steps: show the form, check it, create the job
//	answers.go   what the user has entered
//	inputs.go    the files of a job: uploads, addresses, results of earlier jobs
//	edit.go      the text box of an input, and the examples of a code
//	results.go   the lists of results from which the user chooses
//	sweep.go     many jobs from one form: vary.go and table.go read what varies, earliersweep.go fills it in
//	page.go      what the page shows
//	codeInfo.go   a code without a job: for visitors who are not logged in, and for the forms of embed.js
//	program.go   the same request for curl and the command line
//	python.go    the same request for Python
//	kept.go      what a form keeps of uploads and secrets when it is shown again
package codeform

import (
	"embed"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/page"
	"consort/coordinator/auth"
	"consort/coordinator/content"
	"consort/coordinator/definitions"
	"consort/coordinator/jobs"
	"consort/coordinator/scheduler"
	"consort/coordinator/sweeps"
	"consort/coordinator/usage"
)

//go:embed all:templates
var templates embed.FS

// Config has the services that the form uses.
type Config struct {
	Jobs        *jobs.Service
	Definitions *definitions.Service
	Scheduler   *scheduler.Scheduler
	Sweeps      *sweeps.Service
	Usage       *usage.Service
	Guard       *auth.Guard
	Files       Files
	FormKey     []byte // 32 bytes, the same on all nodes; encrypts what forms keep
	PublicCodes bool   // those who must log in to run a code can read its description
}

// Files has what users have uploaded.
type Files interface {
	Stat(sha256 string) (content.File, error)
	Open(sha256 string) (*content.Reader, error)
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
	r.Get("/codes/:code", h.getForm)
	r.Post("/codes/:code", h.postForm)
	r.Post("/codes/:code/preview", h.postPreview)
	r.Get("/embed/codes/:code", h.getCodeInfo)
}
