package jsonapi

import (
	"net/http"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/coordinator/api/route"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/userapi"
)

func (h *Handlers) sharingRoutes() []*route.Route {
	return []*route.Route{
		route.New("GET /jobs/:id/sharing", "getSharing", h.getSharing, "Read who else can read a job").
			Gives(userapi.Sharing{}),
		route.New("PATCH /jobs/:id/sharing", "shareJob", h.changeSharing, "Share a job with users and groups, or "+
			"stop sharing it").
			Takes(userapi.ChangeSharing{}).GivesNothing(),
		route.New("POST /jobs/:id/links", "addLink", h.addLink, "Create a link that lets anybody read a job").
			Takes(userapi.AddLink{}).Creates(userapi.Link{}),
		route.New("DELETE /jobs/:id/links/:link", "revokeLink", h.revokeLink, "Revoke a link").GivesNothing(),
	}
}

func (h *Handlers) getSharing(c *fiber.Ctx) error {
	id, err := request.Param(c, "id")
	if err != nil {
		return err
	}
	s, err := h.Jobs.Sharing(request.Context(c), request.Principal(c), id)
	if err != nil {
		return err
	}
	j, err := h.Jobs.Get(request.Context(c), request.Principal(c), "", id)
	if err != nil {
		return err
	}
	c.Set(fiber.HeaderCacheControl, "no-store")
	view := userapi.Sharing{Users: s.Users, Groups: s.Groups}
	for _, l := range s.Links {
		view.Links = append(view.Links, h.linkView(c, j, l))
	}
	if view.Public, err = h.Studies.PublicResultsOf(request.Context(c), id); err != nil {
		return err
	}
	for i := range view.Public {
		view.Public[i].URL = request.PublicURL(c, view.Public[i].Job)
	}
	return c.JSON(view)
}

func (h *Handlers) linkView(c *fiber.Ctx, j *jobs.Job, l *state.Link) userapi.Link {
	view := userapi.Link{
		ID: l.Id, State: "valid", Created: state.Time(l.CreatedUs), Expires: state.Time(l.ExpiresUs),
		Transfers: l.Transfers,
	}
	switch {
	case l.RevokedUs > 0:
		view.State = "revoked"
	case !l.ValidAt(time.Now().UnixMicro()):
		view.State = "expired"
	default:
		view.FilesExpire, view.Results = state.Time(j.DestructionUs), request.SharedResults(c, h.Jobs, j, l)
	}
	return view
}

func (h *Handlers) changeSharing(c *fiber.Ctx) error {
	id, err := request.Param(c, "id")
	if err != nil {
		return err
	}
	var r userapi.ChangeSharing
	if err := request.JSON(c, maxBody, &r); err != nil {
		return err
	}
	err = h.Jobs.Share(request.Context(c), request.Principal(c), id, jobs.ShareChange{
		AddUsers: r.AddUsers, AddGroups: r.AddGroups, RemoveUsers: r.RemoveUsers, RemoveGroups: r.RemoveGroups,
	})
	return sendSaved(c, false, err)
}

func (h *Handlers) addLink(c *fiber.Ctx) error {
	id, err := request.Param(c, "id")
	if err != nil {
		return err
	}
	var r userapi.AddLink
	if err := request.JSON(c, maxBody, &r); err != nil {
		return err
	}
	link, secret, err := h.Jobs.AddLink(request.Context(c), request.Principal(c), id, r.Days, r.Transfers)
	if err != nil {
		return err
	}
	j, err := h.Jobs.Get(request.Context(c), request.Principal(c), "", id)
	if err != nil {
		return err
	}
	view := h.linkView(c, j, link)
	view.URL = request.LinkURL(c, id, secret)
	c.Set(fiber.HeaderCacheControl, "no-store")
	return c.Status(http.StatusCreated).JSON(view)
}

func (h *Handlers) revokeLink(c *fiber.Ctx) error {
	id, err := request.Param(c, "id")
	if err != nil {
		return err
	}
	link, err := request.Param(c, "link")
	if err != nil {
		return err
	}
	err = h.Jobs.RevokeLink(request.Context(c), request.Principal(c), id, link)
	return sendSaved(c, false, err)
}
