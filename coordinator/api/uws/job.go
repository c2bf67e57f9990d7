package uws

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/setting"
	"consort/shared/usertext"
	"consort/shared/uws"
)

// getJob answers with the job document. With WAIT it first waits until the phase changes or the time is over (UWS 1.1,
// section 2.2.1.1).
func (h *Handlers) getJob(c *fiber.Ctx) error {
	t, err := h.readTarget(c)
	if err != nil {
		return err
	}
	query, err := request.Query(c)
	if err != nil {
		return err
	}
	wait, err := uws.ParseWaitQuery(query.All())
	if err != nil {
		return err
	}

	ctx := request.Context(c)
	j, err := h.Jobs.Wait(ctx, t.Principal, t.list, t.id, wait.Phase, waitTimeout(wait))
	if errors.Is(err, jobs.ErrBusy) {
		// UWS allows an early answer, and then clients repeat the request. Few of them expect a 503 here.
		j, err = h.Jobs.Get(ctx, t.Principal, t.list, t.id)
	}
	if err != nil {
		return err
	}
	document, err := h.document(c, j, t.url)
	if err != nil {
		return err
	}
	const usualSize = 1536 // bytes
	return h.sendXML(c, uws.AppendJob(make([]byte, 0, usualSize), document))
}

func waitTimeout(w uws.Wait) time.Duration {
	if w.Seconds == uws.Forever {
		return jobs.MaxWait
	}
	return min(time.Duration(w.Seconds)*time.Second, jobs.MaxWait)
}

// postJob deletes a job if ACTION=DELETE is in the form, for clients that cannot send DELETE.
func (h *Handlers) postJob(c *fiber.Ctx) error {
	_, t, err := h.readHead(c)
	if err != nil {
		return err
	}
	form, err := readShortForm(c)
	if err != nil {
		return err
	}
	action, _, err := form.Take("ACTION")
	if err != nil {
		return err
	}
	if action != "DELETE" {
		return httperror.BadRequest("only ACTION=DELETE is allowed here; POST to /phase or /parameters to change the job")
	}
	warnAboutFields(c, form.Names())
	return h.deleteAndRedirect(c, t)
}

func (h *Handlers) deleteJob(c *fiber.Ctx) error {
	t, err := h.readTarget(c)
	if err != nil {
		return err
	}
	return h.deleteAndRedirect(c, t)
}

func (h *Handlers) deleteAndRedirect(c *fiber.Ctx, t target) error {
	if err := h.Jobs.Delete(request.Context(c), t.Principal, t.list, t.id); err != nil {
		return err
	}
	return response.SeeOther(c, h.Dialect.ListURL(c, t.list))
}

func (h *Handlers) postPhase(c *fiber.Ctx) error {
	j, t, err := h.readHead(c)
	if err != nil {
		return err
	}
	form, err := readShortForm(c)
	if err != nil {
		return err
	}
	phase, _, err := form.Take("PHASE")
	if err != nil {
		return err
	}
	if phase != "RUN" && phase != "ABORT" {
		return httperror.BadRequest("PHASE must be RUN or ABORT")
	}

	if phase == "RUN" {
		if err := h.applyOtherFields(c, j, t, form); err != nil {
			return err
		}
	}
	warnAboutFields(c, form.Names())
	return h.changePhase(c, t, phase)
}

// changePhase runs or aborts a job, and answers. Other phases change nothing.
func (h *Handlers) changePhase(c *fiber.Ctx, t target, phase string) (err error) {
	switch phase {
	case "RUN":
		err = h.Jobs.Run(request.Context(c), t.Principal, t.list, t.id)
	case "ABORT":
		err = h.Jobs.Abort(request.Context(c), t.Principal, t.list, t.id)
	case "":
	default:
		warn(c, "PHASE has no effect; it must be RUN or ABORT")
	}
	if err != nil {
		return err
	}
	return response.SeeOther(c, t.url)
}

// applyOtherFields takes the values and settings out of a form that was sent to another route than /parameters, and
// gives them to a draft. Otherwise it would run without them. Unknown fields stay, because clients send some.
func (h *Handlers) applyOtherFields(c *fiber.Ctx, j *state.Job, t target, form *request.Form) error {
	if uws.Phase(j.Phase) != uws.Pending || len(form.Values) == 0 {
		return nil
	}
	d, err := h.Definitions.OfJob(j.Definition, j.DefinitionVersion)
	if err != nil {
		return err
	}
	known := request.Pairs{}.Form()
	for _, sent := range form.Names() {
		name := h.Dialect.Parameter(d, sent)
		isValue := d.Parameter(name) != nil || d.Input(name) != nil || d.SODAField(name) != nil
		if isValue || setting.Find(strings.ToUpper(name)) != nil ||
			strings.HasPrefix(strings.ToLower(name), definition.ResourcePrefix) {
			for _, value := range form.TakeAll(sent) {
				known.Add(name, value)
			}
		}
	}
	if len(known.Values) == 0 {
		return nil
	}
	return h.updateFromForm(c, t, known)
}

// warnAboutFields names the fields of a request that were not used.
func warnAboutFields(c *fiber.Ctx, names []string) {
	if len(names) > 0 {
		warn(c, "these fields have no effect here: "+usertext.Clip(strings.Join(names, ", "), 200))
	}
}

func (h *Handlers) postDuration(c *fiber.Ctx) error { return h.postField(c, setting.RunLimitField) }

func (h *Handlers) postDestruction(c *fiber.Ctx) error { return h.postField(c, setting.DestroyField) }

// postField changes one field of a job.
func (h *Handlers) postField(c *fiber.Ctx, name string) error {
	j, t, err := h.readHead(c)
	if err != nil {
		return err
	}
	form, err := readShortForm(c)
	if err != nil {
		return err
	}
	value, given, err := form.Take(name)
	if err != nil {
		return err
	}
	if !given {
		return httperror.BadRequest(name + " is missing")
	}
	var r jobs.Request
	if err := setting.Find(name).Set(&r.Values, []string{value}); err != nil {
		return httperror.BadRequest(err.Error())
	}
	phase := takePhase(form)
	if err := h.applyOtherFields(c, j, t, form); err != nil {
		return err
	}
	if err := h.updateJob(c, t, r); err != nil {
		return err
	}
	warnAboutFields(c, form.Names())
	return h.changePhase(c, t, phase)
}

// takePhase reads the PHASE that comes with a change of a job. Some clients send it both in the query and in the body.
func takePhase(form *request.Form) string {
	return strings.Join(slices.Compact(form.TakeAll("PHASE")), ",")
}

func (h *Handlers) updateJob(c *fiber.Ctx, t target, r jobs.Request) error {
	r.LowersRunLimit = !prefersStrict(c)
	updated, err := h.Jobs.Update(request.Context(c), t.Principal, t.list, t.id, r)
	if err != nil {
		return err
	}
	linkRetracted(c, updated.Retracted)
	warnAboutValues(c, updated.Doubts)
	return nil
}
