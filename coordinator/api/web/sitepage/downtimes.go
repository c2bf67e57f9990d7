package sitepage

import (
	"cmp"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/shared/userapi"
)

// downtimeRow is a downtime, with the texts that its forms need.
type downtimeRow struct{ userapi.Downtime }

// Key names the downtime among those of its site.
func (d downtimeRow) Key() string { return d.Start.UTC().Format("2006-01-02T15:04:05") }

// EndField is the end as the text of its field.
func (d downtimeRow) EndField() string { return fieldText(d.End) }

// Details has all that can be changed.
func (d downtimeRow) Details() string { return d.EndField() + " " + d.Reason }

// findDowntime returns the downtime with a key, or nil.
func findDowntime(site *userapi.SiteStatus, key string) *downtimeRow {
	for _, d := range site.Downtimes {
		if row := (downtimeRow{d}); row.Key() == key {
			return &row
		}
	}
	return nil
}

var errDowntimeGone = page.Conflict("nothing was done, because this downtime has ended or was cancelled meanwhile")

func (h *Handlers) addDowntime(c *fiber.Ctx, site *userapi.SiteStatus, f *form) error {
	start, err := f.time("start")
	if err != nil {
		return err
	}
	end, err := f.time("end")
	if err != nil {
		return err
	}
	d := userapi.Downtime{Start: cmp.Or(start, time.Now().Truncate(time.Minute)), End: end, Reason: f.get("reason")}
	return h.planDowntime(c, site, d, "")
}

func (h *Handlers) changeDowntime(c *fiber.Ctx, site *userapi.SiteStatus, f *form) error {
	now := findDowntime(site, f.get("downtime"))
	if now == nil {
		return errDowntimeGone
	}
	end, _, err := f.editedTime("end", now.End)
	if err != nil {
		return err
	}
	reason, _ := f.Text("reason", now.Reason)
	if err := f.Err(); err != nil {
		return err
	}
	return h.planDowntime(c, site, userapi.Downtime{Start: now.Start, End: end, Reason: reason}, now.Key())
}

// planDowntime stores a downtime. It replaces only the one that has the key, which is "" for a new one.
func (h *Handlers) planDowntime(c *fiber.Ctx, site *userapi.SiteStatus, d userapi.Downtime, key string) error {
	if !d.End.After(d.Start) || d.End.Before(time.Now()) {
		return page.AtField("end", httperror.BadRequest("the end must be after the start, and in the future"))
	}
	for _, other := range site.Downtimes {
		if (downtimeRow{other}).Key() == key || !other.Start.Before(d.End) || !d.Start.Before(other.End) {
			continue
		}
		field := "start"
		if other.Start.After(d.Start) {
			field = "end"
		}
		return page.AtField(field, page.Conflict("this overlaps a planned downtime; change or cancel that one instead"))
	}
	err := h.Sites.PlanDowntime(request.Context(c), request.Principal(c), site.Name, d.Start, d.End, d.Reason)
	return page.AtField("reason", err)
}

func (h *Handlers) cancelDowntime(c *fiber.Ctx, site *userapi.SiteStatus, f *form) error {
	now := findDowntime(site, f.get("downtime"))
	if now == nil {
		return errDowntimeGone
	}
	if err := f.Unchanged("details", now.Details()); err != nil {
		return err
	}
	return h.Sites.CancelDowntime(request.Context(c), request.Principal(c), site.Name, now.Start)
}
