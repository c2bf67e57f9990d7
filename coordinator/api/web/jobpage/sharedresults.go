package jobpage

import (
	"errors"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/userapi"
)

// linkPanel shows how long a link and the files of its job last, and the addresses of the results for programs. The
// owner sees one for each link, and a visitor the one for the link that was opened.
type linkPanel struct {
	ID             string
	Created, Until time.Time
	FilesExpire    time.Time // zero: never
	Results        []userapi.SharedResult
	Ended          bool // no further results will come
}

// FilesEndFirst reports whether the link outlasts the files.
func (p *linkPanel) FilesEndFirst() bool {
	return !p.FilesExpire.IsZero() && p.FilesExpire.Before(p.Until)
}

// linkPanel returns the panel of a link, nil if the link is nil or has ended.
func (v *jobView) linkPanel(c *fiber.Ctx, d *jobData, link *state.Link) *linkPanel {
	if link == nil || !link.ValidAt(time.Now().UnixMicro()) {
		return nil
	}
	p := &linkPanel{
		ID: link.Id, Created: time.UnixMicro(link.CreatedUs), Until: time.UnixMicro(link.ExpiresUs), Ended: d.ended(),
		Results: request.SharedResults(c, v.Jobs, d.Job, link),
	}
	if d.DestructionUs > 0 {
		p.FilesExpire = time.UnixMicro(d.DestructionUs)
	}
	return p
}

// getSharedZip answers with a shared result as a ZIP file.
func (h *Handlers) getSharedZip(c *fiber.Ctx) error {
	j, o, err := h.readShared(c, ".zip")
	if err != nil {
		return err
	}
	return h.sendZip(c, j, o.Id)
}

// getSharedFile answers with the file of a shared result, or with one file of a shared collection.
func (h *Handlers) getSharedFile(c *fiber.Ctx) error {
	j, o, err := h.readShared(c, "")
	if err != nil {
		return err
	}
	path, err := request.WildcardParam(c)
	if err != nil {
		return err
	}

	if err := h.Jobs.FetchResults(request.Context(c), j, o); err != nil {
		return err
	}
	f, err := h.Jobs.OpenResultFile(request.Context(c), j, o, path)
	if err != nil {
		return err
	}
	return response.SendFile(c, f)
}

// readShared returns the result that an address of request.SharedResults names. ending follows the id of the result.
func (h *Handlers) readShared(c *fiber.Ctx, ending string) (*jobs.Job, *command.Output, error) {
	c.Set(fiber.HeaderReferrerPolicy, "no-referrer")
	id, idErr := request.Param(c, "id")
	result, resultErr := request.Param(c, "result")
	if err := errors.Join(idErr, resultErr); err != nil {
		return nil, nil, err
	}
	j, o, err := h.Jobs.GetByResultKey(request.Context(c), id, strings.TrimSuffix(result, ending), c.Params("key"))
	if errors.Is(err, jobs.ErrNoLink) {
		err = httperror.NotFound(err.Error())
	}
	return j, o, err
}
