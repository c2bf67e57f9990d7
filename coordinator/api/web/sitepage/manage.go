package sitepage

import (
	"slices"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/userapi"
	"consort/shared/value"
)

// fieldTime is the layout of a field for a time.
const fieldTime = "2006-01-02T15:04"

// form is what a browser has sent.
type form struct {
	*page.Edit
	fields map[string][]string
}

func readForm(c *fiber.Ctx) (*form, error) {
	sent, err := request.ParseForm(c, request.Limits{Form: 32 << 10, Value: 8 << 10}, nil)
	if err != nil {
		return nil, err
	}
	return &form{page.NewEdit(sent), sent.Values}, nil
}

func (f *form) get(name string) string { return strings.TrimSpace(strings.Join(f.fields[name], " ")) }

// time returns a field that is a time in UTC. It is zero if the field is empty.
func (f *form) time(name string) (time.Time, error) {
	if f.get(name) == "" {
		return time.Time{}, nil
	}
	t, err := value.ParseTime(f.get(name))
	if err != nil {
		return t, page.AtField(name, httperror.BadRequest("the time "+err.Error()))
	}
	return t, nil
}

// editedTime is time for a stored value, which keeps its seconds unless the user has changed the field.
func (f *form) editedTime(name string, current time.Time) (t time.Time, changed bool, err error) {
	if _, changed = f.Text(name, fieldText(current)); !changed {
		return current, false, nil
	}
	t, err = f.time(name)
	return t, true, err
}

func fieldText(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(fieldTime)
}

// sitePage is the page on which a site is managed.
type sitePage struct {
	*userapi.SiteStatus
	Root, Action string
	Badge        page.Badge
	Findings     []finding
	Planned      []downtimeRow
	Changed      *downtimeRow // the downtime in the form; nil: the form adds one
	Closed       string       // see closedText
	MayResume    bool
}

// closedText returns what users read about a drained site, or "".
func closedText(site *userapi.SiteStatus) string {
	if !site.Drained {
		return ""
	}
	return site.Reason
}

// managedSite returns the name of the site in the path, if the user may manage it.
func (h *Handlers) managedSite(c *fiber.Ctx) (string, error) {
	name, err := request.Param(c, "site")
	if err != nil {
		return "", err
	}
	return name, h.Guard.Allow(request.Principal(c), auth.ManageSite, auth.Site(name))
}

func (h *Handlers) getSite(c *fiber.Ctx) error {
	name, err := h.managedSite(c)
	if err != nil {
		return err
	}
	user := request.Principal(c)
	site, err := h.Status.Get(request.Context(c), user, name)
	if err != nil {
		return err
	}
	all, err := h.Sites.All()
	if err != nil {
		return err
	}
	isStopped := func(s *state.Site) bool { return s.Name == name && s.ClosedByOperator && s.Owner == user.Owner() }
	p := sitePage{
		SiteStatus: site, Root: page.Root(c), Action: page.Path(c, "site", name), Badge: page.SiteBadge(site.State),
		Findings: findings(page.Root(c), site), Closed: closedText(site), MayResume: !slices.ContainsFunc(all, isStopped),
		Changed: findDowntime(site, c.Query("downtime")),
	}
	for _, d := range site.Downtimes {
		p.Planned = append(p.Planned, downtimeRow{d})
	}
	return h.pages.Send(c, "site", page.Page{Title: name, Section: "sites", Content: p})
}

func (h *Handlers) postSite(c *fiber.Ctx) error {
	name, err := h.managedSite(c)
	if err != nil {
		return err
	}
	f, err := readForm(c)
	if err != nil {
		return err
	}
	if err := h.changeSite(c, name, f); err != nil {
		return err
	}
	if f.get("do") == "test" {
		return page.SeeOther(c, page.Path(c, "sites")+"?q="+name)
	}
	return page.SeeOther(c, page.Path(c, "site", name))
}

func (h *Handlers) changeSite(c *fiber.Ctx, name string, f *form) error {
	ctx, p := request.Context(c), request.Principal(c)
	site, err := h.Status.Get(ctx, p, name)
	if err != nil {
		return err
	}
	switch do := f.get("do"); do {
	case "plan":
		return h.addDowntime(c, site, f)
	case "change":
		return h.changeDowntime(c, site, f)
	case "cancel":
		return h.cancelDowntime(c, site, f)
	case "test":
		return h.Sites.RequestTests(ctx, p, name)
	case "drain", "resume":
		if err := f.Unchanged("closed", closedText(site)); err != nil {
			return err
		}
		return h.Accounts.SetClosed(ctx, p, &command.SetClosed{
			Kind: command.SetAccess_SITE, Name: name, Closed: do == "drain", Message: f.get("message"),
		})
	}
	return httperror.BadRequest(`the field "do" must be plan, change, cancel, test, drain or resume`)
}

// announcementPage is the page on which the announcement is changed.
type announcementPage struct{ Action, Text, Until string }

func (h *Handlers) getAnnouncement(c *fiber.Ctx) error {
	if err := h.Guard.Allow(request.Principal(c), auth.ManageCluster, auth.Cluster); err != nil {
		return err
	}
	now := h.Sites.Announcement()
	return h.pages.Send(c, "announcement", page.Page{Title: "Announcement", Section: "sites", Content: announcementPage{
		Action: page.Path(c, "announcement"), Text: now.GetText(), Until: fieldText(state.Time(now.GetUntilUs())),
	}})
}

func (h *Handlers) postAnnouncement(c *fiber.Ctx) error {
	if err := h.Guard.Allow(request.Principal(c), auth.ManageCluster, auth.Cluster); err != nil {
		return err
	}
	f, err := readForm(c)
	if err != nil {
		return err
	}
	if err := h.announce(c, f); err != nil {
		return err
	}
	return page.SeeOther(c, page.Path(c, "announcement"))
}

func (h *Handlers) announce(c *fiber.Ctx, f *form) error {
	now := h.Sites.Announcement()
	text, textChanged := f.Text("text", now.GetText())
	until, untilChanged, err := f.editedTime("until", state.Time(now.GetUntilUs()))
	if err != nil {
		return err
	}
	if err := f.Err(); err != nil || !textChanged && !untilChanged {
		return err
	}
	if untilChanged && !until.IsZero() {
		if text == "" {
			return page.AtField("text", httperror.BadRequest("there is a time, but no text to show until then"))
		}
		if until.Before(time.Now()) {
			return page.AtField("until", httperror.BadRequest("this time has passed, so nobody would see the text"))
		}
	}
	return page.AtField("text", h.Sites.Announce(request.Context(c), request.Principal(c), text, until))
}
