package jobpage

import (
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/studies"
	"consort/shared/userapi"
)

// planPage shows an owner what becomes public, and asks for the confirmation. It also offers the withdrawal.
type planPage struct {
	Plan     *userapi.PublicPlan // nil for a user who can only withdraw the result
	JobURL   string
	IsPublic bool
	Named    string // the files that the owner has named, one on a line
	Changed  bool   // the form has asked for something else than the list showed
}

func (h *Handlers) getPlan(c *fiber.Ctx) error {
	id, err := request.Param(c, "id")
	if err != nil {
		return err
	}
	return h.sendPlan(c, id, userapi.MakePublic{}, false)
}

// postPlan shows the list for the fields author, title, file and files. With confirm, it makes the job public.
func (h *Handlers) postPlan(c *fiber.Ctx) error {
	id, err := request.Param(c, "id")
	if err != nil {
		return err
	}
	r, err := readPlanForm(c)
	if err != nil {
		return err
	}
	if r.Confirmation == "" {
		return h.sendPlan(c, id, r, false)
	}

	_, err = h.Studies.MakePublic(request.Context(c), request.Principal(c), id, r)
	if errors.Is(err, studies.ErrUnconfirmed) {
		c.Status(http.StatusConflict)
		return h.sendPlan(c, id, r, true)
	}
	if err != nil {
		return err
	}
	return page.SeeOther(c, page.Path(c, "public", id))
}

func readPlanForm(c *fiber.Ctx) (r userapi.MakePublic, _ error) {
	form, err := request.ParseForm(c, request.Limits{Form: 256 << 10, Value: 64 << 10}, nil)
	if err != nil {
		return r, err
	}

	lines := ""
	fields := map[string]*string{"author": &r.Author, "title": &r.Title, "confirm": &r.Confirmation, "files": &lines}
	for name, field := range fields {
		if *field, _, err = form.Take(name); err != nil {
			return r, err
		}
	}
	r.Files = slices.AppendSeq(form.TakeAll("file"), strings.Lines(lines))
	r.Files = slices.DeleteFunc(r.Files, func(line string) bool { return strings.TrimSpace(line) == "" })
	return r, nil
}

func (h *Handlers) sendPlan(c *fiber.Ctx, id string, r userapi.MakePublic, hasChanged bool) error {
	ctx, user := request.Context(c), request.Principal(c)
	if _, err := h.Jobs.Sharing(ctx, user, id); err != nil {
		return err
	}
	result, err := h.Studies.PublicResult(ctx, id)
	if err != nil && !errors.Is(err, command.ErrNotFound) {
		return err
	}

	p := &planPage{JobURL: page.Path(c, "jobs", id), IsPublic: err == nil && result.Withdrawn.IsZero(), Changed: hasChanged}
	p.Plan, err = h.Studies.PlanPublic(ctx, user, id, r)
	canOnlyWithdraw := p.IsPublic && errors.Is(err, auth.ErrForbidden)
	if err != nil && !canOnlyWithdraw {
		return err
	}
	if p.Plan != nil {
		p.Named = strings.Join(p.Plan.Result.Files, "\n")
	}
	return h.pages.Send(c, "publish", page.Page{Title: "Public result", Section: "jobs", Content: p})
}

func (h *Handlers) postWithdraw(c *fiber.Ctx) error {
	id, err := request.Param(c, "id")
	if err != nil {
		return err
	}
	if err := h.Studies.Withdraw(request.Context(c), request.Principal(c), id); err != nil {
		return err
	}
	return page.SeeOther(c, page.Path(c, "public", id))
}
