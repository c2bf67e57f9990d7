package uws

import (
	"errors"
	"net/http"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/provformat"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/auth"
	"consort/coordinator/definitions"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/uws"
)

// getCapabilities answers with the job lists (VOSI 1.1, section 3). It needs no authentication, but names the ways
// to log in, as AuthVO 1.0 asks for.
func (h *Handlers) getCapabilities(c *fiber.Ctx) error {
	entries, err := h.Definitions.List(request.Principal(c))
	if err != nil && !errors.Is(err, auth.ErrUnauthenticated) {
		return err
	}
	base := request.Base(c) + entrance(c).Path("")
	doc := &uws.Capabilities{CapabilitiesURL: base + "/capabilities", AvailabilityURL: base + "/availability"}
	if err != nil {
		doc.Description = "This service shows its job lists only after a login. Send your credentials to see them."
	}
	doc.Services = []uws.Service{provformat.VOSIService(base)}
	for _, e := range entries {
		doc.JobLists = append(doc.JobLists, h.jobList(c, e.Definition.Name, e.Definition))
	}
	return h.sendCapabilities(c, doc, entries...)
}

// getCodeCapabilities answers with the endpoints of one code, which are siblings (DALI 1.1, section 2).
func (h *Handlers) getCodeCapabilities(c *fiber.Ctx) error {
	ref, published, err := h.readCode(c)
	if err != nil {
		return err
	}
	list := h.jobList(c, ref, published.Definition)
	doc := &uws.Capabilities{
		CapabilitiesURL: serviceURL(c, ref, "capabilities"),
		AvailabilityURL: serviceURL(c, ref, "availability"),
		JobLists:        []uws.JobList{list},
	}
	if published.Definition.Standard == definition.SODA {
		doc.Services = []uws.Service{
			{StandardID: uws.StandardSODASync, Version: "1.0", URL: list.SyncURL, Description: list.Description},
			{StandardID: uws.StandardSODAAsync, Version: "1.0", URL: list.URL, Description: list.Description},
		}
	}
	return h.sendCapabilities(c, doc, published)
}

func (h *Handlers) jobList(c *fiber.Ctx, ref string, d *definition.Definition) uws.JobList {
	return uws.JobList{URL: h.Dialect.ListURL(c, ref), SyncURL: syncURL(c, ref), Description: d.Title}
}

// sendCapabilities answers with a document about some codes. Its addresses can have changed when the node was started.
func (h *Handlers) sendCapabilities(c *fiber.Ctx, doc *uws.Capabilities, codes ...*definitions.Published) error {
	modified := h.Started
	for _, code := range codes {
		if published := state.Time(code.Record.PublishedUs); published.After(modified) {
			modified = published
		}
	}
	c.Set(fiber.HeaderLastModified, modified.UTC().Format(http.TimeFormat))

	if request.Principal(c).Anonymous && request.GetInfo(c).CanLogin {
		response.Challenge(c)
	}
	return h.sendXML(c, uws.AppendCapabilities(nil, doc))
}

// getAvailability answers whether the service accepts jobs (VOSI 1.1, section 5).
func (h *Handlers) getAvailability(c *fiber.Ctx) error {
	if err := h.Available(); err != nil {
		return h.sendAvailability(c, err.Error(), time.Time{})
	}
	return h.sendAvailability(c, "", time.Time{})
}

// getCodeAvailability answers whether a job of the caller with the code's defaults would be run.
func (h *Handlers) getCodeAvailability(c *fiber.Ctx) error {
	if err := h.Available(); err != nil {
		return h.sendAvailability(c, err.Error(), time.Time{})
	}
	_, published, err := h.readCode(c)
	if err != nil {
		return err
	}
	if published.Closed != "" {
		return h.sendAvailability(c, published.Closed, time.Time{})
	}

	outage, err := h.Outage(h.Jobs.Plan(request.Principal(c), published, jobs.Request{}))
	switch {
	case err != nil:
		return err
	case outage != nil:
		return h.sendAvailability(c, h.outageText(c, outage), outage.Until)
	}
	return h.sendAvailability(c, "", time.Time{})
}

// sendAvailability answers that a service is available, unless there is an obstacle. back may be zero.
func (h *Handlers) sendAvailability(c *fiber.Ctx, obstacle string, back time.Time) error {
	doc := &uws.Availability{Available: true, UpSince: h.Started}
	if obstacle != "" {
		doc = &uws.Availability{BackAt: back, Notes: []string{obstacle}}
	}
	return h.sendXML(c, uws.AppendAvailability(nil, doc))
}
