package web

import (
	"cmp"
	"errors"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/uploads"
)

const shownUploads = 20

// uploadSection has the uploads that count for the user's space, because no job has taken them.
type uploadSection struct {
	Rows               []uploadRow
	HasMore            bool
	DeleteURL, HelpURL string
}

type uploadRow struct {
	ID, Name, Progress string
	Expires            time.Time
}

// uploadSection returns nil if the user has no such uploads.
func (h *Handlers) uploadSection(c *fiber.Ctx) (*uploadSection, error) {
	list, err := h.Uploads.List(request.Context(c), request.Principal(c), "", shownUploads+1)
	if errors.Is(err, auth.ErrForbidden) || errors.Is(err, auth.ErrUnauthenticated) {
		return nil, nil
	}
	if len(list) == 0 || err != nil {
		return nil, err
	}
	section := &uploadSection{
		HasMore: len(list) > shownUploads, DeleteURL: page.Path(c, "account", "uploads"),
		HelpURL: page.Path(c, "help", "users", "large-files"),
	}
	for _, u := range list[:min(len(list), shownUploads)] {
		progress := page.Bytes(u.Offset) + " of " + page.Bytes(u.Size)
		if u.Problem != "" {
			progress = page.Bytes(u.Size) + "; " + u.Problem
		}
		section.Rows = append(section.Rows, uploadRow{
			ID: u.Id, Name: cmp.Or(u.Described.FileName, u.Id), Progress: progress, Expires: time.UnixMicro(u.ExpiresUs),
		})
	}
	return section, nil
}

// postDeleteUpload deletes an upload.
func (h *Handlers) postDeleteUpload(c *fiber.Ctx) error {
	var id string
	if err := takeFields(c, map[string]*string{"delete": &id}); err != nil {
		return err
	}
	err := h.Uploads.Delete(request.Context(c), request.Principal(c), id)
	if err != nil && !errors.Is(err, uploads.ErrNotFound) {
		return err
	}
	return page.SeeOther(c, page.Path(c, "account"))
}
