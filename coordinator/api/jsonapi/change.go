package jsonapi

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/api/route"
	"consort/coordinator/auth"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/setting"
	"consort/shared/userapi"
)

func (h *Handlers) changeRoutes() []*route.Route {
	return []*route.Route{
		route.New("POST /jobs", "createJob", h.createJob, "Create a job").
			Header(keyHeader).Takes(userapi.CreateJob{}).TakesFiles(route.FilesOfJob).Creates(userapi.SavedJob{}),
		route.New("PATCH /jobs/:id", "changeJob", h.changeJob, "Change a job").
			Note("You can change values and sites while the job is PENDING, the time limit until a site takes the " +
				"job, the priority until the job ends, and the other settings at any time.").
			Takes(userapi.ChangeJob{}).TakesFiles(route.FilesOfJob).Gives(userapi.SavedJob{}),
		route.New("POST /jobs/:id/run", "runJob", h.runJob, "Start a job that is PENDING or HELD").Gives(userapi.Job{}),
		route.New("POST /jobs/:id/abort", "abortJob", h.abortJob, "Abort a job").
			Note("A job that has already ended is not changed.").Gives(userapi.Job{}),
		route.New("POST /jobs/:id/repeat", "repeatJob", h.repeatJob, "Create a job like an earlier one").
			Header(keyHeader).MayTake(userapi.RepeatJob{}).TakesFiles(route.FilesOfJob).Creates(userapi.SavedJob{}),
		route.New("DELETE /jobs/:id", "deleteJob", h.deleteJob, "Delete a job and its files").GivesNothing(),
		route.New("POST /jobs/delete", "deleteJobs", h.deleteJobs, "Delete many jobs").
			Note("The response lists the jobs that were deleted.").Takes(userapi.JobIDs{}).Gives(userapi.JobIDs{}),
	}
}

func (h *Handlers) createJob(c *fiber.Ctx) error {
	p := request.Principal(c)
	if err := h.Guard.Allow(p, auth.CreateJob, auth.Cluster); err != nil { // before the files are read
		return err
	}
	uploads := h.Jobs.Uploads(p)
	defer uploads.Release()
	var r userapi.CreateJob
	files, err := request.JSONWithFiles(c, uploads, &r)
	if err != nil {
		return err
	}
	if r.Definition == "" {
		return httperror.BadRequest(`definition is missing: give the name of a code, as in {"definition": "NAME"}`)
	}
	return h.create(c, r, files, "", nil)
}

// create creates a job, and answers with it.
func (h *Handlers) create(c *fiber.Ctx, r userapi.CreateJob, files []jobs.Upload, sources string, warnings []string) error {
	key, err := request.IdempotencyKey(c)
	if err != nil {
		return err
	}
	if r.Reuse && !r.Run {
		return httperror.BadRequest(`"reuse" needs "run": only a job that starts immediately can reuse earlier results`)
	}
	asked, err := h.jobRequest(r.Definition, r.ChangeJob, files)
	if err != nil {
		return err
	}
	created, err := h.Jobs.Create(request.Context(c), request.Principal(c), jobs.CreateRequest{
		Definition: r.Definition, Request: asked, Run: r.Run, Reuse: r.Reuse, Key: key, Sources: sources,
	})
	if err != nil {
		return err
	}

	saved, err := h.savedJob(c, created.ID, append(created.Doubts, jobs.RetractionDoubts(created.Retracted)...))
	if err != nil {
		return err
	}
	warnings = append(warnings, h.Usage.Warnings(request.Principal(c))...)
	warnings = append(warnings, h.Notices.Warnings(request.Principal(c).Owner(), saved.Notify)...)
	saved.Warnings, saved.Earlier = append(saved.Warnings, warnings...), created.Earlier.GetId()
	c.Location(request.Base(c) + userapi.APIPrefix + request.EscapePath("jobs", created.ID))
	return c.Status(http.StatusCreated).JSON(saved)
}

func (h *Handlers) savedJob(c *fiber.Ctx, id string, doubts []definition.Problem) (saved userapi.SavedJob, err error) {
	for _, doubt := range doubts {
		saved.Warnings = append(saved.Warnings, doubt.Error())
	}
	saved.Job, err = h.wholeJob(c, id)
	return saved, err
}

// jobRequest returns the request for a job of a definition.
func (h *Handlers) jobRequest(ref string, r userapi.ChangeJob, files []jobs.Upload) (jobs.Request, error) {
	if err := setting.CheckFields(r.Settings); err != nil {
		return jobs.Request{}, httperror.BadRequest(err.Error())
	}
	asked := jobs.Request{Parameters: h.valuesFor(ref, r.Values), Uploads: files, AllowsRetracted: r.AllowRetracted}
	asked.Values, asked.Unreadable = readSettings(r.Settings)
	return asked, nil
}

