package jsonapi

import (
	"errors"
	"slices"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/definitions"
	"consort/shared/definition"
	"consort/shared/userapi"
)

const (
	maxUploadCheck = 1 << 20 // bytes of the request
	maxPlannedSize = 1 << 50 // bytes of a file, so that sums cannot overflow
)

// checkUpload answers with the problem that sending files of some sizes would have.
func (h *Handlers) checkUpload(c *fiber.Ctx) error {
	var r userapi.UploadCheck
	if err := request.JSON(c, maxUploadCheck, &r); err != nil {
		return err
	}
	isWrong := func(f userapi.PlannedFile) bool { return f.Size < 0 || f.Size > maxPlannedSize }
	if len(r.Files) > definition.MaxFiles+1 || slices.ContainsFunc(r.Files, isWrong) {
		return httperror.BadRequest("the request lists too many files, or a file's size is negative or too large")
	}
	p := request.Principal(c)
	if r.Publish {
		return sendSaved(c, false, h.checkPublication(p, r))
	}
	published, err := h.Definitions.Find(p, r.Definition)
	if errors.Is(err, definitions.ErrNotFound) {
		return auth.Hide(err, definitions.ErrNotFound) // without the text of the request
	}
	if err != nil {
		return err
	}
	return sendSaved(c, false, h.Jobs.Uploads(p).CheckFiles(published.Definition, r.Files))
}

func (h *Handlers) checkPublication(p auth.Principal, r userapi.UploadCheck) error {
	if err := h.Definitions.AllowUpload(p); err != nil {
		return err
	}
	var files []definition.File
	for _, f := range r.Files {
		files = append(files, definition.File{Path: f.Name, SHA256: f.SHA256, Size: f.Size})
	}
	return h.Definitions.CheckFiles(p, r.Definition, files)
}
