// Package rest is the JSON API at /api/v1 for the command line and portals. It has what UWS lacks. Package userapi has
// the types of its documents.
package rest

import (
	"errors"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/accounts"
	"consort/coordinator/agentfile"
	"consort/coordinator/api/httperror"
	"consort/coordinator/api/provformat"
	"consort/coordinator/api/request"
	"consort/coordinator/backup"
	"consort/coordinator/cluster"
	"consort/coordinator/command"
	"consort/coordinator/definitions"
	"consort/coordinator/jobs"
	"consort/coordinator/notify"
	"consort/coordinator/provenance"
	"consort/coordinator/scheduler"
	"consort/coordinator/sites"
	"consort/coordinator/state"
	"consort/coordinator/sweeps"
	"consort/shared/userapi"
)

const (
	maxBody      = 1 << 20
	defaultLimit = 50
	maxLimit     = 500
)

// Config has the services that the handlers use.
type Config struct {
	Jobs        *jobs.Service
	Sweeps      *sweeps.Service
	Definitions *definitions.Service
	Sites       *sites.Service
	Scheduler   *scheduler.Scheduler
	Provenance  *provenance.Service
	Crates      provformat.Crates
	Accounts    *accounts.Service
	Notices     *notify.Service
	Nodes       *cluster.Service
	Backups     *backup.Service
	Version     string
	Program     *agentfile.Finder // the program consort-agent
	// Cluster returns the id and the authority of the cluster.
	Cluster func() (id, authority string)
}

// Handlers answers the requests.
type Handlers struct{ Config }

// New returns the handlers.
func New(cfg Config) *Handlers { return &Handlers{cfg} }

// AddRoutes adds the routes.
func (h *Handlers) AddRoutes(root fiber.Router) {
	r := strictRouter{root.Group("/api/v1")}
	r.Get("/version", h.getVersion)
	r.Get("/jobs", h.listJobs)
	r.Post("/jobs/delete", h.deleteJobs)
	r.Get("/jobs/:id", h.getJob)
	r.Put("/jobs/:id/notify", h.setNotify)
	r.Get("/jobs/:id/logs/:stream", h.getLog)
	r.Get("/jobs/:id/results/:result/members", h.listMembers)
	r.Get("/jobs/:id/results/:result/tar", h.getMembersTar)
	r.Get("/jobs/:id/provenance", h.getProvenance)
	h.addQueueRoutes(r)
	h.addWhyRoutes(r)
	h.addSharingRoutes(r)
	h.addSweepRoutes(r)
	h.addProvenanceRoutes(r)
	r.Get("/sites", h.listSites)
	r.Post("/sites", h.addSite)
	r.Delete("/sites/:name", h.revokeSite)
	h.addAccountRoutes(r)
	h.addClusterRoutes(r)
	h.addDefinitionRoutes(r)
}

func (h *Handlers) getVersion(c *fiber.Ctx) error {
	id, authority := h.Cluster()
	return c.JSON(userapi.Version{Version: h.Version, ClusterID: id, Authority: authority})
}

func (h *Handlers) listJobs(c *fiber.Ctx) error {
	pairs, err := request.Query(c)
	if err != nil {
		return err
	}
	q, err := request.JobQuery(pairs)
	if err != nil {
		return err
	}

	page, err := h.Jobs.Page(request.Context(c), request.Principal(c), q)
	if err != nil {
		return err
	}
	list := userapi.JobList{Jobs: []userapi.Summary{}, Next: page.Next}
	for _, j := range page.Jobs {
		view := summaryView(c, j)
		view.Reason = h.Scheduler.Explain(j)
		list.Jobs = append(list.Jobs, view)
	}
	return c.JSON(list)
}

func (h *Handlers) deleteJobs(c *fiber.Ctx) error {
	var r userapi.JobIDs
	if err := request.JSON(c, maxBody, &r); err != nil {
		return err
	}
	if len(r.Jobs) == 0 || len(r.Jobs) > userapi.MaxDeletedJobs {
		return httperror.BadRequest(fmt.Sprintf(`"jobs" has %d ids; give 1 to %d`, len(r.Jobs), userapi.MaxDeletedJobs))
	}
	deleted, err := h.Jobs.DeleteMany(request.Context(c), request.Principal(c), r.Jobs)
	if err != nil {
		return err
	}
	return c.JSON(userapi.JobIDs{Jobs: deleted})
}

// queryValue returns a parameter of the query, or "" if it is missing. It fails if the parameter is given more than
// once.
func queryValue(c *fiber.Ctx, name string) (string, error) {
	pairs, err := request.Query(c)
	if err != nil {
		return "", err
	}
	value, _, err := pairs.Single(name)
	return value, err
}

