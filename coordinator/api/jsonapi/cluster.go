package jsonapi

import (
	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/coordinator/api/route"
	"consort/coordinator/command"
	"consort/shared/userapi"
)

func (h *Handlers) clusterRoutes() []*route.Route {
	return []*route.Route{
		route.New("GET /version", "getVersion", h.getVersion, "Read the version of the server").Gives(userapi.Version{}),
		route.New("GET /openapi.json", "getOpenAPI", h.getOpenAPI, "Read the OpenAPI 3.1 description of this API").Gives(map[string]any{}),
		route.New("GET /cluster", "getCluster", h.getCluster, "Read the state of nodes and files").Gives(userapi.Cluster{}),
		route.New("POST /cluster/invitations", "inviteNode", h.inviteNode, "Invite a node").
			MayTake(userapi.InviteNode{}).Creates(userapi.NodeInvitation{}),
		route.New("DELETE /cluster/nodes/:node", "removeNode", h.removeNode, "Remove a node").
			MayTake(userapi.RemoveNode{}).GivesNothing(),
		route.New("POST /cluster/transfer", "transferLeadership", h.transferLeadership, "Make another node the leader").
			MayTake(userapi.Transfer{}).Gives(userapi.Transfer{}),
		route.New("POST /cluster/upgrade", "raiseLevel", h.raiseLevel, "Raise the feature level").Gives(userapi.Upgrade{}),
		route.New("POST /cluster/verify", "compareStates", h.compareStates, "Compare the states of all nodes").
			Gives(userapi.Comparison{}),
	}
}

func (h *Handlers) getVersion(c *fiber.Ctx) error {
	id, authority := h.Cluster()
	return c.JSON(userapi.Version{Version: h.Version, ClusterID: id, Authority: authority, Level: command.KnownLevel})
}

func (h *Handlers) getCluster(c *fiber.Ctx) error {
	status, err := h.Attention.ClusterStatus(request.Context(c), request.Principal(c))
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
