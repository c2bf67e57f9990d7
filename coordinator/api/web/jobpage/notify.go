package jobpage

import (
	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/setting"
	"consort/shared/userapi"
)

// notifyFact is what the owner gets when the job is done, with a button that changes it.
type notifyFact struct{ Text, URL, Value, Button string }

func (v *jobView) notifyFact(d *jobData) *notifyFact {
	if d.phase().Final() || d.Owner != v.user.Owner() {
		return nil
	}
	f := &notifyFact{URL: v.path("jobs", d.Id, "notify"), Value: userapi.NotifyNone, Button: "Cancel"}
	switch isWaiting := d.NoticeUs == 0; {
	case isWaiting && d.Notify == state.NotifyMail:
		f.Text = "You get an email."
	case isWaiting && d.Notify == state.NotifyWebhook:
		f.Text = "Your webhook is called."
	case v.Jobs.NotifyProblem(v.user, state.NotifyMail) == "":
		f.Value, f.Button = state.NotifyMail, "Mail me"
	default:
		return nil
	}
	return f
}

// postNotify changes what the owner gets when the job is done.
func (h *Handlers) postNotify(c *fiber.Ctx) error {
	j, err := h.readJob(c)
	if err != nil {
		return err
	}
	form, err := request.ParseForm(c, request.Limits{Form: 4 << 10, Value: 1 << 10}, nil)
	if err != nil {
		return err
	}
	value, _, err := form.Take(setting.NotifyField)
	if err != nil {
		return err
	}
	if value == "" {
		return httperror.BadRequest("choose what you get when the job is done")
	}
	notify := userapi.ParseNotify(value)
	change := jobs.Request{Values: setting.Values{Notify: &notify}}
	_, err = h.Jobs.Update(request.Context(c), request.Principal(c), "", j.Id, change)
	if err != nil {
		return err
	}
	return page.SeeOther(c, page.Path(c, "jobs", j.Id))
}
