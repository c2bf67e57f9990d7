package jobpage

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/provenance"
	"consort/shared/meter"
	"consort/shared/study"
	"consort/shared/userapi"
)

// stepView is a userapi.Step on a page.
type stepView struct {
	Title, URL string
	Lines      []study.Line

	id string
}

func stepViews(root string, s *userapi.Study) (all []stepView) {
	titles := map[string]string{}
	for _, step := range s.Steps {
		view := stepView{study.Title(&step), root + request.EscapePath("jobs", step.ID), study.Lines(s, &step), step.ID}
		view.nameScripts(s, &step)
		if titles[step.ID] = view.Title; step.Sweep != "" {
			view.URL = root + request.EscapePath("sweeps", step.ID)
		}
		if step.Sweep != "" && step.Rows == 0 { // only some of its jobs are public
			view.URL = ""
		}
		for _, use := range step.Uses {
			view.Lines = append(view.Lines, study.Line{Topic: "input", Text: use.Input + " from the " + cmp.Or(titles[use.Step], "sweep below")})
		}
		all = append(all, view)
	}
	return all
}

// earlierSteps returns the steps behind a job that has gathered a sweep. They are read once for each view.
func (v *jobView) earlierSteps(ctx context.Context, d *jobData, sweeps []provenance.Gathered) ([]stepView, error) {
	if v.steps != nil || sweeps == nil {
		return v.steps, nil
	}
	s, err := v.Studies.Open(ctx, v.user, d.Id)
	if meter.Stopped(err) { // the page for citing says why
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	v.steps = stepViews(v.root, &s.Study)[:max(0, len(s.Steps)-1)]
	return v.steps, nil
}

type citePage struct {
	*userapi.Study
	ID, Root, Cost string
	SoftwareNote   string
	StepViews      []stepView
	MayKeep        bool
	CrateURL       string // of the one job; "" for a sweep
	NeedsLink      bool   // the reader has no access with the command line
	Kept           *userapi.KeptStudy
}

// cite shows how to cite a job or sweep:NAME. A POST keeps its files longer first.
func (h *Handlers) cite(c *fiber.Ctx) error {
	id, err := request.Param(c, "id")
	if err != nil {
		return err
	}
	user, p := request.Principal(c), &citePage{ID: id, Root: page.Root(c)}
	if c.Method() == fiber.MethodPost {
		if p.Kept, err = h.keep(c, id); err != nil {
			return httperror.HideForbidden(err)
		}
	}
	ctx, stop := request.ClientContext(c)
	defer stop()
	s, err := h.Studies.Open(ctx, user, id)
	if err != nil {
		return httperror.HideForbidden(err)
	}
	if p.Kept != nil {
		s.Warnings = p.Kept.Warnings
	}
	p.Study, p.StepViews, p.Cost = &s.Study, stepViews(p.Root, &s.Study), study.CostText(s.Bytes, h.Studies.Quota(user))
	p.SoftwareNote = study.SoftwareNote(&s.Study)
	p.MayKeep = s.Bytes > 0
	if j, err := h.Jobs.Head(ctx, user, "", id); err == nil {
		p.CrateURL = page.Path(c, "rest", j.Definition, j.Id, "rocrate")
		p.NeedsLink = h.needsLink(user, j)
	}
	return h.pages.Send(c, "cite", page.Page{Title: "Cite and keep", Section: "jobs", Content: p})
}

func (h *Handlers) keep(c *fiber.Ctx, id string) (*userapi.KeptStudy, error) {
	form, err := request.ParseForm(c, request.Limits{Form: 4 << 10, Value: 1 << 10}, nil)
	if err != nil {
		return nil, err
	}
	text, _, err := form.Take("days")
	days, numberErr := strconv.ParseUint(strings.TrimSpace(text), 10, 16)
	if errors.Join(err, numberErr) != nil || days == 0 {
		return nil, page.AtField("days", httperror.BadRequest("enter a whole number of days, at least 1"))
	}
	until := h.Studies.WallClock().AddDate(0, 0, int(days))
	return h.Studies.Keep(request.Context(c), request.Principal(c), userapi.KeepStudy{ID: id, Until: until})
}

// nameScripts shows scripts by their files. Documents and crates keep the texts of package study.
func (view *stepView) nameScripts(s *userapi.Study, step *userapi.Step) {
	for _, code := range s.Codes {
		if step.Codes[code.Ref] == 0 || code.Command == "" {
			continue
		}
		if step.Sweep == "" {
			view.Title = "job of " + study.Label(&code)
		}

		name, version := study.SplitRef(code.Ref)
		for i, line := range view.Lines {
			if line.Topic == "code" && strings.HasPrefix(line.Text+" ", name+" "+version+" ") {
				view.Lines[i].Text = study.Label(&code) + line.Text[len(name):]
			}
		}
	}
}
