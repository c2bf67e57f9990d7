package sweeppage

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/jobs"
	"consort/coordinator/sweeps"
	"consort/shared/definition"
	"consort/shared/setting"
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
	HasRetracted bool // a retry was refused because of a retracted input

	Do, Title, Name, Progress string
	Action, Back              string
	Problems                  []string
	Dependents                []neighbour
	KeptUntil                 time.Time
	Readers                   []reader
	Where                     []string // of a retry
	Rows                      string
	Fields                    []retryField

	WhyNot string // the page cannot make this change

	Lost *page.LostHistory // of a deletion
}

// reader is a user or group with which a sweep is shared. The field with its name ends that.
type reader struct{ Title, Field, Name string }

const versionField = "form.version"

// retryField is a value that a retry can change.
type retryField struct{ Name, Title, About, Unit, Value, Has string }

func (h *Handlers) getChange(c *fiber.Ctx, name string) error {
	v, err := h.open(c)
	if err != nil {
		return err
	}
	return v.sendChange(c, name, nil, nil)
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
	v.options["where"] = form.TakeAll("form.where")
	err = do(v, request.Context(c), form)
	switch status := httperror.Classify(err).Status; {
	case err != nil && (status == http.StatusBadRequest || status == http.StatusUnprocessableEntity):
		c.Status(status)
		return v.sendChange(c, name, form, err)
	case err != nil:
		return err
	case name == "delete":
		return page.SeeOther(c, v.path("jobs"))
	case name == "share":
		return page.SeeOther(c, v.below(name))
	}
	return page.SeeOther(c, v.home())
}

