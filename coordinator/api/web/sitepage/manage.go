package sitepage

import (
	"net/http"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/shared/userapi"
	"consort/shared/value"
)

// fieldTime is the layout of a field for a time.
const fieldTime = "2006-01-02T15:04"

// form has the fields of a form that was sent, and why it was refused.
type form struct {
	Fields  map[string]string
	Problem string
}

func readForm(c *fiber.Ctx, names ...string) (*form, error) {
	sent, err := request.ParseForm(c, request.Limits{Form: 32 << 10, Value: 8 << 10}, nil)
	if err != nil {
		return nil, err
	}
	f := &form{Fields: map[string]string{}}
	for _, name := range names {
		if f.Fields[name], _, err = sent.Take(name); err != nil {
			return nil, err
		}
	}
	return f, nil
}

// time returns a field that is a time in UTC. It is zero if the field is empty.
func (f *form) time(name string) (time.Time, error) {
	if strings.TrimSpace(f.Fields[name]) == "" {
		return time.Time{}, nil
	}
	t, err := value.ParseTime(f.Fields[name])
	if err != nil {
		return t, httperror.BadRequest("the field " + name + " " + err.Error())
	}
	return t, nil
}

// keeps reports whether an error is about the fields. Then the form is shown again, with what the user has typed.
func (f *form) keeps(c *fiber.Ctx, err error) bool {
	answer := httperror.Classify(err)
	if answer.Status != http.StatusBadRequest && answer.Status != http.StatusRequestEntityTooLarge {
		return false
	}
	f.Problem = page.Sentence(answer.Message)
	c.Status(answer.Status)
	return true
}

// sitePage is the page on which a site is managed.
type sitePage struct {
	*userapi.SiteStatus
	*form
	Root, Action string
	Badge        badge
	Findings     []finding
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
	return h.sendSite(c, name, new(form))
}

func (h *Handlers) sendSite(c *fiber.Ctx, name string, f *form) error {
	site, err := h.Status.Get(request.Context(c), request.Principal(c), name)
	if err != nil {
		return err
	}
	return h.pages.Send(c, "site", page.Page{Title: name, Section: "sites", Content: sitePage{
		SiteStatus: site, form: f, Root: page.Root(c), Action: page.Path(c, "site", name), Badge: stateBadges[site.State],
		Findings: findings(page.Root(c), site),
	}})
}

func (h *Handlers) postSite(c *fiber.Ctx) error {
	name, err := h.managedSite(c)
	if err != nil {
		return err
	}
	f, err := readForm(c, "do", "start", "end", "reason", "message")
	if err != nil {
		return err
	}
	switch err := h.changeSite(c, name, f); {
	case err == nil && f.Fields["do"] == "test":
		return page.SeeOther(c, page.Path(c, "sites")+"?q="+name)
	case err == nil:
		return page.SeeOther(c, page.Path(c, "site", name))
	case f.keeps(c, err):
		return h.sendSite(c, name, f)
	default:
		return err
	}
}

func (h *Handlers) changeSite(c *fiber.Ctx, name string, f *form) error {
	ctx, p := request.Context(c), request.Principal(c)
	start, err := f.time("start")
	if err != nil {
		return err
	}
	switch do := f.Fields["do"]; do {
	case "plan":
		end, err := f.time("end")
		if err != nil {
			return err
		}
		return h.Sites.PlanDowntime(ctx, p, name, start, end, f.Fields["reason"])
	case "cancel":
		return h.Sites.CancelDowntime(ctx, p, name, start)
	case "test":
		return h.Sites.RequestTests(ctx, p, name)
	case "drain", "resume":
		return h.Accounts.SetClosed(ctx, p, &command.SetClosed{
			Kind: command.SetAccess_SITE, Name: name, Closed: do == "drain", Message: f.Fields["message"],
		})
	}
	return httperror.BadRequest(`the field "do" must be plan, cancel, test, drain or resume`)
}

// announcementPage is the page on which the announcement is changed.
type announcementPage struct {
	*form
	Action string
}

func (h *Handlers) getAnnouncement(c *fiber.Ctx) error {
	if err := h.Guard.Allow(request.Principal(c), auth.ManageCluster, auth.Cluster); err != nil {
		return err
	}
	now := h.Sites.Announcement()
	f := &form{Fields: map[string]string{"text": now.GetText()}}
	if now.GetUntilUs() > 0 {
		f.Fields["until"] = time.UnixMicro(now.UntilUs).UTC().Format(fieldTime)
	}
	return h.sendAnnouncement(c, f)
}

func (h *Handlers) sendAnnouncement(c *fiber.Ctx, f *form) error {
	return h.pages.Send(c, "announcement", page.Page{
		Title: "Announcement", Section: "sites", Content: announcementPage{f, page.Path(c, "announcement")},
	})
}

func (h *Handlers) postAnnouncement(c *fiber.Ctx) error {
	if err := h.Guard.Allow(request.Principal(c), auth.ManageCluster, auth.Cluster); err != nil {
		return err
	}
	f, err := readForm(c, "text", "until")
	if err != nil {
		return err
	}
	until, err := f.time("until")
	if err == nil {
		err = h.Sites.Announce(request.Context(c), request.Principal(c), f.Fields["text"], until)
	}
	switch {
	case err == nil:
		return page.SeeOther(c, page.Path(c, "announcement"))
	case f.keeps(c, err):
		return h.sendAnnouncement(c, f)
	}
	return err
}