// readSettings returns the settings, and the problems of those that cannot be read. It removes an empty text for a time
// or number from given, because forms send it for a field that was left alone.
func readSettings(given userapi.Fields) (v setting.Values, problems []definition.Problem) {
	for _, s := range setting.All {
		switch err := s.Set(&v, given[s.Field]); {
		case err == nil:
		case slices.Equal(given[s.Field], []string{""}):
			delete(given, s.Field)
		default:
			problems = append(problems, definition.Problem{Name: s.Field, Why: err.Error()})
		}
	}
	return v, problems
}

// valuesFor returns the names that have values. For a parameter whose only value is an array, [1, 2, 3] is that value.
// The use cases report an unknown definition.
func (h *Handlers) valuesFor(ref string, given userapi.Fields) map[string][]string {
	values := map[string][]string{}
	published, err := h.Definitions.Get(ref)
	for name, texts := range given {
		if len(texts) == 0 {
			continue
		}
		values[name] = texts
		if err != nil {
			continue
		}
		if p := published.Definition.Parameter(name); p != nil && isArray(p) && !p.Multiplicity.Many() {
			values[name] = []string{strings.Join(texts, " ")}
		}
	}
	return values
}

// visibleJob returns the record of the job in the path, if the caller may read it.
func (h *Handlers) visibleJob(c *fiber.Ctx) (*state.Job, error) {
	id, err := request.Param(c, "id")
	if err != nil {
		return nil, err
	}
	j, err := h.Jobs.Head(request.Context(c), request.Principal(c), "", id)
	if err != nil {
		return nil, httperror.HideForMethod(c.Method(), err)
	}
	return j, nil
}

func (h *Handlers) changeJob(c *fiber.Ctx) error {
	j, err := h.visibleJob(c)
	if err != nil {
		return err
	}
	p := request.Principal(c)
	if err := h.Guard.Allow(p, auth.ChangeJob, auth.Job(j)); err != nil { // before the files are read
		return err
	}
	uploads := h.Jobs.Uploads(p)
	defer uploads.Release()
	var r userapi.ChangeJob
	files, err := request.JSONWithFiles(c, uploads, &r)
	if err != nil {
		return err
	}
	if err := checkChange(r, files); err != nil {
		return err
	}

	asked, err := h.jobRequest(j.Definition+"@"+j.DefinitionVersion, r, files)
	if err != nil {
		return err
	}
	updated, err := h.Jobs.Update(request.Context(c), p, "", j.Id, asked)
	if err != nil {
		return err
	}
	saved, err := h.savedJob(c, j.Id, append(updated.Doubts, jobs.RetractionDoubts(updated.Retracted)...))
	if err != nil {
		return err
	}
	return c.JSON(saved)
}

// checkChange refuses a change that would do less than it says.
func checkChange(r userapi.ChangeJob, files []jobs.Upload) error {
	if len(r.Values)+len(r.Settings)+len(files) == 0 {
		return httperror.BadRequest("the request changes nothing: give values, settings or files")
	}
	for _, fields := range []userapi.Fields{r.Values, r.Settings} {
		for name, texts := range fields {
			if len(texts) == 0 {
				return httperror.BadRequest(fmt.Sprintf(
					"%.64q has no value, and changing a job cannot remove a value; give a value, or repeat the "+
						"job without it", name))
			}
		}
	}
	return nil
}

func (h *Handlers) runJob(c *fiber.Ctx) error   { return h.changePhase(c, h.Jobs.Run) }
func (h *Handlers) abortJob(c *fiber.Ctx) error { return h.changePhase(c, h.Jobs.Abort) }

// changePhase calls a use case for the job in the path, and answers with the job.
func (h *Handlers) changePhase(
	c *fiber.Ctx, change func(ctx context.Context, p auth.Principal, list, id string) error,
) error {
	j, err := h.visibleJob(c)
	if err != nil {
		return err
	}
	if err := change(request.Context(c), request.Principal(c), "", j.Id); err != nil {
		return err
	}
	view, err := h.wholeJob(c, j.Id)
	if err != nil {
		return err
	}
	return c.JSON(view)
}

func (h *Handlers) deleteJob(c *fiber.Ctx) error {
	j, err := h.visibleJob(c)
	if err != nil {
		return err
	}
	return sendSaved(c, false, h.Jobs.Delete(request.Context(c), request.Principal(c), "", j.Id))
}

func (h *Handlers) deleteJobs(c *fiber.Ctx) error {
	var r userapi.JobIDs
	if err := request.JSON(c, maxBody, &r); err != nil {
		return err
	}
	if len(r.Jobs) == 0 || len(r.Jobs) > userapi.MaxDeletedJobs {
		return httperror.BadRequest(fmt.Sprintf(`"jobs" has %d ids; give 1 to %d`, len(r.Jobs), userapi.MaxDeletedJobs))
	}
	deleted, err := h.Jobs.DeleteMany(request.Context(c), request.Principal(c), r.Jobs)
	if err != nil {
		return err
	}
	return c.JSON(userapi.JobIDs{Jobs: deleted})
}
