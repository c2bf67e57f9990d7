// Package uws is the API of UWS 1.1: job lists at /rest/<name>, and everything below them. It also has the VOSI
// documents, DALI's /sync/<name>, and DataLink's service descriptors. Package jobs does what the requests ask for, and
// shared/uws writes the documents. The same handlers serve /vo/<name>/async and /vo/<name>/sync; see uws.PlainPath.
//
// Each definition has a job list. Its address has the name of the definition, one of its aliases, or <name>@<version>:
// a job created there uses that version. Links always have the name.
package uws

import (
	"net/http"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/provformat"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/definitions"
	"consort/coordinator/jobs"
	"consort/coordinator/provenance"
	"consort/coordinator/scheduler"
	"consort/coordinator/state"
	"consort/coordinator/studies"
	"consort/shared/ids"
	"consort/shared/uws"
)

// Config has the services that the handlers use.
type Config struct {
	Jobs        *jobs.Service
	Definitions *definitions.Service
	Provenance  *provenance.Service
	Crates      provformat.Crates
	// Authority returns the IRI with which the identifiers of provenance begin.
	Authority func() string
	Guard     *auth.Guard
	// SilentSince returns since when a site has been offline, or the zero time if it is online. May be nil.
	SilentSince func(site string) time.Time
	// Explain returns why a job is in its phase, for its user. It may return "". Nil: the reason in the job's record.
	Explain func(*state.Job) string
	// Outage returns the downtimes and drains for which a job would wait, or nil. May be nil.
	Outage func(*jobs.Job) (*scheduler.Outage, error)
	// BudgetWarnings returns what a user must know about budgets when it creates a job. May be nil.
	BudgetWarnings func(auth.Principal) []string
	// Available returns why the service accepts no jobs, or nil if it does. May be nil.
	Available func() error
	// Started is when this node was started, for VOSI.
	Started time.Time
	// Dialect is for AddListRoutes. Default: that of /rest.
	Dialect Dialect
	Studies *studies.Service
}

// Handlers answers the requests.
type Handlers struct{ Config }

// New returns the handlers.
func New(cfg Config) *Handlers {
	if cfg.Explain == nil {
		cfg.Explain = (*state.Job).GetReason
	}
	if cfg.SilentSince == nil {
		cfg.SilentSince = func(string) time.Time { return time.Time{} }
	}
	if cfg.Outage == nil {
		cfg.Outage = func(*jobs.Job) (*scheduler.Outage, error) { return nil, nil }
	}
	if cfg.Available == nil {
		cfg.Available = func() error { return nil }
	}
	if cfg.Dialect == nil {
		cfg.Dialect = standard{}
	}
	return &Handlers{cfg}
}

// AddRoutes adds the routes (UWS 1.1, section 2.2; VOSI 1.1). Each GET answers HEAD, too.
func (h *Handlers) AddRoutes(r fiber.Router) {
	r.Get("/capabilities", h.getCapabilities)
	r.Get("/availability", h.getAvailability)
	r.Get(uws.ServicePrefix+"/:list/capabilities", h.getCodeCapabilities)
	r.Get(uws.ServicePrefix+"/:list/availability", h.getCodeAvailability)

	r.Get("/descriptor/:list", h.getDescriptor)
	r.Get("/sync/:list", h.getSync)
	r.Post("/sync/:list", h.runSync)
	r.Get("/sync/:list/:id", h.continueSync)

	h.AddListRoutes(r, "/rest")
}

// AddListRoutes adds the routes of the job lists below a path.
func (h *Handlers) AddListRoutes(r fiber.Router, path string) {
	r.Get(path+"/:list", h.getList)
	r.Post(path+"/:list", h.createJob)

	job := path + "/:list/:id"
	r.Get(job, h.getJob)
	r.Post(job, h.postJob)
	r.Delete(job, h.deleteJob)

	r.Get(job+"/phase", h.getText(phaseText))
	r.Post(job+"/phase", h.postPhase)
	r.Get(job+"/executionduration", h.getText(durationText))
	r.Post(job+"/executionduration", h.postDuration)
	r.Get(job+"/destruction", h.getText(destructionText))
	r.Post(job+"/destruction", h.postDestruction)
	r.Get(job+"/quote", h.getText(quoteText))
	r.Get(job+"/owner", h.getText(h.ownerText))
	r.Get(job+"/error", h.getError)

	r.Get(job+"/parameters", h.getParameters)
	r.Post(job+"/parameters", h.PostParameters)
	r.Get(job+"/parameters/:name", h.getParameter)
	r.Put(job+"/parameters/:name", h.putParameter)

	r.Get(job+"/results", h.getResults)
	r.Get(job+"/results/:result", h.getResult)
	r.Get(job+"/results/:result/*", h.getResultFile)

	for _, name := range fixedResults {
		r.Get(job+"/"+name, h.getFixedResult(name))
	}
}

