package jsonapi

import (
	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/api/route"
	"consort/shared/userapi"
)

func (h *Handlers) runningRoutes() []*route.Route {
	return []*route.Route{
		route.New("GET /jobs/:id/use", "getRunningUse", h.getRunningUse, "Read the memory and CPU usage of a "+
			"running job").
			Gives(userapi.RunningUse{}),
		route.New("GET /jobs/:id/files", "listRunningFiles", h.listRunningFiles, "List what a running job has written").
			Note("The status is 409 if the job is not running, or if its site does not show its files.").
			With(route.Text("directory", "only the files below this directory")).Gives(userapi.RunningFiles{}),
		route.New("GET /jobs/:id/files/content", "getSnapshot", h.getSnapshot, "Download a file of a running job").
			Note("The ETag is the SHA-256. The header " + userapi.SnapshotChangedHeader +
				" is 1 if the job wrote to the file while the site copied it.").
			With(route.Text("path", "the file's path, as given in the file list")).GivesFile("*/*"),
	}
}

func (h *Handlers) getRunningUse(c *fiber.Ctx) error {
	j, err := h.readJob(c)
	if err != nil {
		return httperror.HideForbidden(err)
	}
	use, err := h.Running.Use(request.Context(c), request.Principal(c), j)
	if err != nil {
		return err
	}
	return c.JSON(use)
}

func (h *Handlers) listRunningFiles(c *fiber.Ctx) error {
	j, err := h.readJob(c)
	if err != nil {
		return httperror.HideForbidden(err)
	}
	list, err := h.Running.Files(request.Context(c), request.Principal(c), j, c.Query("directory"))
	if err != nil {
		return err
	}
	return c.JSON(list)
}

func (h *Handlers) getSnapshot(c *fiber.Ctx) error {
	j, err := h.readJob(c)
	if err != nil {
		return httperror.HideForbidden(err)
	}
	return response.SendSnapshot(c, h.Running, j)
}
