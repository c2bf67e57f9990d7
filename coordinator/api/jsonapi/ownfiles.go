package jsonapi

import (
	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/userapi"
)

// addOwnFiles tells the owner of a job about its files that are no results.
func (h *Handlers) addOwnFiles(c *fiber.Ctx, view *userapi.Job, j *jobs.Job, attempts []*state.Attempt) {
	p := request.Principal(c)
	for i, a := range attempts {
		view.Attempts[i].Directory = h.Jobs.Directory(p, j, a)
		view.Attempts[i].KeptIn = h.Jobs.KeptIn(p, j, a)
		view.Attempts[i].Removed = h.Jobs.Removed(p, j, a)
		view.Attempts[i].Unobserved = a.GetFacts().GetFiles().GetUnobserved()
		view.Attempts[i].OnlyNode = a.GetFacts().GetFiles().GetOnlyNode()
		if h.Jobs.ReadsSources(p, j.Job) {
			view.Attempts[i].Reads = a.GetFacts().GetFiles().GetReads()
		}
	}
	if home := h.Jobs.Home(p, j); home != nil {
		view.Home = &userapi.HomeArchive{
			URL:   request.Base(c) + userapi.APIPrefix + request.EscapePath("jobs", j.Id, "home"),
			Files: home.Files, Size: home.Size, SHA256: home.Sha256,
		}
	}
}

func (h *Handlers) getHome(c *fiber.Ctx) error {
	j, err := h.readJob(c)
	if err != nil {
		return httperror.HideForbidden(err)
	}
	f, err := h.Jobs.OpenHome(request.Principal(c), j)
	if err != nil {
		return err
	}
	return response.SendFile(c, f)
}
