package jsonapi

import (
	"net/http"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/coordinator/api/route"
	"consort/coordinator/sites"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/packages"
	"consort/shared/siteapi"
	"consort/shared/userapi"
	"consort/shared/usertext"
)

func (h *Handlers) siteRoutes() []*route.Route {
	return []*route.Route{
		route.New("GET /sites", "listSites", h.listSites, "List the sites").Gives(userapi.SiteList{}),
		route.New("POST /sites", "addSite", h.addSite, "Invite a site").
			Takes(userapi.AddSite{}).Creates(userapi.Invitation{}),
		route.New("DELETE /sites/:name", "revokeSite", h.revokeSite, "Revoke a site").GivesNothing(),
		route.New("POST /sites/:name/files", "askSite", h.forScripts(h.askSite), "Ask your personal site about its files").
			Takes(siteapi.FileQuestion{}).Gives(siteapi.FileAnswer{}),
		route.New("GET /personal-sites", "getPersonalSites", h.getPersonalSites, "Read how many personal sites a "+
			"user may have").
			Gives(userapi.PersonalSites{}),
		route.New("PUT /personal-sites", "limitPersonalSites", h.limitPersonalSites, "Limit the number of "+
			"personal sites per user").
			Takes(userapi.PersonalSites{}).GivesNothing(),
		route.New("PUT /closed", "setClosed", h.setClosed, "Drain a site or close a definition, or undo that").
			Takes(userapi.Closed{}).GivesNothing(),
	}
}

func (h *Handlers) listSites(c *fiber.Ctx) error {
	all, err := h.Sites.List(request.Context(c), request.Principal(c))
	if err != nil {
		return err
	}
	list := userapi.SiteList{Sites: []userapi.Site{}}
	for _, site := range all {
		view := h.siteView(site)
		if h.Sites.CountsJobs(request.Principal(c)) || site.Owner != "" {
			view.Running = new(h.Sites.Status(site.Name).OpenAttempts)
		}
		if site.RevokedUs == 0 && h.Sites.SeesWeaknesses(request.Principal(c), site.Name) {
			now := h.Sites.Status(site.Name)
			view.Unprotected, view.SuspectedNodes = usertext.Clip(now.Unprotected, maxProblem), now.SuspectedNodes()
		}
		if h.Sites.Shows(request.Principal(c), site) {
			view.Downtimes = h.SiteStatus.Downtimes(site)
		}
		list.Sites = append(list.Sites, view)
	}
	return c.JSON(list)
}

// maxProblem is the maximum length in bytes of a site's message.
const maxProblem = 1000

func (h *Handlers) siteView(r *state.Site) userapi.Site {
	now := h.Sites.Status(r.Name)
	site := userapi.Site{
		Name: r.Name, Title: r.Title, Added: state.Time(r.AddedUs), Batch: now.Batch, Version: now.Version,
		Slots: now.Total.Slots, LastSeen: now.LastSeen, Tags: now.Tags, Closed: r.ClosedText(),
		Owner: r.Owner, Queues: now.Queues(), Status: h.SiteStatus.State(r),
	}
	site.SlurmKeepsQueue = r.Owner != "" && now.Batch == "slurm"
	if poll := h.Sites.LastPoll(r.Name); poll != nil && poll.Packages != nil && packages.ValidGlibc(poll.Packages.Glibc) {
		site.Platform = usertext.Clip(poll.Packages.Platform, maxProblem)
		site.Glibc = poll.Packages.Glibc
	}
	if site.Status == userapi.SiteOnline {
		site.Free = now.Free.Slots
	}
	site.State = connectionState(site.Status, now)
	if site.State == userapi.SiteOnline {
		site.Problem = usertext.Clip(now.Problem, maxProblem)
		for _, text := range now.BlockedRules {
			site.BlockedRules = append(site.BlockedRules, usertext.Clip(text, maxProblem))
		}
	}
	return site
}

// connectionState returns userapi.Site.State, which has no values for a pause or a downtime.
func connectionState(status string, now sites.Status) string {
	switch {
	case status != userapi.SitePaused && status != userapi.SiteDowntime:
		return status
	case now.Online:
		return userapi.SiteOnline
	}
	return userapi.SiteOffline
}

func (h *Handlers) addSite(c *fiber.Ctx) error {
	var r userapi.AddSite
	if err := request.JSON(c, maxBody, &r); err != nil {
		return err
	}
	add := h.Sites.Add
	if r.Personal {
		add, r.Name = h.Sites.AddPersonal, ids.PersonalSite(request.Principal(c).Owner(), r.Name)
	}
	token, expires, err := add(request.Context(c), request.Principal(c), r.Name, r.Title)
	if err != nil {
		return err
	}

	invitation := userapi.Invitation{Site: r.Name, Token: token, Expires: expires.UTC()}
	if !r.Personal { // its lines have the key of its owner, which must not come from a server
		if err := h.addCommand(c, &invitation); err != nil {
			return err
		}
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
