package uws

import (
	"fmt"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/shared/filelist"
	"consort/shared/prov"
	"consort/shared/userapi"
	"consort/shared/uws"
)

func (h *Handlers) getParameters(c *fiber.Ctx) error {
	document, err := h.ReadDocument(c)
	if err != nil {
		return err
	}
	return h.sendXML(c, uws.AppendParameters(nil, document.Parameters))
}

// getParameter answers with the values of a parameter, one on each line, or with the file of an input.
func (h *Handlers) getParameter(c *fiber.Ctx) error {
	j, _, err := h.readJob(c)
	if err != nil {
		return err
	}
	id, err := request.Param(c, "name")
	if err != nil {
		return err
	}
	id = h.Dialect.Parameter(j.Definition, id)
	for v := range j.Values.All() {
		if strings.EqualFold(v.Name, id) && !v.Secret && len(v.Values) > 0 {
			return SendText(c, strings.Join(v.Values, "\n"))
		}
	}

	name, n, ok := parseInputID(id)
	isFile := func(in *command.Input) bool { return in.Name == name && in.Source != command.Input_PARAMETERS }
	if declared := j.Definition.Input(name); ok && declared != nil {
		name = declared.Name
	} else if !ok || !slices.ContainsFunc(j.Spec.Inputs, isFile) { // an imported job can have undeclared inputs
		return httperror.NotFound("the job has no such parameter")
	}
	in := nthInput(j, name, n)
	if err := h.Jobs.FetchInput(request.Context(c), j, in); err != nil {
		return err
	}
	open := func() (*jobs.File, error) {
		f, err := h.Jobs.OpenInput(request.Context(c), j, name, n)
		if err == nil {
			h.linkProvenance(c, prov.InputID(&prov.Input{
				SHA256: in.Sha256, Upload: in.Upload, URL: in.Url, Job: in.FromJob, Result: in.FromResult,
			}))
		}
		return f, err
	}
	if folder := in.GetFolder(); folder != nil {
		return response.SendLargeFile(c, jobs.FolderMemory(folder), open)
	}
	f, err := open()
	if err != nil {
		return err
	}
	return response.SendFile(c, f)
}

// nthInput returns the n-th file of an input, beginning with 0, or nil.
func nthInput(j *jobs.Job, name string, n int) *command.Input {
	for _, in := range j.Spec.Inputs {
		if in.Name != name {
			continue
		}
		if n == 0 {
			return in
		}
		n--
	}
	return nil
}

// PostParameters changes parameters and inputs of a job that is PENDING (UWS 1.1, section 2.2.3.4).
// With PHASE=RUN, it then runs the job.
func (h *Handlers) PostParameters(c *fiber.Ctx) error {
	t, err := h.changeableTarget(c)
	if err != nil {
		return err
	}
	uploads := h.Jobs.Uploads(t.Principal)
	defer uploads.Release()
	j, err := h.Jobs.Head(request.Context(c), t.Principal, t.list, t.id)
	if err != nil {
		return err
	}
	form, ignored, err := h.readJobForm(c, uploads, j.Definition+"@"+j.DefinitionVersion)
	if err != nil {
		return err
	}
	phase := takePhase(form)
	if err := h.updateFromForm(c, t, form); err != nil {
		return err
	}
	warnAboutFields(c, ignored)
	return h.changePhase(c, t, phase)
}

// putParameter sets one parameter, or the file of one input, to the body of the request.
func (h *Handlers) putParameter(c *fiber.Ctx) error {
	t, err := h.changeableTarget(c)
	if err != nil {
		return err
	}
	name, err := request.Param(c, "name")
	if err != nil {
		return err
	}
	uploads := h.Jobs.Uploads(t.Principal)
	defer uploads.Release()
	form, err := h.readParameterBody(c, t, name, uploads)
	if err != nil {
		return err
	}
	if err := h.updateFromForm(c, t, form); err != nil {
		return err
	}
	return response.SeeOther(c, t.url)
}

func (h *Handlers) readParameterBody(c *fiber.Ctx, t target, name string, store *jobs.Uploads) (*request.Form, error) {
	j, err := h.Jobs.Get(request.Context(c), t.Principal, t.list, t.id)
	if err != nil {
		return nil, err
	}
	name = h.Dialect.Parameter(j.Definition, name)
	in := j.Definition.Input(name)
	if in == nil {
		return request.ParseValue(c, name, request.FormLimits())
	}
	if jobs.MediaType(c.Get(fiber.HeaderContentType)) != filelist.TarType {
		file := userapi.PlannedFile{Input: in.Name, Name: "the file", Size: request.Length(c)}
		if err := store.CheckFiles(j.Definition, []userapi.PlannedFile{file}); err != nil {
			return nil, err
		}
	}
	return request.ParseFile(c, in.Name, request.FormLimits(), store)
}

// changeableTarget is readTarget for a job that is PENDING and that the caller can change. It is called before the body
// is read, so that no files are stored in vain.
func (h *Handlers) changeableTarget(c *fiber.Ctx) (target, error) {
	j, t, err := h.readHead(c)
	if err != nil {
		return t, err
	}
	if err := h.Guard.Allow(t.Principal, auth.ChangeJob, auth.Job(j)); err != nil {
		return t, err
	}
	if uws.Phase(j.Phase) != uws.Pending {
		return t, fmt.Errorf(
			"%w: parameters can change only while the job is PENDING; this job is %s", command.ErrIllegalPhase, j.Phase,
		)
	}
	return t, nil
}

func (h *Handlers) updateFromForm(c *fiber.Ctx, t target, form *request.Form) error {
	r, err := takeJobRequest(form)
	if err != nil {
		return err
	}
	return h.updateJob(c, t, r)
}
