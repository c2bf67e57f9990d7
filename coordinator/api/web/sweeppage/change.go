package sweeppage

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/jobs"
	"consort/shared/userapi"
	"consort/shared/value"
)

// change is something that a user does to a sweep. Its name is the end of the address of its page.
type change func(v *sweepView, ctx context.Context, form *request.Form) error

var changes = map[string]change{
	"retry":  (*sweepView).retry,
	"abort":  (*sweepView).abort,
	"pause":  (*sweepView).pause,
	"resume": (*sweepView).resume,
	"delete": (*sweepView).remove,
	"keep":   (*sweepView).keep,
	"share":  (*sweepView).share,
}

// changePage asks before a change.
type changePage struct {
	Do, Title, Name, Progress string
	Action, Back              string
	Dependents                []neighbour
	KeptUntil                 time.Time
	Readers                   []reader

	Lost *page.LostHistory // of a deletion
}

// reader is a user or group with which a sweep is shared. The field with its name ends that.
type reader struct{ Title, Field, Name string }

func (h *Handlers) getChange(c *fiber.Ctx, name string) error {
	v, err := h.open(c)
	if err != nil {
		return err
	}
	return v.sendChange(c, name)
}

func (h *Handlers) postChange(c *fiber.Ctx, name string, do change) error {
	v, err := h.open(c)
	if err != nil {
		return err
	}
	form, err := request.ParseForm(c, request.FormLimits(), nil)
	if err != nil {
		return err
	}
	switch err := do(v, request.Context(c), form); {
	case err != nil:
		return err
	case name == "delete":
		return page.SeeOther(c, v.path("jobs"))
	case name == "share":
		return page.SeeOther(c, v.below(name))
	}
	return page.SeeOther(c, v.home())
}

// sendChange answers with the page of a change.
func (v *sweepView) sendChange(c *fiber.Ctx, name string) error {
	right := auth.ChangeJob
	if name == "share" {
		right = auth.ShareJob
	}
	if err := v.Guard.Allow(v.user, right, auth.Sweep(v.Record)); err != nil {
		return err
	}
	if name == "retry" {
		return v.sendRetry(c)
	}
	_, dependents, err := v.Sweeps.Chain(v.user, v.Record)
	if err != nil {
		return err
	}
	p := &changePage{
		Do: name, Title: strings.ToUpper(name[:1]) + name[1:] + " " + v.Record.Name, Name: v.Record.Name,
		Progress: page.SweepProgress(v.Record), Action: v.below(name), Back: v.home(),
		Dependents: v.neighbours(dependents), KeptUntil: v.View().Destruction,
	}
	if name == "delete" {
		lost, err := v.Studies.LostHistory(request.Context(c), v.user, userapi.Deletion{Sweep: v.Record.Id})
		if err != nil {
			return err
		}
		p.Lost = &page.LostHistory{LostHistory: lost, Root: page.Root(c)}
	}
	for _, r := range v.Record.Sharing.Readers() {
		p.Readers = append(p.Readers, reader{r.Kind() + " " + r.Name, "remove-" + r.Kind(), r.Name})
	}
	return v.pages.Send(c, "change", page.Page{Title: p.Title, Section: "jobs", Content: p})
}

func (v *sweepView) abort(ctx context.Context, _ *request.Form) error {
	return v.Sweeps.Abort(ctx, v.user, v.Record.Id)
}

func (v *sweepView) pause(ctx context.Context, _ *request.Form) error {
	return v.Sweeps.Pause(ctx, v.user, v.Record.Id)
}

func (v *sweepView) resume(ctx context.Context, _ *request.Form) error {
	return v.Sweeps.Resume(ctx, v.user, v.Record.Id, userapi.SweepLimits{})
}

func (v *sweepView) remove(ctx context.Context, _ *request.Form) error {
	return v.Sweeps.Delete(ctx, v.user, v.Record.Id)
}

func (v *sweepView) keep(ctx context.Context, form *request.Form) error {
	if err := v.Guard.Allow(v.user, auth.ChangeJob, auth.Sweep(v.Record)); err != nil {
		return err
	}
	until, err := v.readUntil(strings.TrimSpace(strings.Join(form.TakeAll("until"), "")))
	if err != nil {
		return page.AtField("until", httperror.BadRequest(err.Error()))
	}
	return page.AtField("until", v.Sweeps.Keep(ctx, v.user, v.Record.Id, until))
}

// readUntil refuses a date at which the files would not be deleted. An empty text gives the zero time.
func (v *sweepView) readUntil(text string) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	until, err := value.ParseTime(text)
	if err != nil {
		return until, fmt.Errorf("the date %.40q %w", text, err)
	}

	view, most := v.View(), v.Definition.Retention.Max.Std()
	switch latest := view.Ended.Add(most); {
	case until.After(time.Now()) && until.Before(view.Destruction):
		return until, fmt.Errorf("the files are already kept until %s", view.Destruction.UTC().Format(time.DateOnly))
	case most > 0 && !view.Ended.IsZero() && until.After(latest):
		return until, fmt.Errorf("the code keeps files at most until %s", latest.UTC().Format(time.DateOnly))
	}
	return until, nil
}

func (v *sweepView) share(ctx context.Context, form *request.Form) error {
	if err := v.Guard.Allow(v.user, auth.ShareJob, auth.Sweep(v.Record)); err != nil {
		return err
	}
	field := "user" // each form of the page has one field
	if form.Values["group"] != nil {
		field = "group"
	}
	names := func(field string) []string {
		return strings.Fields(strings.Join(form.TakeAll(field), " "))
	}
	change := jobs.ShareChange{
		AddUsers: names("user"), AddGroups: names("group"),
		RemoveUsers: names("remove-user"), RemoveGroups: names("remove-group"),
	}

	switch {
	case len(change.RemoveUsers)+len(change.RemoveGroups) > 0:
		return v.Sweeps.Share(ctx, v.user, v.Record.Id, change)
	case len(change.AddUsers)+len(change.AddGroups) == 0:
		return page.AtField(field, httperror.BadRequest("enter the name of a "+field))
	case slices.Contains(change.AddUsers, v.Record.Owner):
		return page.AtField(field, httperror.BadRequest(v.Record.Owner+" owns the sweep, and can always read it"))
	}
	return page.AtField(field, v.Sweeps.Share(ctx, v.user, v.Record.Id, change))
}
