package uws

import (
	"fmt"
	"net/url"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/provformat"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/auth"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/setting"
	"consort/shared/userapi"
	"consort/shared/value"
)

// createJob creates a job from the form and the query (UWS 1.1, section 2.2.3.1).
func (h *Handlers) createJob(c *fiber.Ctx) error {
	t, err := h.create(c, nil, func(form *request.Form, _ string) (bool, error) { return takeRun(form) })
	if err != nil {
		return err
	}
	return response.SeeOther(c, t.url)
}

// create creates a job in the list of the path, and sets the headers about it. shallRun gets the form, and the
// reference to the definition. admit is that of jobs.CreateRequest.
func (h *Handlers) create(
	c *fiber.Ctx, admit func(*jobs.Job) error, shallRun func(form *request.Form, ref string) (bool, error),
) (target, error) {
	ref, name, err := h.readListName(c)
	if auth.IsLapsed(err) && h.Guard.Allow(request.Principal(c), auth.CreateJob, auth.Cluster) != nil {
		return target{}, auth.ErrForbidden // a new login would not help
	}
	if err != nil {
		return target{}, err
	}

	// Check the right before the body is read, so that others cannot fill the disk.
	p := request.Principal(c)
	if err := h.Guard.Allow(p, auth.CreateJob, auth.Definition(name)); err != nil {
		return target{}, err
	}
	r := jobs.CreateRequest{Definition: ref, Admit: admit}
	if r.Key, err = request.IdempotencyKey(c); err != nil {
		return target{}, err
	}

	uploads := h.Jobs.Uploads(p)
	defer uploads.Release()
	form, ignored, err := h.readJobForm(c, uploads, ref)
	if err != nil {
		return target{}, err
	}
	r.Ignored = ignored
	if r.Run, err = shallRun(form, ref); err != nil {
		return target{}, err
	}
	if r.Reuse, err = takeSwitch(form, "REUSE"); err != nil {
		return target{}, err
	}
	if r.Sources, _, err = form.Take(userapi.SourcesField); err != nil {
		return target{}, err
	}
	if r.Request, err = takeJobRequest(form); err != nil {
		return target{}, err
	}
	r.LowersRunLimit = !prefersStrict(c)

	created, err := h.Jobs.Create(request.Context(c), p, r)
	if err != nil {
		return target{}, err
	}
	h.linkEarlierJob(c, created.Earlier)
	linkRetracted(c, created.Retracted)
	warnAboutValues(c, created.Doubts)
	if h.BudgetWarnings != nil {
		warnings := h.BudgetWarnings(p)
		for _, text := range warnings[:min(len(warnings), maxWarnings)] {
			warn(c, text)
		}
	}
	if published, err := h.Definitions.Get(ref); err == nil && published.Record.Notice() != "" {
		c.Set(userapi.DeprecatedHeader, "true")
	}
	return target{p, name, created.ID, h.jobURL(c, name, created.ID)}, nil
}

// prefersStrict reports whether the client wants an error in place of a run limit that the user's account lowers.
func prefersStrict(c *fiber.Ctx) bool {
	return strings.Contains(strings.ToLower(c.Get(userapi.PreferHeader)), userapi.PreferStrict)
}

// maxWarnings limits the headers of an answer. The notes of the job have all warnings.
const maxWarnings = 3

// readJobForm reads a form for a job of a definition, unless its length shows that its files are too large.
func (h *Handlers) readJobForm(
	c *fiber.Ctx, uploads *jobs.Uploads, ref string,
) (form *request.Form, ignored []string, err error) {
	published, err := h.Definitions.Get(ref)
	if err != nil {
		return nil, nil, err
	}
	ofFiles, withFolder := request.JobFileBytes(c)
	if err := uploads.CheckTotal(published.Definition, ofFiles, withFolder); err != nil {
		return nil, nil, err
	}
	return h.Dialect.ReadForm(c, published.Definition, uploads)
}

// warnAboutValues adds a header for each value that was accepted although it looks wrong.
func warnAboutValues(c *fiber.Ctx, doubts []definition.Problem) {
	for _, doubt := range doubts[:min(len(doubts), maxWarnings)] {
		warn(c, doubt.Error())
	}
}

func warn(c *fiber.Ctx, text string) {
	c.Response().Header.Add(userapi.WarningHeader, strings.ReplaceAll(url.PathEscape(text), "%20", " "))
}

// takeSwitch reads a field that is true or false.
func takeSwitch(f *request.Form, name string) (bool, error) {
	text, given, err := f.Take(name)
	if err != nil || !given {
		return false, err
	}
	isOn, err := value.ParseBoolean(text)
	if err != nil {
		return false, httperror.BadRequest(name + " " + err.Error())
	}
	return isOn, nil
}

// linkEarlierJob adds a link to a completed job with the same request, if there is one.
func (h *Handlers) linkEarlierJob(c *fiber.Ctx, earlier *state.Job) {
	if earlier != nil {
		url := h.jobURL(c, earlier.Definition, earlier.Id)
		c.Response().Header.Add(fiber.HeaderLink, fmt.Sprintf(`<%s>; rel="%s"`, url, userapi.RelComputed))
	}
}

// maxRetractedLinks is the maximum number of links to retracted inputs in one answer.
const maxRetractedLinks = 20

// linkRetracted adds links to the provenance of inputs that are retracted.
func linkRetracted(c *fiber.Ctx, retracted []string) {
	for _, entity := range retracted[:min(len(retracted), maxRetractedLinks)] {
		link := request.Base(c) + provformat.Path + "?ID=" + url.QueryEscape(entity)
		c.Response().Header.Add(fiber.HeaderLink, fmt.Sprintf(`<%s>; rel="%s"`, link, userapi.RelRetracted))
	}
}

// readShortForm reads a form with a few short fields and without files.
func readShortForm(c *fiber.Ctx) (*request.Form, error) {
	return request.ParseFormAndQuery(c, request.Limits{Form: 64 << 10, Value: 4 << 10}, nil)
}

// takeRun reads PHASE of a new job. RUN starts the job at once.
func takeRun(f *request.Form) (bool, error) {
	phase, given, err := f.Take("PHASE")
	if err != nil || !given {
		return false, err
	}
	if phase != "RUN" {
		return false, httperror.BadRequest("PHASE of a new job must be RUN; leave it out to start the job later")
	}
	return true, nil
}

// takeJobRequest takes the fields of UWS out of a form. The other fields are the parameters and inputs of the job.
func takeJobRequest(f *request.Form) (jobs.Request, error) {
	var r jobs.Request
	if _, given, err := f.Take("ACTION"); err != nil || given {
		return r, httperror.BadRequest("ACTION is not allowed here; POST ACTION=DELETE to the job's URL")
	}
	settings, err := setting.Take(f.TakeAll)
	if err != nil {
		return r, httperror.BadRequest(err.Error())
	}
	if r.AllowsRetracted, err = takeSwitch(f, userapi.AllowRetractedField); err != nil {
		return r, err
	}
	if r.AllowsRetractedInProject, err = takeSwitch(f, userapi.ProjectCheckedField); err != nil {
		return r, err
	}
	r.Parameters, r.Uploads, r.Values = f.Values, f.Files, settings
	return r, nil
}