// sendChange answers with the page of a change. After a refusal, it has the problem and what the user has typed.
func (v *sweepView) sendChange(c *fiber.Ctx, name string, typed *request.Form, refusal error) error {
	right := auth.ChangeJob
	if name == "share" {
		right = auth.ShareJob
	}
	if err := v.Guard.Allow(v.user, right, auth.Sweep(v.Record)); err != nil {
		return err
	}
	_, dependents, err := v.Sweeps.Chain(v.user, v.Record)
	if err != nil {
		return err
	}
	p := &changePage{
		Do: name, Title: strings.ToUpper(name[:1]) + name[1:] + " " + v.Record.Name, Name: v.Record.Name,
		Progress: page.SweepProgress(v.Record), Action: v.below(name), Back: v.home(), Problems: problemTexts(refusal),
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
	if name == "retry" {
		isRetracted := func(problem definition.Problem) bool { return problem.Retracted }
		p.HasRetracted = slices.ContainsFunc(httperror.Problems(refusal), isRetracted)
		if err := v.addRetry(p, typed); err != nil {
			return err
		}
	}
	return v.pages.Send(c, "change", page.Page{Title: p.Title, Section: "jobs", Content: p})
}

func problemTexts(err error) (all []string) {
	for _, p := range httperror.Problems(err) {
		if p.Name == "" {
			all = append(all, page.Sentence(p.Why))
		} else {
			all = append(all, p.Error())
		}
	}
	return all
}

// addRetry adds the number of rows of a retry, and a field for each value that it can change.
func (v *sweepView) addRetry(p *changePage, typed *request.Form) error {
	rows, err := v.Select(v.options["where"])
	if err != nil {
		return err
	}
	rows = slices.DeleteFunc(rows, func(row int) bool { return !v.Row(row).HasFailed() })
	p.Where, p.Rows = v.options["where"], page.Count(len(rows), "row")

	add := func(f retryField, usual string) {
		if f.Has = v.valueOf(f.Name, rows, usual); typed != nil {
			f.Value = strings.Join(typed.Values[f.Name], " ")
		}
		p.Fields = append(p.Fields, f)
	}
	d, about := v.Definition, "The change also applies to rows that start later."
	if newer := v.Definitions.Newer(v.user, d.Name, d.Version); newer != "" {
		about = "The newer version " + newer + " exists. " + about
	}
	if d.OwnSite().InPlace != nil {
		p.WhyNot = sweeps.InPlaceAdvice(v.Record.Name)
	}
	if d.IsLeftToSlurm() { // its limits are signed options
		return nil
	}
	if !d.IsPrivate() {
		add(retryField{Name: versionField, Title: "Version of the code", About: about}, d.Version)
	}
	if typed != nil && !d.IsPrivate() { // its parameters can be needed
		if next, err := v.Definitions.Find(v.user, d.Name+"@"+cmp.Or(p.Fields[0].Value, d.Version)); err == nil {
			d = next.Definition
		}
	}
	for _, parameter := range d.Parameters {
		if !parameter.Secret && !parameter.Multiplicity.Many() && !d.IsPrivate() {
			title := cmp.Or(parameter.Title, parameter.Name)
			add(retryField{Name: parameter.Name, Title: title, About: parameter.Description, Unit: parameter.Unit}, "")
		}
	}
	for _, kind := range definition.ResourceKinds {
		if usual, _, _ := kind.Limits(d.Limits); !kind.IsFixed(d.Limits) {
			add(retryField{Name: kind.Field(), Title: kind.Title, About: kind.Allowed(d.Limits)}, usual)
		}
	}
	add(retryField{Name: setting.RunLimitField, Title: "Time limit", About: "At most " + d.Duration.Max.Text()}, "")
	return nil
}

// valueOf returns the value that some rows have for a name.
func (v *sweepView) valueOf(name string, rows []int, usual string) string {
	if c := findColumn(v.columns(), name); c != nil && len(rows) > 0 {
		if slices.ContainsFunc(rows, func(row int) bool { return c.Cell(row) != c.Cell(rows[0]) }) {
			return "varies"
		}
		return c.Cell(rows[0])
	}
	for _, p := range v.View().Values {
		if p.Name == name {
			return strings.Join(p.Values, " ")
		}
	}
	return usual
}

// retry gives new jobs to failed rows. Each field of the form that is not empty changes a value.
func (v *sweepView) retry(ctx context.Context, form *request.Form) error {
	r := userapi.RetrySweep{Where: v.options["where"], Values: map[string][]string{}, Settings: map[string][]string{}}
	for name, values := range form.Values {
		switch text := strings.TrimSpace(values[0]); {
		case text == "":
		case name == "form.retracted":
			r.AllowRetracted = true
		case name == versionField:
			r.Version = text
		case name == setting.AvoidSiteField:
			r.Settings[name] = append(slices.Clone(v.Settings()[name]), text)
		case name == setting.RunLimitField:
			limit, typed := setting.Find(name), new(setting.Values)
			if err := limit.SetTyped(typed, text); err != nil {
				return httperror.BadRequest("the time limit " + err.Error())
			}
			if most := v.Definition.Duration.Max; *typed.RunLimit > int64(most.Std().Seconds()) {
				return httperror.BadRequest("the time limit must be at most " + most.Text())
			}
			r.Settings[name] = limit.Texts(typed)
		default:
			r.Values[name] = values
		}
	}
	_, err := v.Sweeps.Retry(ctx, v.user, v.Record.Id, r)
	return err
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

func (v *sweepView) keep(ctx context.Context, form *request.Form) (err error) {
	var until time.Time
	if text := strings.TrimSpace(strings.Join(form.TakeAll("until"), "")); text != "" {
		if until, err = value.ParseTime(text); err != nil {
			return httperror.BadRequest(fmt.Sprintf("the date %.40q %s", text, err))
		}
	}
	return v.Sweeps.Keep(ctx, v.user, v.Record.Id, until)
}

func (v *sweepView) share(ctx context.Context, form *request.Form) error {
	names := func(field string) []string {
		return strings.Fields(strings.Join(form.TakeAll(field), " "))
	}
	return v.Sweeps.Share(ctx, v.user, v.Record.Id, jobs.ShareChange{
		AddUsers: names("user"), AddGroups: names("group"),
		RemoveUsers: names("remove-user"), RemoveGroups: names("remove-group"),
	})
}
