package jsonapi

import (
	"errors"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/content"
	"consort/coordinator/jobs"
	"consort/shared/filelist"
	"consort/shared/userapi"
)

func (h *Handlers) findMissingFiles(c *fiber.Ctx, p auth.Principal, name string) error {
	var r userapi.SweepFiles
	if err := request.JSON(c, maxBody, &r); err != nil {
		return err
	}
	var files []content.File
	for _, f := range r.Files {
		files = append(files, content.File{SHA256: f.SHA256, Size: f.Size})
	}
	missing, err := h.Sweeps.Missing(request.Context(c), p, name, files)
	if err != nil {
		return err
	}

	answer := userapi.SweepFiles{Files: []userapi.SweepFile{}}
	for _, f := range missing {
		answer.Files = append(answer.Files, userapi.SweepFile{SHA256: f.SHA256, Size: f.Size})
	}
	return c.JSON(answer)
}

func (h *Handlers) putSweepFile(c *fiber.Ctx, p auth.Principal, name string) error {
	if err := h.Sweeps.Hold(request.Context(c), p, name, nil); err != nil { // before the file is read
		return err
	}
	if err := h.checkFollowing(c); err != nil {
		return err
	}
	uploads := h.Jobs.Uploads(p)
	defer uploads.Release()
	stored, err := readSweepFile(c, uploads)
	if err != nil {
		return err
	}
	if stored.SHA256 != c.Params("sha256") {
		return httperror.BadRequest("the uploaded file has the SHA-256 " + stored.SHA256 + ", which is not the one " +
			"in the URL; did it change during the upload?")
	}
	return sendSaved(c, false, h.Sweeps.Hold(request.Context(c), p, name, []content.File{stored}))
}

// checkFollowing refuses a file if those that the client will send after it would not fit too. Otherwise a sweep could
// fill the disk with small files, and still never start.
func (h *Handlers) checkFollowing(c *fiber.Ctx) error {
	following, err := followingBytes(c)
	if err != nil || following == 0 || request.HasRoom(c) {
		return err
	}
	return h.Uploads.CheckRoom(request.Context(c), request.Principal(c), request.Length(c), following)
}

// readSweepFile returns the file of the upload that the query names, or else stores the body.
func readSweepFile(c *fiber.Ctx, uploads *jobs.Uploads) (content.File, error) {
	if id := c.Query("upload"); id != "" {
		taken, err := uploads.Take(request.Context(c), id)
		return taken.Content, err
	}
	body, err := request.FileBody(c, uploads.MaxSize())
	if err != nil {
		return content.File{}, err
	}
	return uploads.Put(request.Context(c), body, uploads.MaxSize())
}

func (h *Handlers) putSweepFiles(c *fiber.Ctx, p auth.Principal, name string) error {
	if err := h.Sweeps.Hold(request.Context(c), p, name, nil); err != nil { // before the files are read
		return err
	}
	if err := h.checkFollowing(c); err != nil {
		return err
	}
	uploads := h.Jobs.Uploads(p)
	defer uploads.Release()
	body, err := request.FileBody(c, maxFileBatch)
	if err != nil {
		return err
	}
	list, err := uploads.PutFolder(request.Context(c), "files", body, uploads.MaxSize(), maxFileBatch)
	if errors.Is(err, filelist.ErrBadTar) || errors.Is(err, filelist.ErrBadPath) || errors.Is(err, filelist.ErrTooMany) {
		return httperror.BadRequest(err.Error())
	} else if err != nil {
		return err
	}
	var files []content.File
	for _, e := range list {
		if !filelist.IsFolder(e.Path) {
			files = append(files, content.File{SHA256: e.SHA256, Size: e.Size})
		}
	}
	return sendSaved(c, false, h.Sweeps.Hold(request.Context(c), p, name, files))
}

// maxFileBatch is the greatest size of a tar file with small files, in bytes.
const maxFileBatch = 2 * userapi.ResumableFrom

func (h *Handlers) releaseSweepFiles(c *fiber.Ctx, p auth.Principal, name string) error {
	return sendSaved(c, false, h.Sweeps.Release(request.Context(c), p, name))
}
