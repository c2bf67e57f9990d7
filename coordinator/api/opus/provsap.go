package opus

import (
	"github.com/gofiber/fiber/v2"

	apiprov "consort/coordinator/api/prov"
	"consort/coordinator/api/provformat"
	"consort/coordinator/api/request"
	"consort/shared/prov"
)

// getProvenance is ProvSAP with the defaults of OPUS. Package provenance knows the old ids of jobs and files.
func (h *Handlers) getProvenance(c *fiber.Ctx) error {
	form, err := apiprov.ReadForm(c)
	if err != nil {
		return err
	}
	for name, fallback := range map[string]string{"RESPONSEFORMAT": provformat.SVG, "MODEL": "IVOA"} {
		if _, given := (&provformat.Parameters{Form: form}).Take(name); !given {
			form.TakeAll(name) // it may be empty
			form.Add(name, fallback)
		}
	}
	for _, depth := range form.TakeAll("DEPTH") {
		if depth == "-1" {
			depth = "ALL"
		}
		form.Add("DEPTH", depth)
	}
	for _, id := range form.TakeAll("ID") {
		form.Add("ID", h.nodeOf(c, id))
	}
	return h.provSAP.Answer(c, form, h.base(c)+provformat.Path)
}

// nodeOf returns the identifier of a file for which isNewEntity. Other text stays as it is, and so does the ID of a
// file that the caller cannot read: ProvSAP then answers as for any unknown ID.
func (h *Handlers) nodeOf(c *fiber.Ctx, id string) string {
	if !isNewEntity(id) {
		return id
	}
	_, f, err := findFile(request.Context(c), h.jobs, request.Principal(c), id)
	if err != nil {
		return id
	}
	return prov.ResultID(f.job, f.result()).String()
}
