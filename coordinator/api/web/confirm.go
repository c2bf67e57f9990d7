package web

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/state"
	"consort/shared/uws"
)

// maxSelected is how many jobs one request can abort or delete.
const maxSelected = 200

// confirmPage asks whether to abort or delete jobs. It has the ids of these jobs, so that the answer is about exactly
// what the user saw.
type confirmPage struct {
	Do, Verb string // "delete", "Delete"
	Title    string
	Text     string
	Rows     []row
	Action   string
	Back     string
	Button   string
	Failed   []string // jobs that could not be changed, with the reason
}

// getConfirm shows which jobs will be aborted or deleted.
func (h *Handlers) getConfirm(c *fiber.Ctx) error {
	query, err := request.Query(c)
	if err != nil {
		return err
	}
	do, _, err := query.Single("do")
	if err != nil {
		return err
	}
	var ids []string
	for name, value := range query.All() {
		if name == "job" {
			ids = append(ids, value)
		}
	}
	return h.sendConfirm(c, do, ids, nil)
}

func (h *Handlers) sendConfirm(c *fiber.Ctx, do string, ids []string, failed []string) error {
	if do != "abort" && do != "delete" {
		return httperror.BadRequest("choose what to do with the jobs: abort or delete")
	}
	if len(ids) > maxSelected {
		return httperror.BadRequest(fmt.Sprintf("at most %d jobs can be changed at once", maxSelected))
	}

	l := h.newJobList(c, filters{})
	p := confirmPage{Do: do, Action: l.path("jobs", "confirm"), Back: l.path("jobs"), Failed: failed}
	var list []*state.Job
	active := 0
	for _, id := range ids {
		j, err := h.changeable(request.Context(c), l.user, id)
		if errors.Is(err, errNotChangeable) {
			continue // deleted meanwhile
		}
		if err != nil {
			return err
		}
		ended := uws.Phase(j.Phase).Final()
		if !ended {
			active++
		} else if do == "abort" {
			continue
		}
		list = append(list, j)
	}
	var err error
	if p.Rows, err = l.rows(list); err != nil {
		return err
	}
	p.setTexts(active)
	if len(p.Rows) == 1 {
		p.Back = p.Rows[0].URL
	}
	return h.pages.Send(c, "confirm", page.Page{Title: p.Title, Section: "jobs", Content: p})
}

// errNotChangeable is returned for jobs that do not exist or belong to somebody else.
var errNotChangeable = errors.New("there is no such job")

func (h *Handlers) changeable(ctx context.Context, user auth.Principal, id string) (*state.Job, error) {
	j, err := h.Jobs.Head(ctx, user, "", id)
	if err == nil {
		err = h.Guard.Allow(user, auth.ChangeJob, auth.Job(j))
	}
	if f := httperror.Classify(err); err != nil && (f.Status == http.StatusNotFound || f.Status == http.StatusForbidden) {
		return nil, errNotChangeable
	}
	return j, err
}

func (p *confirmPage) setTexts(active int) {
	n := countJobs(len(p.Rows))
	switch {
	case len(p.Rows) == 0:
		p.Title, p.Text = "Nothing to "+p.Do, "None of the selected jobs can be changed any more."
	case p.Do == "abort":
		p.Title, p.Button = "Abort "+n+"?", "Abort "+n
		p.Text = "Results that the jobs have produced so far are kept where possible. Jobs that have ended are " +
			"not changed."
	default:
		p.Title, p.Button = "Delete "+n+"?", "Delete "+n
		p.Text = "Parameters, results and logs are deleted. This cannot be undone."
		if active > 0 {
			p.Text = fmt.Sprintf("%s not ended and will be aborted first. ", jobsHave(active)) + p.Text
		}
	}
}

func countJobs(n int) string {
	if n == 1 {
		return "1 job"
	}
	return fmt.Sprintf("%d jobs", n)
}

func jobsHave(n int) string {
	if n == 1 {
		return "1 job has"
	}
	return fmt.Sprintf("%d jobs have", n)
}

// postConfirm aborts or deletes the jobs that the user has confirmed.
func (h *Handlers) postConfirm(c *fiber.Ctx) error {
	form, err := request.ParseForm(c, request.Limits{Form: 64 << 10, Value: 1 << 10}, nil)
	if err != nil {
		return err
	}
	do, _, err := form.Take("do")
	if err != nil {
		return err
	}
	ids := form.TakeAll("job")
	if len(ids) > maxSelected || (do != "abort" && do != "delete") {
		return h.sendConfirm(c, do, ids, nil) // explains what is wrong
	}

	ctx, user := request.Context(c), request.Principal(c)
	ids = slices.DeleteFunc(ids, func(id string) bool {
		_, err := h.changeable(ctx, user, id)
		return errors.Is(err, errNotChangeable) // the same form was sent twice
	})
	var failed, left []string
	if do == "delete" {
		if _, err := h.Jobs.DeleteMany(ctx, user, ids); err != nil {
			failed, left = []string{httperror.Classify(err).Message}, ids
		}
	} else {
		for _, id := range ids {
			if err := h.Jobs.Abort(ctx, user, "", id); err != nil {
				failed, left = append(failed, id+": "+httperror.Classify(err).Message), append(left, id)
			}
		}
	}
	if len(failed) > 0 {
		return h.sendConfirm(c, do, left, failed)
	}
	if len(ids) == 1 && do == "abort" {
		return page.SeeOther(c, page.Path(c, "jobs", ids[0]))
	}
	return page.SeeOther(c, page.Path(c, "jobs"))
}
