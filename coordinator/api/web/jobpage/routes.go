// Package jobpage has the page of a job at /jobs/<id>. It has these parts:
//
//	head.go      what it is, why it waits or failed, and what the user can do
//	chain.go     its sweep, and the jobs that it waits for or replaces
//	timeline.go  the stages of its attempts
//	log.go       the log; loglines.go reads its lines
//	running.go   images, files, memory and CPU use while it runs
//	results.go   results and their previews; zip.go and link.go send them
//	gallery.go   the pictures of a collection
//	images.go    pictures of FITS images, and plots of spectra
//	documents.go reports, notebooks and PDF in their frames
//	samp.go      what can be sent to TOPCAT and Aladin
//	previews.go  limits and errors of previews
//	notify.go    whether the owner gets a mail when the job is done
//	share.go     who else can read the job; sharedresults.go has the addresses for programs
//	publish.go   the page on which the owner makes it public; public.go has the page that the public cites
//	facts.go     parameters, inputs and numbers
//	lineage.go   what the inputs came from, and who used the results
//	reachable.go the addresses of other pages, if the reader can open them
//	nextcodes.go the codes that can use a result
//	cite.go      the steps behind it, and the page to cite and keep them
//
// jobpage.go joins them and keeps them up to date.
package jobpage

import (
	"embed"
	"log/slog"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/live"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/definitions"
	"consort/coordinator/jobs"
	"consort/coordinator/provenance"
	"consort/coordinator/running"
	"consort/coordinator/scheduler"
	"consort/coordinator/sites"
	"consort/coordinator/studies"
	"consort/coordinator/sweeps"
)

//go:embed all:templates
var templates embed.FS

// Config has the services that the page uses.
type Config struct {
	Jobs       *jobs.Service
	Sweeps     *sweeps.Service
	Sites      *sites.Service
	Scheduler  *scheduler.Scheduler
	Provenance *provenance.Service
	Guard      *auth.Guard
	Feeds      *live.Feeds
	LinkKey    []byte // signs links to results; the same on all nodes
	Logger     *slog.Logger
	Studies    *studies.Service
	Running    *running.Service

	Definitions *definitions.Service
	PublicCodes bool // those who must log in to run a code can read its description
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
	r.Get("/jobs/:id", h.getJob)
	r.Get("/jobs/:id/live", h.getJobLive)
	r.Post("/jobs/:id/run", h.postRun)
	r.Post("/jobs/:id/notify", h.postNotify)
	r.Get("/jobs/:id/share", h.getShare)
	r.Post("/jobs/:id/share", h.postShare)
	r.Get("/jobs/:id/public", h.getPlan)
	r.Post("/jobs/:id/public", h.postPlan)
	r.Post("/jobs/:id/withdraw", h.postWithdraw)
	r.Get("/public/:id", h.getPublic)
	r.Get("/jobs/:id/open", h.openSharedJob)
	r.Get("/jobs/:id/files", h.getRunning)
	r.Get("/jobs/:id/snapshot", h.getSnapshot)
	r.Get("/jobs/:id/image", h.getImage)
	r.Get("/jobs/:id/plot", h.getPlot)
	r.Get("/jobs/:id/view", h.getDocument)
	r.Get("/jobs/:id/link", h.getLink)
	r.Get("/jobs/:id/results.zip", h.getResultsZip)
	r.Get("/cite/:id", h.cite)
	r.Post("/cite/:id", h.cite)
	r.Get("/open/:name", h.openLink)
	r.Get(request.SharedPrefix+":id/:key/:result", h.getSharedZip)
	r.Get(request.SharedPrefix+":id/:key/:result/*", h.getSharedFile)
}
