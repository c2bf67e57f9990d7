package jsonapi

import (
	"net/http"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/content"
	"consort/coordinator/definitions"
	"consort/coordinator/jobs"
	"consort/coordinator/scheduler"
	"consort/coordinator/shape"
	"consort/shared/siteapi"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// getWhy answers with what a job waits for. Only a queued job has answers of sites.
func (h *Handlers) getWhy(c *fiber.Ctx) error {
	j, err := h.readJob(c)
	if err != nil {
		return httperror.HideForbidden(err)
	}
	why := userapi.Why{
		ID: j.Id, Phase: j.Phase, Reason: h.Scheduler.Explain(j.Job),
		SiteAnswers: userapi.SiteAnswers{Sites: []userapi.SiteAnswer{}},
	}
	if j.Phase != string(uws.Queued) {
		return c.JSON(why)
	}

	if !j.AttemptOpen {
		why.Place = placeView(h.Scheduler.Place(request.Principal(c), j.Job))
	}
	if wait, isWaiting := h.Scheduler.BatchWait(j.Job); isWaiting {
		why.Batch = &userapi.BatchWait{Site: j.Site, Seconds: int64(wait.Round(time.Second).Seconds())}
	}
	why.SiteAnswers = h.siteAnswers(request.Principal(c), j)
	return c.JSON(why)
}

func placeView(p *scheduler.Place) *userapi.Place {
	if p == nil {
		return nil
	}
	view := &userapi.Place{
		Text: p.Text(), Before: p.Before, Group: p.Group, GroupFirst: p.Groups == 0, OwnerFirst: p.Owners == 0,
		KeptAt: p.Site, KeptFrom: utc(p.From),
	}
	if p.ShowsOthers {
		view.Groups, view.Owners = &p.Groups, &p.Owners
	}
	return view
}

func utc(t time.Time) time.Time {
	if t.IsZero() {
		return t
	}
	return t.UTC()
}

// siteAnswers returns what the sites answer to a job, and how long such jobs wait there.
func (h *Handlers) siteAnswers(p auth.Principal, j *jobs.Job) userapi.SiteAnswers {
	answers, advice := h.Scheduler.Answers(p, j)
	waits := h.Jobs.UsualWaits(j.Job.Definition, shape.Resources(j.Spec.Resources))
	list := userapi.SiteAnswers{Sites: make([]userapi.SiteAnswer, len(answers)), Advice: advice}
	for i := range answers {
		a := &answers[i]
		view := userapi.SiteAnswer{Site: a.Site, Accepts: a.Refusal == nil, Text: a.Text()}
		if a.Refusal != nil {
			view.Rule = string(a.Refusal.Rule)
			view.Needs, view.Allows = a.Refusal.Values()
		} else {
			view.Free, view.Total, view.KeptUntil = roomView(a.Free), roomView(a.Total), utc(a.KeptUntil)
			view.Start = a.Start
			view.Queue = (*userapi.QueueStatus)(a.Queue)
			if w, known := waits[a.Site]; known {
				view.Wait = &userapi.UsualWait{
					MedianSeconds: w.Median.Seconds(), MostSeconds: w.Most.Seconds(), Jobs: w.Jobs,
				}
			}
		}
		list.Sites[i] = view
	}
	return list
}

func roomView(c siteapi.Capacity) *userapi.Room {
	return &userapi.Room{Slots: c.Slots, Cores: c.Cores, GPUs: c.GPUs, MemoryBytes: c.MemoryBytes}
}

// maxTrial limits the body of a trial: the fields of the largest form, each character written as an escape of JSON.
const maxTrial = 6 << 20

// checkJob checks a job that is not created, and answers with what the sites say to it.
func (h *Handlers) checkJob(c *fiber.Ctx) error {
	name, err := request.Param(c, "name")
	if err != nil {
		return err
	}
	p := request.Principal(c)
	published, err := h.Definitions.Find(p, name)
	if err != nil {
		return err
	}
	var t userapi.Trial
	if err := request.JSON(c, maxTrial, &t); err != nil {
		return err
	}

	return h.answerTrial(c, published, &t)
}

func (h *Handlers) answerTrial(c *fiber.Ctx, published *definitions.Published, t *userapi.Trial) error {
	p := request.Principal(c)
	r, err := trialRequest(t)
	if err != nil {
		return err
	}
	r.AllowsRetracted = true                  // the answer has a warning
	isStored := published.Record.Digest != "" // else it is a script, whose rows are checked later
	doubts, err := h.Jobs.Check(request.Context(c), p, published, r, isStored)
	if err != nil {
		return err
	}
	if published.Closed != "" {
		return &httperror.Error{Status: http.StatusForbidden, Code: "closed", Message: published.Closed}
	}
	r.Parameters = h.Jobs.ResolveLinks(request.Context(c), p, published.Definition, r.Parameters)
	planned := h.Jobs.Plan(p, published, r)
	answers := h.siteAnswers(p, planned)
	if greatest := h.Jobs.AccountRunLimit(p.Owner(), published.Definition, planned.Spec.SiteChoice.GetWanted()); greatest > 0 {
		answers.AccountRunLimitSeconds, answers.RunLimitSeconds = greatest, planned.RunLimitSeconds
	}
	for _, doubt := range doubts {
		answers.Warnings = append(answers.Warnings, doubt.Error())
	}
	answers.Warnings, answers.Budgets = append(answers.Warnings, h.Usage.Warnings(p)...), h.Usage.InForce(p)
	return c.JSON(answers)
}

func trialRequest(t *userapi.Trial) (r jobs.Request, err error) {
	if r.Parameters, r.Values, err = t.Split(); err != nil {
		return r, httperror.BadRequest(err.Error())
	}
	for _, u := range t.Uploads {
		r.Uploads = append(r.Uploads, jobs.Upload{Name: u.Input, FileName: u.FileName, Content: content.File{Size: u.Size}})
	}
	return r, nil
}
