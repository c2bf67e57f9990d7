package web

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/state"
	"consort/shared/userapi"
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
	Report   []string          // what the last answer has done, if not all that it should
	Lost     *page.LostHistory // of a deletion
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
	if err := checkSelection(do, ids); err != nil {
		return err
	}
	return h.sendConfirm(c, do, ids, nil)
}

func checkSelection(do string, ids []string) error {
	if do != "abort" && do != "delete" {
		return httperror.BadRequest("choose what to do with the jobs: abort or delete")
	}
	if len(ids) > maxSelected {
		return httperror.BadRequest(fmt.Sprintf("at most %d jobs can be changed at once", maxSelected))
	}
	return nil
}

// sendConfirm asks about some jobs. report is what an earlier answer has done, or nil.
func (h *Handlers) sendConfirm(c *fiber.Ctx, do string, ids []string, report []string) error {
	ctx, l := request.Context(c), h.newJobList(c, filters{})
	list, err := h.changeableJobs(ctx, l.user, ids)
	if err != nil {
		return err
	}
	active := slices.DeleteFunc(slices.Clone(list), hasEnded)
	if do == "abort" {
		list = active
	}

	p := confirmPage{Do: do, Action: l.path("jobs", "confirm"), Back: l.path("jobs"), Report: report}
	if p.Rows, err = l.rows(list); err != nil {
		return err
	}
	p.setTexts(len(ids), len(active))
	if len(p.Rows) == 1 {
		p.Back = p.Rows[0].URL
	}
	if do == "delete" && len(list) > 0 {
		lost, err := h.Studies.LostHistory(ctx, l.user, userapi.Deletion{Jobs: jobIDs(list)})
		if err != nil {
			return err
		}
		p.Lost = &page.LostHistory{LostHistory: lost, Root: page.Root(c)}
	}
	return h.pages.Send(c, "confirm", page.Page{Title: p.Title, Section: "jobs", Content: p})
}

// changeableJobs returns the jobs with some ids, without those that do not exist or belong to somebody else.
func (h *Handlers) changeableJobs(ctx context.Context, user auth.Principal, ids []string) ([]*state.Job, error) {
	var list []*state.Job
	for _, id := range ids {
		j, err := h.Jobs.Head(ctx, user, "", id)
		if err == nil {
			err = h.Guard.Allow(user, auth.ChangeJob, auth.Job(j))
		}
		if err == nil {
			list = append(list, j)
		} else if status := httperror.Classify(err).Status; status != http.StatusNotFound && status != http.StatusForbidden {
			return nil, err
		}
	}
	return list, nil
}

func (p *confirmPage) setTexts(selected, active int) {
	n := countJobs(len(p.Rows))
	switch {
	case len(p.Rows) == 0 && p.Report != nil:
		p.Title = "What was done"
	case selected == 0:
		p.Title, p.Text = "Nothing to "+p.Do, "Select jobs in the list first."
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
	if leftOut := selected - len(p.Rows); leftOut > 0 && len(p.Rows) > 0 {
		p.Text += " Left out, because you cannot " + p.Do + " them: " + countJobs(leftOut) + "."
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

// outcome is what a request has done with its jobs.
type outcome struct {
	done    int
	ended   int      // before they could be aborted
	missing int      // deleted already, or not the user's
	left    []string // ids of the jobs that an error has affected
	errors  []string
}

// report describes the outcome in sentences.
func (o *outcome) report(do string) []string {
	done := map[string]string{"abort": "aborted", "delete": "deleted"}[do]
	all := o.done + o.ended + o.missing + len(o.left)
	lines := []string{fmt.Sprintf("You have %s %d of %s.", done, o.done, countJobs(all))}
	if o.ended > 0 {
		lines = append(lines, jobsHave(o.ended)+" already ended.")
	}
	if o.missing > 0 {
		lines = append(lines, "Already deleted, or not yours: "+countJobs(o.missing)+".")
	}
	return append(lines, o.errors...)
}

// postConfirm aborts or deletes the jobs that the user has confirmed. Unless that works for all of them, it answers with
// what was done, and asks again about the jobs that are left.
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
	if err := checkSelection(do, ids); err != nil {
		return err
	}
	ids = slices.Compact(slices.Sorted(slices.Values(ids)))

	ctx, user := request.Context(c), request.Principal(c)
	list, err := h.changeableJobs(ctx, user, ids)
	if err != nil {
		return err
	}
	o := &outcome{missing: len(ids) - len(list)}
	if do == "delete" {
		h.deleteJobs(ctx, user, list, o)
	} else {
		h.abortJobs(ctx, user, list, o)
	}

	switch {
	case o.done < len(ids):
		return h.sendConfirm(c, do, o.left, o.report(do))
	case len(ids) == 1 && do == "abort":
		return page.SeeOther(c, page.Path(c, "jobs", ids[0]))
	}
	return page.SeeOther(c, page.Path(c, "jobs"))
}

func (h *Handlers) deleteJobs(ctx context.Context, user auth.Principal, list []*state.Job, o *outcome) {
	ids := jobIDs(list)
	deleted, err := h.Jobs.DeleteMany(ctx, user, ids)
	o.done = len(deleted)
	if err == nil {
		o.missing += len(ids) - len(deleted)
		return
	}
	o.left = slices.DeleteFunc(ids, func(id string) bool { return slices.Contains(deleted, id) })
	o.errors = []string{"The deletion of " + countJobs(len(o.left)) + " is not confirmed: " + httperror.Classify(err).Message}
}

func (h *Handlers) abortJobs(ctx context.Context, user auth.Principal, list []*state.Job, o *outcome) {
	for _, before := range list {
		var after *state.Job
		err := h.Jobs.Abort(ctx, user, "", before.Id)
		if err == nil {
			after, err = h.Jobs.Head(ctx, user, "", before.Id)
		}
		switch {
		case err != nil:
			o.left = append(o.left, before.Id)
			o.errors = append(o.errors, "The abort of "+before.Id+" is not confirmed: "+httperror.Classify(err).Message)
		case hasEnded(before) || uws.Phase(after.Phase) != uws.Aborted:
			o.ended++
		default:
			o.done++
		}
	}
}

func hasEnded(j *state.Job) bool { return uws.Phase(j.Phase).Final() }

func jobIDs(list []*state.Job) (ids []string) {
	for _, j := range list {
		ids = append(ids, j.Id)
	}
	return ids
}
