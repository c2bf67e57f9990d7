package uws

import (
	"errors"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/provformat"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/auth"
	"consort/shared/uws"
)

// getCapabilities answers with the job lists (VOSI 1.1, section 3). It needs no authentication, but names the ways
// to log in, as AuthVO 1.0 asks for.
func (h *Handlers) getCapabilities(c *fiber.Ctx) error {
	entries, err := h.Definitions.List(request.Principal(c))
	if err != nil && !errors.Is(err, auth.ErrUnauthenticated) {
		return err
	}
	doc := &uws.Capabilities{
		CapabilitiesURL: request.Base(c) + "/capabilities",
		AvailabilityURL: request.Base(c) + "/availability",
	}
	if err != nil {
		doc.Description = "This service shows its job lists only after a login. Send your credentials to see them."
	}
	doc.Services = []uws.Service{provformat.VOSIService(request.Base(c))}
	for _, e := range entries {
		doc.JobLists = append(doc.JobLists, uws.JobList{
			URL:         h.Dialect.ListURL(c, e.Definition.Name),
			SyncURL:     request.Base(c) + request.EscapePath("sync", e.Definition.Name),
			Description: e.Definition.Title,
		})
	}
	if request.Principal(c).Anonymous && request.GetInfo(c).CanLogin {
		response.Challenge(c)
	}
	return h.sendXML(c, uws.AppendCapabilities(nil, doc))
}

// getAvailability answers whether the service accepts jobs (VOSI 1.1, section 5).
func (h *Handlers) getAvailability(c *fiber.Ctx) error {
	doc := &uws.Availability{Available: true, UpSince: h.Started}
	if err := h.Available(); err != nil {
		doc.Available = false
		doc.Notes = []string{err.Error()}
	}
	return h.sendXML(c, uws.AppendAvailability(nil, doc))
}
