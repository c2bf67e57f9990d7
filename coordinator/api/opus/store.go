package opus

import (
	"context"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/shared/ids"
	"consort/shared/lazyregexp"
)

var errNoFile = fmt.Errorf("%w: no file has this ID", command.ErrNotFound)

func (d dialect) storeURL(c *fiber.Ctx, entity string) string {
	return d.base(c) + "/store?ID=" + url.QueryEscape(entity)
}

var newEntity = lazyregexp.New(`^(\w+)\.(\w+)\.([1-9][0-9]{0,8})$`)

// isNewEntity reports whether the ID of a file was made by Consort.
func isNewEntity(entity string) bool {
	m := newEntity.FindStringSubmatch(entity)
	return m != nil && ids.ValidJob(m[1])
}

// findFile returns the file for which isNewEntity, with its job, if p may read that.
func findFile(ctx context.Context, service *jobs.Service, p auth.Principal, entity string) (*jobs.Job, file, error) {
	m := newEntity.FindStringSubmatch(entity)
	j, err := service.Get(ctx, p, "", m[1])
	if err != nil {
		return nil, file{}, err
	}
	o := j.Output(m[2])
	if o == nil {
		return nil, file{}, errNoFile
	}
	files, err := filesOf(ctx, service, j, o)
	if err != nil {
		return nil, file{}, err
	}
	number, _ := strconv.Atoi(m[3]) // the pattern has checked it
	if number > len(files) {
		return nil, file{}, errNoFile
	}
	return j, files[number-1], nil
}

func (d dialect) openFile(ctx context.Context, p auth.Principal, entity string) (*jobs.File, error) {
	if isNewInput(entity) {
		return d.openInput(ctx, p, entity)
	}
	if !isNewEntity(entity) {
		return d.jobs.OpenFormerFile(ctx, p, entity)
	}
	j, f, err := findFile(ctx, d.jobs, p, entity)
	if err != nil {
		return nil, err
	}
	if err := d.jobs.FetchResults(ctx, j, j.Output(f.File.Output)); err != nil {
		return nil, err
	}
	return d.jobs.OpenListed(j, f.File)
}

// openInput opens the file for which isNewInput.
func (d dialect) openInput(ctx context.Context, p auth.Principal, entity string) (*jobs.File, error) {
	m := newInput.FindStringSubmatch(entity)
	j, err := d.jobs.Get(ctx, p, "", m[1])
	if err != nil {
		return nil, err
	}
	number, _ := strconv.Atoi(m[3]) // the pattern has checked it
	return d.jobs.OpenInput(ctx, j, m[2], number-1)
}

// getFile answers with the file that has an ID.
func (h *Handlers) getFile(c *fiber.Ctx) error {
	query, err := request.Query(c)
	if err != nil {
		return err
	}
	entity, _, err := query.Single("ID")
	if err != nil {
		return err
	}
	if entity == "" {
		return httperror.BadRequest("ID is missing: use one of the links in a job's results, which include the ID")
	}
	f, err := h.openFile(request.Context(c), request.Principal(c), entity)
	if err == command.ErrNotFound { // its text is about jobs
		err = errNoFile
	}
	if err != nil {
		return err
	}

	f.Name = downloadName(entity, f.Name)
	if strings.HasPrefix(f.ContentType, "text/") && !strings.Contains(f.ContentType, ";") { // as OPUS does
		f.ContentType += "; charset=UTF-8"
	}
	if err := response.SendFile(c, f); err != nil {
		return err
	}
	_, name, _ := strings.Cut(c.GetRespHeader(fiber.HeaderContentDisposition), ";")
	c.Set(fiber.HeaderContentDisposition, "attachment;"+name)
	return nil
}

// redirectToFile is for programs that need an address with the ending of a file, such as those that get it by SAMP.
func (h *Handlers) redirectToFile(c *fiber.Ctx) error {
	entity, err := request.Param(c, "entity")
	if err != nil {
		return err
	}
	return response.SeeOther(c, h.storeURL(c, entity))
}
