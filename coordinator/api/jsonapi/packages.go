package jsonapi

import (
	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/packages"
	"consort/shared/userapi"
)

func (h *Handlers) checkPackages(c *fiber.Ctx) error {
	name, err := request.Param(c, "name")
	if err != nil {
		return err
	}

	var list userapi.PackageList
	if err := request.JSON(c, maxUploadCheck, &list); err != nil {
		return err
	}
	var all []packages.Package
	for i, f := range list.Packages {
		if !ids.ValidSHA256(f.SHA256) || f.Size <= 0 || f.Size > maxPlannedSize ||
			i >= len(packages.Machines)*packages.MaxPackages {
			return httperror.BadRequest("the request lists too many packages, or a package's SHA-256 or size is " +
				"malformed")
		}
		all = append(all, packages.Package{File: f.Path, SHA256: f.SHA256, Size: f.Size})
	}
	missing, err := h.Definitions.MissingPackages(request.Principal(c), name, all)
	if err != nil {
		return err
	}
	list.Packages = []userapi.DefinitionFile{}
	for _, p := range missing {
		list.Packages = append(list.Packages, userapi.DefinitionFile{Path: p.File, SHA256: p.SHA256, Size: p.Size})
	}
	return c.JSON(list)
}

func (h *Handlers) deletePackages(c *fiber.Ctx) error {
	ref, err := request.Param(c, "name")
	if err != nil {
		return err
	}
	return sendSaved(c, false, h.Definitions.DeletePackages(request.Context(c), request.Principal(c), ref))
}

func (h *Handlers) sendPackage(c *fiber.Ctx, d *state.Definition, p packages.Package) error {
	file, err := h.Definitions.OpenPackage(d, p.SHA256)
	if err != nil {
		return err
	}
	return response.SendFile(c, &jobs.File{Reader: file, Name: p.File, SHA256: p.SHA256, Size: p.Size})
}
