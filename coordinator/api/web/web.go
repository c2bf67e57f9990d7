// Package web has the web pages for astronomers. Its subpackages have the large ones:
//
//	codes.go    /                first page: the codes, and what needs attention
//	list.go     /jobs            jobs
//	confirm.go  /jobs/confirm    asks before jobs are aborted or deleted
//	account.go  /account         what a user's jobs use, tokens and logins
//	login.go    /login, /logout
//	openid.go   /login/openid    login by OpenID Connect
//	program.go  /login/program   confirms "consort login"
//	portal.go   /login/portal    gives a token to the page of a portal
//	consent.go  /account/portals which credentials the jobs of portals may use
//	password.go /password        sets or changes a password
//	codeform    /codes/<name>    form of a code
//	jobpage     /jobs/<id>       one job
//	sweeppage   /sweeps/<name>   one sweep
//	sitepage    /sites           the sites, their downtimes and tests
//	usagepage   /usage           core hours, budgets and footprints
//	adminpage   /admin           what needs the attention of operators
//	managepage  /admin/…         users, groups, sites, codes and the audit log
//	authorpage  /publish         publishing of codes
//
// Each page has a Go type with all that it shows, and a template in the folder templates. Package page has the layout of
// all pages, and package live their updates.
package web

import (
	"embed"
	"log/slog"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/accounts"
	"consort/coordinator/api/live"
	"consort/coordinator/api/page"
	"consort/coordinator/auth"
	"consort/coordinator/credentials"
	"consort/coordinator/definitions"
	"consort/coordinator/jobs"
	"consort/coordinator/openid"
	"consort/coordinator/scheduler"
	"consort/coordinator/sites"
	"consort/coordinator/studies"
	"consort/coordinator/uploads"
	"consort/shared/userapi"
)

//go:embed all:templates
var templates embed.FS

// Config has the services that the pages use.
type Config struct {
	Accounts    *accounts.Service
	Credentials *credentials.Service
	Jobs        *jobs.Service
	Studies     *studies.Service
	Uploads     *uploads.Service
	Definitions *definitions.Service
	Sites       *sites.Service
	Scheduler   *scheduler.Scheduler
	Guard       *auth.Guard
	Feeds       *live.Feeds
	OpenID      []*openid.Provider
	Logger      *slog.Logger
	Origins     []string // of the portals whose pages can get tokens
	Text        string   // of the operator, for the first page
	Contact     string   // of the operator, for the first page and the login page
	PublicCodes bool     // the first page shows the codes also to those who must log in to run them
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
	r.Get("/static/:hash/:name", page.SendAsset)
	r.Get("/login", h.getLogin)
	r.Post("/login", h.postLogin)
	r.Get("/login/user", getUser)
	r.Post("/logout", h.postLogout)
	r.Get("/login/program", h.getProgramLogin)
	r.Post("/login/program", h.postProgramLogin)
	r.Get(page.PortalLoginPath, h.getPortalLogin)
	r.Post(page.PortalLoginPath, h.postPortalLogin)
	for _, p := range h.OpenID {
		r.Get(openIDPath(p), func(c *fiber.Ctx) error { return h.beginOpenID(c, p) })
		r.Get(openIDPath(p)+"/callback", func(c *fiber.Ctx) error { return h.finishOpenID(c, p) })
		r.Post(openIDPath(p)+"/callback", func(c *fiber.Ctx) error { return h.confirmOpenID(c, p) })
	}

	r.Get("/password", h.getPassword)
	r.Post("/password", h.postPassword)

	r.Get("/", h.getCodes)
	r.Get("/live", h.getCodesLive)
	r.Get("/account", h.getAccount)
	r.Post("/account/keep", h.postKeep)
	r.Post("/account/uploads", h.postDeleteUpload)
	r.Post("/account/tokens", h.postToken)
	r.Post("/account/revoke", h.postRevoke)
	r.Post("/account/credentials", h.postCredential)
	r.Get(userapi.ConsentPath, h.getConsent)
	r.Post(userapi.ConsentPath, h.postConsent)
	r.Post("/account/disconnect", h.postDisconnect)

	r.Get("/jobs", h.getJobs)
	r.Get("/jobs/live", h.getJobsLive)
	r.Get("/jobs/confirm", h.getConfirm)
	r.Post("/jobs/confirm", h.postConfirm)
}
