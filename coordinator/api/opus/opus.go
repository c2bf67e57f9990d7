// Package opus answers as OPUS does, Consort's predecessor, so that its clients and the links to its files keep
// working. A proxy maps the old address to Path. docs/reference/opus.md lists the routes.
//
// The job lists are those of package uws in another dialect, and ProvSAP is that of package prov with other defaults.
// So this package decides nothing about jobs or rights.
package opus

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/prov"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/api/uws"
	"consort/coordinator/auth"
	"consort/coordinator/definitions"
	"consort/shared/lazyregexp"
)

// Path is the path with which all routes begin.
const Path = "/opus"

// listPaths are the paths of the job lists in OPUS 0.5, and in later versions.
var listPaths = []string{"/rest", "/uws"}

// Uploads matches the method and path of the requests that can have large files.
var Uploads = lazyregexp.New(`^(POST|PUT) ` + Path + `/+(rest|uws)/+[^/]+(/+[^/]+/+parameters(/+[^/]+)?)?/*$`)

// Config has what the handlers use.
type Config struct {
	UWS     uws.Config // that of /rest
	ProvSAP *prov.Handlers
	// URL is the address that a proxy maps to Path, without a slash at its end. Default: Path at this server.
	URL string
}

// Handlers answers the requests.
type Handlers struct {
	dialect
	lists        *uws.Handlers
	provSAP      *prov.Handlers
	descriptions descriptionCache
}

// New returns the handlers.
func New(cfg Config) *Handlers {
	d := dialect{jobs: cfg.UWS.Jobs, definitions: cfg.UWS.Definitions, guard: cfg.UWS.Guard, url: cfg.URL}
	cfg.UWS.Dialect = d
	return &Handlers{dialect: d, lists: uws.New(cfg.UWS), provSAP: cfg.ProvSAP}
}

// AddRoutes adds the routes.
func (h *Handlers) AddRoutes(r fiber.Router) {
	r.Use(Path, enter)
	for _, path := range listPaths {
		job := Path + path + "/:list/:id" // these come before the routes of UWS that they replace
		r.Get(job+"/error", h.getError)
		r.Get(job+"/parameters/:name", h.getParameter)
		r.Post(job+"/parameters/:name", h.postParameter)
		r.Get(job+"/results/:result", h.getLink)
		for _, f := range provenanceFiles {
			r.Get(job+"/"+f.id, h.getFormerProvenance(f.log))
		}
		h.lists.AddListRoutes(r, Path+path)
	}

	r.Get(Path+"/store", h.getFile)
	r.Get(Path+"/store/:entity/:file", h.redirectToFile)
	r.Get(Path+"/provsap", h.getProvenance)
	r.Post(Path+"/provsap", h.getProvenance)

	r.Get(Path+"/jdl", h.getCodes)
	r.Get(Path+"/jdl/:list", h.getVOTable)
	r.Get(Path+"/jdl/:list/json", h.getDescription)
	r.Get(Path+"/jdl/:list/script", h.getScript)

	for _, path := range []string{"/", "/capabilities", "/availability"} {
		r.Get(Path+path, func(c *fiber.Ctx) error { return response.SeeOther(c, request.Base(c)+path) })
	}
	for _, route := range removedRoutes {
		r.All(Path+route.path, gone(route.instead))
	}
}

// enter begins each request.
func enter(c *fiber.Ctx) error {
	if clean := cleanPath(c.Path()); clean != c.Path() {
		c.Path(clean)
	}
	request.GetInfo(c).Principal.AtFormerAddress = true
	err := c.Next()
	if list := c.Params("list"); list != "" && errors.Is(err, definitions.ErrNotFound) && !auth.IsLapsed(err) {
		return fmt.Errorf("%w: %.200q", definitions.ErrNotFound, list) // its new name would show that a hidden code exists
	}
	return err
}

var slashes = lazyregexp.New(`//+`)

// cleanPath removes double slashes, and the one at the end. OPUS printed links with both.
func cleanPath(path string) string {
	return strings.TrimSuffix(slashes.ReplaceAllString(path, "/"), "/")
}

// base returns the base of all links.
func (d dialect) base(c *fiber.Ctx) string { return cmp.Or(d.url, request.Base(c)+Path) }

// CheckLogin refuses the login of OPUS 0.6 with two tokens. It must come before the authentication, which would only
// say that the first token is unknown.
func CheckLogin(c *fiber.Ctx) error {
	if auth.IsBearer(c.Get(fiber.HeaderAuthorization)) && c.Get("X-Opus-Token") != "" {
		return fmt.Errorf("%w: Bearer with X-Opus-Token is not supported; send HTTP Basic with your name and the same "+
			"OPUS token", auth.ErrBadCredentials)
	}
	return nil
}

const insteadForCodes = `authors use "consort definition import" and "consort definition publish"`

// removedRoutes were only for the pages and job scripts of OPUS.
var removedRoutes = []struct{ path, instead string }{
	{"/scim/*", `operators use "consort user", "consort token" and "consort access"`},
	{"/handler/*", `the agents of sites report on jobs, and jobs expire by themselves; see "consort site ls"`},
	{"/maintenance/*", `jobs expire by themselves; "consort job ls" and "consort job why" show the jobs that are ` +
		"waiting"},
	{"/manager/*", `agents run the jobs at their sites; see "consort site ls"`},
	{"/log/*", `"consort audit" shows who did what, and "consort job logs" the output of a job`},
	{"/jdl_admin/*", insteadForCodes},
	{"/jdl/*", insteadForCodes},
}

func gone(instead string) fiber.Handler {
	return func(*fiber.Ctx) error {
		return &httperror.Error{
			Status: http.StatusGone, Code: "gone", Message: "Consort has replaced OPUS, and has no such route: " + instead,
		}
	}
}