// readListRef returns the reference to a definition in the path, for package definitions.
func (h *Handlers) readListRef(c *fiber.Ctx) (string, error) {
	ref, err := request.Param(c, "list")
	if err != nil {
		return "", err
	}
	_, version, versioned := strings.Cut(ref, "@")
	if len(ref) > 2*ids.MaxName || (versioned && version != ids.NewestDraft && !ids.ValidStoredVersion(version)) {
		return "", definitions.ErrNotFound
	}
	return h.Dialect.Definition(ref)
}

// readCode returns the reference to a definition in the path, and that definition. A definition that the caller may not
// use does not exist for the caller.
func (h *Handlers) readCode(c *fiber.Ctx) (ref string, published *definitions.Published, err error) {
	if ref, err = h.readListRef(c); err != nil {
		return "", nil, err
	}
	published, err = h.Definitions.Find(request.Principal(c), ref)
	return ref, published, err
}

// readListName returns the reference to a definition in the path, and the name of the definition.
func (h *Handlers) readListName(c *fiber.Ctx) (ref, name string, err error) {
	ref, entry, err := h.readCode(c)
	if err != nil {
		return "", "", err
	}
	return ref, entry.Definition.Name, nil
}

// target is the job that a request is about.
type target struct {
	auth.Principal
	list string // the name of the definition
	id   string
	url  string // absolute, with the name of the definition
}

func (h *Handlers) readTarget(c *fiber.Ctx) (target, error) {
	ref, err := h.readListRef(c)
	if err != nil {
		return target{}, err
	}
	entry, err := h.Definitions.Get(ref)
	if err != nil {
		return target{}, err
	}
	name, id, idErr := h.readJobID(c)
	t := target{request.Principal(c), entry.Definition.Name, id, h.jobURL(c, entry.Definition.Name, name)}
	if err := h.checkHidden(c, t, ref); err != nil { // first, because any other error shows that the definition exists
		return target{}, err
	}
	if idErr != nil {
		return target{}, idErr
	}
	return t, nil
}

// readJobID returns the name that the path has for a job, and the job's id.
func (h *Handlers) readJobID(c *fiber.Ctx) (name, id string, err error) {
	if name, err = request.Param(c, "id"); err != nil {
		return "", "", err
	}
	if id, err = h.Dialect.JobID(request.Context(c), name); err != nil {
		return "", "", err
	}
	if !ids.ValidJob(id) {
		return "", "", httperror.NoSuchJob()
	}
	return name, id, nil
}

// checkHidden returns the error for an unknown definition if the caller may neither use the definition of a job nor
// read the job. Otherwise, the answer would show that there is such a definition.
func (h *Handlers) checkHidden(c *fiber.Ctx, t target, ref string) error {
	_, hidden := h.Definitions.Find(t.Principal, ref)
	if hidden == nil {
		return nil
	}
	_, err := h.Jobs.Head(request.Context(c), t.Principal, t.list, t.id)
	if err == nil || auth.IsLapsed(err) || auth.IsLapsed(hidden) { // the request itself finds out whether a login would help
		return nil
	}
	return hidden
}

func (h *Handlers) jobURL(c *fiber.Ctx, name, id string) string {
	return h.Dialect.ListURL(c, name) + request.EscapePath(id)
}

// ReadJob reads the job that a request is about, and returns its address.
func (h *Handlers) ReadJob(c *fiber.Ctx) (j *jobs.Job, url string, err error) {
	j, t, err := h.readJob(c)
	return j, t.url, err
}

// readJob reads the job that a request is about.
func (h *Handlers) readJob(c *fiber.Ctx) (*jobs.Job, target, error) {
	t, err := h.readTarget(c)
	if err != nil {
		return nil, t, err
	}
	j, err := h.Jobs.Get(request.Context(c), t.Principal, t.list, t.id)
	return j, t, err
}

// readHead reads the record of the job that a request is about, without parameters and results. Called before the body
// is read, it answers 404 for an unknown job whatever the body is.
func (h *Handlers) readHead(c *fiber.Ctx) (*state.Job, target, error) {
	t, err := h.readTarget(c)
	if err != nil {
		return nil, t, err
	}
	j, err := h.Jobs.Head(request.Context(c), t.Principal, t.list, t.id)
	if c.Method() != fiber.MethodGet && c.Method() != fiber.MethodHead {
		err = auth.WithoutLapse(err)
	}
	return j, t, err
}

// sendXML answers with a document.
func (h *Handlers) sendXML(c *fiber.Ctx, document []byte) error {
	c.Set(fiber.HeaderContentType, uws.ContentType)
	return c.Status(http.StatusOK).Send(h.Dialect.Start(document))
}

// SendText answers with text. It adds no line break, because clients compare the whole text, for example with
// "COMPLETED".
func SendText(c *fiber.Ctx, text string) error {
	c.Set(fiber.HeaderContentType, uws.PlainTextType)
	return c.Status(http.StatusOK).SendString(text)
}
