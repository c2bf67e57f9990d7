package usagepage

import (
	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/shared/prov"
	"consort/shared/usagetext"
)

// footprintPage shows the use of a job and of all jobs from which it came.
type footprintPage struct {
	Job, JobURL string
	Total       page.Use
	Rows        []row
	Notes       []string
	Method      string
}

func (h *Handlers) getFootprint(c *fiber.Ctx) error {
	p := new(footprintPage)
	if err := readQuery(c, map[string]*string{"job": &p.Job}); err != nil {
		return err
	}
	f, err := h.provenance.Footprint(request.Context(c), request.Principal(c), prov.JobID(p.Job).String(), false)
	if err != nil {
		return httperror.HideForbidden(err)
	}
	p.JobURL, p.Total, p.Notes, p.Method = page.Path(c, "jobs", p.Job), page.NewUse(f.Total), f.Notes, f.Method
	for _, part := range f.Parts {
		p.Rows = append(p.Rows, row{Name: part.Site, Factors: usagetext.Factors(part.Factors), Use: page.NewUse(part.Use)})
	}
	return h.send(c, "footprint", "Footprint", p)
}