// queryNumber returns a parameter of the query that is a whole number from 0 to most. It is 0 if the parameter is
// missing.
func queryNumber(c *fiber.Ctx, name string, most int64) (int64, error) {
	text, err := queryValue(c, name)
	if text == "" || err != nil {
		return 0, err
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 0 || n > most {
		return 0, httperror.BadRequest(fmt.Sprintf("%s must be a whole number from 0 to %d", name, most))
	}
	return n, nil
}

func (h *Handlers) readJob(c *fiber.Ctx) (*jobs.Job, error) {
	id, err := request.Param(c, "id")
	if err != nil {
		return nil, err
	}
	return h.Jobs.Get(request.Context(c), request.Principal(c), "", id)
}

func (h *Handlers) getJob(c *fiber.Ctx) error {
	id, err := request.Param(c, "id")
	if err != nil {
		return err
	}
	j, attempts, err := h.Jobs.GetWithAttempts(request.Context(c), request.Principal(c), "", id)
	if err != nil {
		return httperror.HideForbidden(err)
	}
	view := jobView(c, j, attempts)
	if err := h.addInputProvenance(c, &view); err != nil {
		return httperror.HideForbidden(err)
	}
	if err := h.addSameResults(c, &view); err != nil {
		return err
	}
	view.Reason, view.DefinitionNotice = h.Scheduler.Explain(j.Job), h.Jobs.DefinitionNotice(j)
	return c.JSON(view)
}

func (h *Handlers) getLog(c *fiber.Ctx) error {
	id, err := request.Param(c, "id")
	if err != nil {
		return err
	}
	stream := strings.Clone(c.Params("stream"))
	if stream != "stdout" && stream != "stderr" {
		return httperror.NotFound(fmt.Sprintf("unknown log %.40q; the logs are stdout and stderr", stream))
	}
	offset, err := queryNumber(c, "offset", math.MaxInt64)
	if err != nil {
		return err
	}
	wait, err := queryNumber(c, "wait", math.MaxInt64)
	if err != nil {
		return err
	}

	w, err := h.Jobs.ReadLog(request.Context(c), request.Principal(c), "", id, stream, offset,
		time.Duration(min(wait, 3600))*time.Second)
	if errors.Is(err, command.ErrInvalid) {
		return err
	}
	if err != nil {
		return httperror.HideForbidden(err)
	}
	c.Set(userapi.LogNextHeader, strconv.FormatInt(w.Next(), 10))
	c.Set(userapi.LogEpochHeader, strconv.FormatUint(w.Epoch, 10))
	c.Set(userapi.LogFirstHeader, strconv.FormatInt(w.First, 10))
	c.Set(userapi.LogCompleteHeader, strconv.FormatBool(w.Complete))
	c.Set(fiber.HeaderContentType, "text/plain; charset=utf-8")
	c.Set(fiber.HeaderCacheControl, "no-store")
	return c.Send(w.Data)
}

func (h *Handlers) listSites(c *fiber.Ctx) error {
	all, err := h.Sites.List(request.Context(c), request.Principal(c))
	if err != nil {
		return err
	}
	list := userapi.SiteList{Sites: []userapi.Site{}}
	for _, site := range all {
		view := h.siteView(site)
		if h.Sites.CountsJobs(request.Principal(c)) {
			view.Running = new(h.Sites.Status(site.Name).OpenAttempts)
		}
		if site.RevokedUs == 0 && h.Sites.SeesWeaknesses(request.Principal(c), site.Name) {
			view.Unprotected = clipMessage(h.Sites.Status(site.Name).Unprotected)
		}
		list.Sites = append(list.Sites, view)
	}
	return c.JSON(list)
}

// maxProblem is the maximum length in bytes of a site's message.
const maxProblem = 1000

func clipMessage(text string) string {
	return strings.ToValidUTF8(text[:min(len(text), maxProblem)], "")
}

func (h *Handlers) siteView(r *state.Site) userapi.Site {
	now := h.Sites.Status(r.Name)
	site := userapi.Site{
		Name: r.Name, Title: r.Title, Added: timeOf(r.AddedUs), Batch: now.Batch, Version: now.Version,
		Slots: now.Total.Slots, Free: now.Free.Slots, LastSeen: now.LastSeen, Tags: now.Tags, Closed: r.ClosedText(),
	}
	switch {
	case r.RevokedUs > 0:
		site.State = "revoked"
	case now.Online:
		site.State, site.Problem = "online", clipMessage(now.Problem)
		for _, text := range now.BlockedRules {
			site.BlockedRules = append(site.BlockedRules, clipMessage(text))
		}
	case r.EnrolledUs == 0:
		site.State = "invited"
	default:
		site.State = "offline"
	}
	return site
}

func (h *Handlers) addSite(c *fiber.Ctx) error {
	var r userapi.AddSite
	if err := request.JSON(c, maxBody, &r); err != nil {
		return err
	}
	token, expires, err := h.Sites.Add(request.Context(c), request.Principal(c), r.Name, r.Title)
	if err != nil {
		return err
	}

	invitation := userapi.Invitation{Site: r.Name, Token: token, Expires: expires.UTC()}
	if err := h.addCommand(c, &invitation); err != nil {
		return err
	}
	c.Set(fiber.HeaderCacheControl, "no-store")
	return c.Status(http.StatusCreated).JSON(invitation)
}

func (h *Handlers) revokeSite(c *fiber.Ctx) error {
	name, err := request.Param(c, "name")
	if err != nil {
		return err
	}
	if err := h.Sites.Revoke(request.Context(c), request.Principal(c), name); err != nil {
		return err
	}
	return c.SendStatus(http.StatusNoContent)
}
