package jsonapi

import (
	"fmt"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/api/route"
	"consort/shared/definition"
	"consort/shared/meter"
	"consort/shared/packages"
	"consort/shared/userapi"
)

func (h *Handlers) scriptRoutes() []*route.Route {
	return []*route.Route{
		route.New("POST /scripts/check", "checkScript", h.forScripts(h.checkScript), "Check a script before "+
			"uploading it").
			Takes(userapi.ScriptTrial{}).Gives(userapi.SiteAnswers{}),
		route.New("POST /scripts", "uploadScript", h.forScripts(h.uploadScript), "Store a version of a script").
			TakesFiles(route.FilesByPath).Gives(userapi.DefinitionSummary{}),
		route.New("POST /scripts/:name/signatures", "signScript", h.forScripts(h.signScript), "Sign jobs of a script").
			Takes(userapi.SignedRequests{}).GivesNothing(),
		route.New("POST /scripts/:name/sources", "storeSources", h.forScripts(h.storeSources),
			"Record where a script's files come from").Takes(userapi.ScriptSources{}).Gives(userapi.StoredSources{}),
	}
}

func (h *Handlers) forScripts(next fiber.Handler) fiber.Handler {
	return func(c *fiber.Ctx) error {
		if err := h.Definitions.AllowScripts(request.Principal(c)); err != nil {
			return err
		}
		return next(c)
	}
}

func (h *Handlers) checkScript(c *fiber.Ctx) error {
	var t userapi.ScriptTrial
	if err := request.JSON(c, maxTrial, &t); err != nil {
		return err
	}
	files := definition.NewFiles(map[string][]byte{definition.MainFile: []byte(t.Source), packages.LockFile: []byte(t.Lock)})
	if err := meter.From(request.Context(c)).Take(definition.Memory(files)); err != nil {
		return err
	}
	d, err := definition.ParseUnpublished(files)
	if err != nil {
		return httperror.BadRequest(fmt.Sprintf("%.4000s", err))
	}
	unsaved, err := h.Definitions.Unsaved(request.Context(c), request.Principal(c), d)
	if err != nil {
		return err
	}
	return h.answerTrial(c, unsaved, &t.Job)
}

// uploadScript needs no idempotency key: the same files give the same version.
func (h *Handlers) uploadScript(c *fiber.Ctx) error {
	spool, err := h.Definitions.NewSpool()
	if err != nil {
		return err
	}
	defer spool.Close()
	bundle, err := readBundle(c, spool)
	if err != nil {
		return err
	}
	stored, err := h.Definitions.UploadScript(request.Context(c), request.Principal(c), bundle)
	if err != nil {
		return err
	}
	return c.JSON(definitionView(c, stored))
}

func (h *Handlers) signScript(c *fiber.Ctx) error {
	ref, err := request.Param(c, "name")
	if err != nil {
		return err
	}

	var signed userapi.SignedRequests
	if err := request.JSON(c, maxBody, &signed); err != nil {
		return err
	}
	return sendSaved(c, false, h.Definitions.SignScript(request.Context(c), request.Principal(c), ref, signed.Requests))
}

func (h *Handlers) storeSources(c *fiber.Ctx) error {
	ref, err := request.Param(c, "name")
	if err != nil {
		return err
	}

	var asked userapi.ScriptSources
	if err := request.JSON(c, maxSweepBody, &asked); err != nil {
		return err
	}
	stored, err := h.Jobs.StoreSources(request.Context(c), request.Principal(c), ref, &asked)
	if err != nil {
		return err
	}
	return c.JSON(stored)
}
