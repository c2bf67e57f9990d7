package rest

import (
	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/shared/userapi"
)

func (h *Handlers) addClusterRoutes(r fiber.Router) {
	r.Get("/cluster", h.getCluster)
	r.Post("/cluster/invitations", h.inviteNode)
	r.Delete("/cluster/nodes/:node", h.removeNode)
	r.Post("/cluster/transfer", h.transferLeadership)
	r.Post("/cluster/upgrade", h.raiseLevel)
	r.Post("/cluster/verify", h.compareStates)
	r.Post("/cluster/backup", h.sendBackup)
}

func (h *Handlers) getCluster(c *fiber.Ctx) error {
	status, err := h.Nodes.Status(request.Context(c), request.Principal(c))
	if err != nil {
		return err
	}
	return c.JSON(status)
}

func (h *Handlers) inviteNode(c *fiber.Ctx) error {
	var body userapi.InviteNode
	if err := optionalJSON(c, &body); err != nil {
		return err
	}
	invitation, err := h.Nodes.Invite(request.Context(c), request.Principal(c), body)
	if err != nil {
		return err
	}
	c.Set(fiber.HeaderCacheControl, "no-store")
	return c.Status(fiber.StatusCreated).JSON(invitation)
}

func (h *Handlers) removeNode(c *fiber.Ctx) error {
	node, err := request.Param(c, "node")
	if err != nil {
		return err
	}
	var body userapi.RemoveNode
	if err := optionalJSON(c, &body); err != nil {
		return err
	}
	return sendSaved(c, false, h.Nodes.Remove(request.Context(c), request.Principal(c), node, body.Force))
}

func (h *Handlers) transferLeadership(c *fiber.Ctx) error {
	var body userapi.Transfer
	if err := optionalJSON(c, &body); err != nil {
		return err
	}
	leader, err := h.Nodes.Transfer(request.Context(c), request.Principal(c), body.Node)
	if err != nil {
		return err
	}
	return c.JSON(userapi.Transfer{Node: leader})
}

func (h *Handlers) raiseLevel(c *fiber.Ctx) error {
	result, err := h.Nodes.Upgrade(request.Context(c), request.Principal(c))
	if err != nil {
		return err
	}
	return c.JSON(result)
}

func (h *Handlers) compareStates(c *fiber.Ctx) error {
	result, err := h.Nodes.Compare(request.Context(c), request.Principal(c))
	if err != nil {
		return err
	}
	return c.JSON(result)
}

// optionalJSON reads the body, if the request has one.
func optionalJSON(c *fiber.Ctx, into any) error {
	const chunked = -1
	if length := c.Request().Header.ContentLength(); length <= 0 && length != chunked {
		return nil
	}
	return request.JSON(c, maxBody, into)
}
