package jobpage

import (
	"fmt"
	"io"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/shared/uws"
)

// getResultsZip answers with all results of a job as one ZIP file, or with the one that the query names.
func (h *Handlers) getResultsZip(c *fiber.Ctx) error {
	j, err := h.readJob(c)
	if err != nil {
		return err
	}
	return h.sendZip(c, j, c.Query("result"))
}

// sendZip answers with the result with an id, or with all results if id is "".
func (h *Handlers) sendZip(c *fiber.Ctx, j *jobs.Job, id string) error {
	if j.Results == nil || uws.Phase(j.Phase) == uws.Archived {
		return httperror.NotFound("the job has no files")
	}

	folder := j.Job.Definition + "-" + j.Id
	outputs := j.Results.Outputs
	if id != "" {
		o := j.Output(id)
		if o == nil {
			return httperror.NotFound("the job has no such result")
		}
		outputs, folder = []*command.Output{o}, folder+"-"+o.Id
	}
	if err := h.Jobs.FetchResults(request.Context(c), j, outputs...); err != nil {
		return err
	}
	if j.Incomplete {
		folder += "-incomplete"
	}
	c.Set(fiber.HeaderContentDisposition, fmt.Sprintf(`attachment; filename="%s.zip"`, folder))
	memory, err := response.ReserveZipMemory(c, response.ZipMemory(response.CountFiles(outputs)))
	if err != nil {
		return err
	}
	ctx := request.Context(c)
	return memory.StreamWhole(c, "application/zip", func(w io.Writer) error {
		archive := response.NewResultsZip(ctx, h.Jobs, w)
		if err := archive.Add(folder, j, outputs); err != nil {
			return err
		}
		return archive.Close()
	})
}
