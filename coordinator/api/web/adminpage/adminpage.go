// Package adminpage has the overview at /admin: what needs attention now, and the state of nodes, sites and jobs. The
// administrator of a site sees only what needs attention there. diagnosis.go decides who sees it without a quorum.
package adminpage

import (
	"context"
	"embed"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/accounts"
	"consort/coordinator/api/live"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/attention"
	"consort/coordinator/auth"
	"consort/coordinator/state"
	"consort/shared/userapi"
)

//go:embed all:templates
var templates embed.FS

const (
	shownChanges = 5
	refresh      = 5 * time.Second
)

// Config has the services that the handlers use.
type Config struct {
	Attention *attention.Service
	Accounts  *accounts.Service
	Guard     *auth.Guard
	Feeds     *live.Feeds
}

// Handlers answers the requests.
type Handlers struct {
	Config
	pages  *page.Templates
	passes passes
}

// New returns the handlers. It fails if a template has an error.
func New(cfg Config) (*Handlers, error) {
	pages, err := page.Parse(templates)
	return &Handlers{Config: cfg, pages: pages}, err
}

// AddRoutes adds the routes.
func (h *Handlers) AddRoutes(r fiber.Router) {
	r.Get("/admin", h.getOverview)
	r.Get("/admin/live", h.getLive)
	r.Post("/admin/alerts", h.postAlerts)
	r.Post("/admin/diagnosis", h.postDiagnosis)
}

// viewer makes the page for one user. It does not depend on the request.
type viewer struct {
	*Handlers
	user auth.Principal
	root string
	all  bool // every line is shown
}

// newViewer returns nil if the node has no quorum, and the caller may not see the diagnosis.
func (h *Handlers) newViewer(c *fiber.Ctx) *viewer {
	user, ok := request.Principal(c), true
	if request.GetInfo(c).IsCutOff {
		user, ok = h.diagnosisReader(c)
	}
	if !ok {
		return nil
	}
	return &viewer{h, user, page.Root(c), c.Query("all") != ""}
}

func (v *viewer) query() string {
	if v.all {
		return "?all=1"
	}
	return "?all="
}

// load returns the content of the page, and those parts of it that are kept up to date.
func (v *viewer) load(ctx context.Context) (*overview, []live.Part, error) {
	found, err := v.Attention.Overview(ctx, v.user)
	if err != nil {
		return nil, nil, err
	}
	o := v.newOverview(found)
	names := []string{"attention"}
	if o.Federation != nil {
		names = append(names, "federation")
	}
	var parts []live.Part
	for _, name := range names {
		html, err := v.pages.Render("overview", name, o)
		if err != nil {
			return nil, nil, err
		}
		parts = append(parts, live.Part{ID: name, HTML: html})
	}
	return o, parts, nil
}

func (h *Handlers) getOverview(c *fiber.Ctx) error {
	ctx, v := request.Context(c), h.newViewer(c)
	if v == nil {
		return h.askForToken(c)
	}
	o, parts, err := v.load(ctx)
	if err != nil {
		return err
	}
	o.IsCutOff = request.GetInfo(c).IsCutOff
	if !o.IsCutOff {
		o.Head = page.NewAdminHead(c, "")
		o.MaySetAlerts = v.user.Owner() != "" && h.Guard.Allow(v.user, auth.SetWebhook, auth.User(v.user.Owner())) == nil
	}
	if !o.IsCutOff && o.Federation != nil {
		changes, err := h.Accounts.Audit(ctx, v.user, state.AuditQuery{Limit: shownChanges})
		if err != nil {
			return err
		}
		o.addChanges(changes.Entries)
	}
	return h.pages.Send(c, "overview", page.Page{
		Title: "Admin", Section: "admin", Content: o,
		Live: page.Path(c, "admin", "live") + v.query() + "&have=" + live.Fingerprint(parts),
	})
}

func (h *Handlers) getLive(c *fiber.Ctx) error {
	v := h.newViewer(c)
	if v == nil {
		return fiber.ErrServiceUnavailable
	}
	if _, err := h.Attention.Overview(request.Context(c), v.user); err != nil {
		return err
	}
	return h.Feeds.Stream(c, live.Source{
		Key: "admin " + v.user.Token + v.query(), Refresh: refresh,
		Parts: func(ctx context.Context) ([]live.Part, error) {
			_, parts, err := v.load(ctx)
			return parts, err
		},
	}, strings.Clone(c.Query("have")))
}

func (h *Handlers) postAlerts(c *fiber.Ctx) error {
	form, err := request.ParseForm(c, request.FormLimits(), nil)
	if err != nil {
		return err
	}
	ctx, user := request.Context(c), request.Principal(c)
	now, err := h.Attention.Overview(ctx, user)
	if err != nil {
		return err
	}
	edit := page.NewEdit(form)
	alerts, changed := edit.Text("alerts", now.Alerts)
	if err := edit.Err(); err != nil {
		return err
	}
	if changed {
		if err := h.Attention.SetAlerts(ctx, user, alerts); err != nil {
			return page.AtField("alerts", err)
		}
	}
	return page.SeeOther(c, page.Path(c, "admin")+"#alerts")
}

// alertChoices are the ways to hear of what needs attention.
var alertChoices = []choice{
	{Value: userapi.NotifyNone, Title: "Send me nothing"},
	{Value: state.NotifyMail, Title: "By email"},
	{Value: state.NotifyWebhook, Title: "To my webhook"},
}
