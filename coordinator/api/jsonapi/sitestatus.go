package jsonapi

import (
	"cmp"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/api/route"
	"consort/coordinator/sitestatus"
	"consort/coordinator/state"
	"consort/shared/userapi"
	"consort/shared/value"
)

func (h *Handlers) siteStatusRoutes() []*route.Route {
	return []*route.Route{
		route.New("GET /site-status", "getSiteStatus", h.getSiteStatus, "Read which sites accept jobs, and which "+
			"code works where").
			With(route.Text("search", "part of a site's name, title or tag"), byCursor, byLimit).
			Gives(userapi.SiteStatusList{}),
		route.New("PUT /sites/:name/downtime", "planDowntime", h.planDowntime, "Plan a downtime of a site").
			Note("It replaces a downtime with the same start, and must not overlap another one.").
			Takes(userapi.Downtime{}).GivesNothing(),
		route.New("DELETE /sites/:name/downtime", "cancelDowntime", h.cancelDowntime, "Cancel or end a downtime").
			With(route.Text("start", "start time of the downtime; required if the site has several")).GivesNothing(),
		route.New("POST /sites/:name/tests", "runTests", h.runTests, "Run the tests of all codes at a site again").
			GivesNothing(),
		route.New("GET /announcement", "getAnnouncement", h.getAnnouncement, "Read the announcement that every "+
			"page shows").
			Gives(userapi.Announcement{}),
		route.New("PUT /announcement", "announce", h.announce, "Set or remove the announcement that every page shows").
			Takes(userapi.Announcement{}).GivesNothing(),
	}
}

func (h *Handlers) getSiteStatus(c *fiber.Ctx) error {
	search, searchErr := queryValue(c, "search")
	cursor, cursorErr := queryValue(c, "cursor")
	limit, limitErr := queryNumber(c, "limit", maxLimit)
	if err := cmp.Or(searchErr, cursorErr, limitErr); err != nil {
		return err
	}
	q := sitestatus.Query{Search: search, Cursor: cursor, Limit: cmp.Or(int(limit), defaultLimit)}
	list, err := h.SiteStatus.List(request.Context(c), request.Principal(c), q)
	if err != nil {
		return err
	}
	return c.JSON(list)
}

func (h *Handlers) planDowntime(c *fiber.Ctx) error {
	name, err := request.Param(c, "name")
	if err != nil {
		return err
	}
	var d userapi.Downtime
	if err := request.JSON(c, maxBody, &d); err != nil {
		return err
	}
	return sendSaved(c, false, h.Sites.PlanDowntime(request.Context(c), request.Principal(c), name, d.Start, d.End, d.Reason))
}

func (h *Handlers) cancelDowntime(c *fiber.Ctx) error {
	name, nameErr := request.Param(c, "name")
	text, err := queryValue(c, "start")
	if err = cmp.Or(nameErr, err); err != nil {
		return err
	}
	var start time.Time
	if text != "" {
		if start, err = value.ParseTime(text); err != nil {
			return httperror.BadRequest("start " + err.Error())
		}
	}
	return sendSaved(c, false, h.Sites.CancelDowntime(request.Context(c), request.Principal(c), name, start))
}

func (h *Handlers) runTests(c *fiber.Ctx) error {
	name, err := request.Param(c, "name")
	if err != nil {
		return err
	}
	return sendSaved(c, false, h.Sites.RequestTests(request.Context(c), request.Principal(c), name))
}

// getAnnouncement needs no login, like the page for logging in, which shows the same text.
func (h *Handlers) getAnnouncement(c *fiber.Ctx) error {
	a := h.Sites.Announcement()
	return c.JSON(userapi.Announcement{Text: a.GetText(), Until: state.Time(a.GetUntilUs())})
}

func (h *Handlers) announce(c *fiber.Ctx) error {
	var a userapi.Announcement
	if err := request.JSON(c, maxBody, &a); err != nil {
		return err
	}
	return sendSaved(c, false, h.Sites.Announce(request.Context(c), request.Principal(c), a.Text, a.Until))
}
