package jobpage

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/uws"
)

// sharePanel shows the owner of a job who else can read it. It is not live, so that nothing changes while the owner
// types.
type sharePanel struct {
	Action          string // with the fragment of the panel, so that the browser shows what the server answers there
	Readers         []shareReader
	Links           []*linkPanel // the newest first
	Days, MaxDays   int          // of a new link
	OffersTransfers bool         // results stay at their site
	New             *newLink     // nil unless the request has made one

	IsPublic                bool
	PublishURL, PublishText string // "" if the user can neither make the job public nor withdraw it
}

// newLink is a link with its address, which is shown only once.
type newLink struct{ ID, URL string }

// shareReader is a user, a group, or everybody with a link. The field with its value ends the sharing.
type shareReader struct {
	Name         string
	Until        time.Time // zero: no end
	Field, Value string
}

// sharePanel returns the panel, nil for users who may not share the job.
func (v *jobView) sharePanel(c *fiber.Ctx, d *jobData) *sharePanel {
	if v.Guard.Allow(v.user, auth.ShareJob, auth.Job(d.Job.Job)) != nil {
		return nil
	}
	p := &sharePanel{
		Action: v.path("jobs", d.Id, "share") + "#share", Days: jobs.DefaultLinkDays, MaxDays: jobs.MaxLinkDays,
	}
	p.OffersTransfers = jobs.Unsent(d.Id, d.Results.GetOutputs()...) != nil
	v.offerPublishing(p, d)
	for _, r := range d.Sharing.Readers() {
		if r.IsGroup {
			p.Readers = append(p.Readers, shareReader{Name: "Group " + r.Name, Field: "remove-group", Value: r.Name})
		} else {
			p.Readers = append(p.Readers, shareReader{Name: "User " + r.Name, Field: "remove-user", Value: r.Name})
		}
	}
	for _, l := range d.Sharing.GetLinks() {
		if panel := v.linkPanel(c, d, l); panel != nil {
			p.Links = slices.Insert(p.Links, 0, panel)
			p.Readers = append(p.Readers, shareReader{
				Name: "Everybody with link " + l.Id, Until: time.UnixMicro(l.ExpiresUs), Field: "revoke", Value: l.Id,
			})
		}
	}
	return p
}

func (v *jobView) offerPublishing(p *sharePanel, d *jobData) {
	results := v.Guard.PublicResults(v.user, d.Job.Job)
	p.IsPublic = len(results) > 0
	switch {
	case slices.ContainsFunc(results, func(r *state.PublicResult) bool { return r.Job == d.Id }):
		p.PublishText = "Change or withdraw…"
	case d.phase() == uws.Completed && v.Guard.Allow(v.user, auth.PublishJob, auth.Job(d.Job.Job)) == nil:
		p.PublishText = "Make public…"
	default:
		return
	}
	p.PublishURL = v.path("jobs", d.Id, "public")
}

// getShare answers when a browser loads the address of postShare again.
func (h *Handlers) getShare(c *fiber.Ctx) error {
	id, err := request.Param(c, "id")
	if err != nil {
		return err
	}
	return page.SeeOther(c, page.Path(c, "jobs", id)+"#share")
}

// postShare changes who can read a job. The form has one of these fields:
//
//	user, group                the new reader
//	remove-user, remove-group  the former reader
//	days                       life of a new link; with transfers, it can have results sent
//	revoke                     id of the link to revoke
func (h *Handlers) postShare(c *fiber.Ctx) error {
	v, err := h.newJobView(c)
	if err != nil {
		return err
	}
	form, err := request.ParseForm(c, request.Limits{Form: 16 << 10, Value: 1 << 10}, nil)
	if err != nil {
		return err
	}
	if _, wantsLink := form.Values["days"]; wantsLink {
		made, err := v.addLink(c, form)
		if err != nil {
			return atField("days", err)
		}
		return v.send(c, made)
	}
	if err := v.changeReaders(request.Context(c), form); err != nil {
		return err
	}
	return h.getShare(c)
}

func (v *jobView) addLink(c *fiber.Ctx, form *request.Form) (*newLink, error) {
	text, _, err := form.Take("days")
	if err != nil {
		return nil, err
	}
	days, err := strconv.Atoi(strings.TrimSpace(text))
	if err != nil || days == 0 {
		days = -1 // refused with the allowed range; 0 would be the default
	}
	link, secret, err := v.Jobs.AddLink(request.Context(c), v.user, v.id, days, form.TakeAll("transfers") != nil)
	if err != nil {
		return nil, err
	}
	return &newLink{ID: link.Id, URL: request.LinkURL(c, v.id, secret)}, nil
}

// changeReaders adds or removes the one reader that a form names.
func (v *jobView) changeReaders(ctx context.Context, form *request.Form) error {
	fields := slices.Collect(maps.Keys(form.Values))
	if len(fields) != 1 {
		return httperror.BadRequest("name one user, group or link")
	}
	field := fields[0]
	name, _, err := form.Take(field)
	if err != nil {
		return err
	}
	name = strings.TrimSpace(name)
	if name == "" {
		return page.AtField(field, httperror.BadRequest("enter a name"))
	}

	var change jobs.ShareChange
	switch field {
	case "revoke":
		return v.Jobs.RevokeLink(ctx, v.user, v.id, name)
	case "remove-user":
		return v.Jobs.Share(ctx, v.user, v.id, jobs.ShareChange{RemoveUsers: []string{name}})
	case "remove-group":
		return v.Jobs.Share(ctx, v.user, v.id, jobs.ShareChange{RemoveGroups: []string{name}})
	case "group":
		change.AddGroups = []string{name}
	case "user":
		if j, err := v.Jobs.Head(ctx, v.user, "", v.id); err == nil && j.Owner == name {
			return page.AtField(field, httperror.BadRequest(name+" owns this job, and so can read it already"))
		}
		change.AddUsers = []string{name}
	default:
		return httperror.BadRequest("name one user, group or link")
	}
	return atField(field, v.Jobs.Share(ctx, v.user, v.id, change))
}

// atField shows an error at a field if the value of the field has caused it.
func atField(name string, err error) error {
	if errors.Is(err, command.ErrInvalid) || errors.Is(err, command.ErrTooLarge) {
		return page.AtField(name, err)
	}
	return err
}

// openSharedJob opens a link with which a job is shared. Whoever has the link can read the job; a user who is logged in
// stays so. The secret is in the query, because the log has no queries, and moves from there into a cookie.
func (h *Handlers) openSharedJob(c *fiber.Ctx) error {
	id, err := request.Param(c, "id")
	if err != nil {
		return err
	}
	c.Set(fiber.HeaderReferrerPolicy, "no-referrer")
	c.Set(fiber.HeaderCacheControl, "no-store")
	secret := strings.Clone(c.Query("key"))
	visitor := auth.Principal{Anonymous: true, Guest: request.Principal(c).Guest, Link: auth.HashToken(secret)}
	j, err := h.Jobs.Head(request.Context(c), visitor, "", id)
	if errors.Is(err, auth.ErrUnauthenticated) || errors.Is(err, command.ErrNotFound) {
		return httperror.NotFound(jobs.ErrNoLink.Error())
	}
	if err != nil {
		return err
	}
	if link := j.Sharing.FindLink(visitor.Link); link != nil { // otherwise everybody may read the job
		page.SetLink(c, j.Definition, j.Id, secret, time.UnixMicro(link.ExpiresUs))
	}
	return page.SeeOther(c, page.Path(c, "jobs", j.Id))
}
