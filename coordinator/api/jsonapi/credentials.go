package jsonapi

import (
	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/coordinator/api/route"
	"consort/shared/userapi"
)

func (h *Handlers) credentialRoutes() []*route.Route {
	const restarts = "Your jobs that are HELD because of this credential are queued again."
	return []*route.Route{
		route.New("GET /credentials", "listCredentials", h.listCredentials, "List your credentials for archives").
			Note("Responses never contain a secret.").Gives(userapi.CredentialList{}),
		route.New("PUT /credentials/:name", "saveCredential", h.saveCredential, "Store or replace a credential").
			Note(restarts).Takes(userapi.SaveCredential{}).Gives(userapi.SavedCredential{}),
		route.New("PATCH /credentials/:name", "changeCredential", h.changeCredential, "Renew a credential, or set its sites").
			Note(restarts).Takes(userapi.ChangeCredential{}).Gives(userapi.SavedCredential{}),
		route.New("DELETE /credentials/:name", "deleteCredential", h.deleteCredential, "Remove a credential").GivesNothing(),
	}
}

func (h *Handlers) listCredentials(c *fiber.Ctx) error {
	all, err := h.Credentials.List(request.Context(c), request.Principal(c))
	if err != nil {
		return err
	}
	return c.JSON(userapi.CredentialList{Credentials: all})
}

func (h *Handlers) saveCredential(c *fiber.Ctx) error {
	var body userapi.SaveCredential
	name, err := readCredential(c, &body)
	if err != nil {
		return err
	}
	saved, err := h.Credentials.Save(request.Context(c), request.Principal(c), name, body)
	if err != nil {
		return err
	}
	return c.JSON(saved)
}

func (h *Handlers) changeCredential(c *fiber.Ctx) error {
	var body userapi.ChangeCredential
	name, err := readCredential(c, &body)
	if err != nil {
		return err
	}
	saved, err := h.Credentials.Change(request.Context(c), request.Principal(c), name, body)
	if err != nil {
		return err
	}
	return c.JSON(saved)
}

// readCredential reads the name in the path, and the body. It refuses unknown fields: a caller who sends prefixes with a
// change must not believe that they count.
func readCredential(c *fiber.Ctx, body any) (name string, err error) {
	if name, err = request.Param(c, "name"); err != nil {
		return "", err
	}
	return name, request.KnownJSON(c, maxBody, body)
}

func (h *Handlers) deleteCredential(c *fiber.Ctx) error {
	name, err := request.Param(c, "name")
	if err != nil {
		return err
	}
	return sendSaved(c, false, h.Credentials.Delete(request.Context(c), request.Principal(c), name))
}
