package managepage

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/sites"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/userapi"
)

func (h *Handlers) siteState(s *state.Site) string {
	word := page.SiteBadge(h.Status.State(s)).Word
	if s.ClosedUs == 0 || s.RevokedUs > 0 {
		return word
	}
	return word + ", drained"
}

func (h *Handlers) siteEntries(c *fiber.Ctx) (rows []entry, err error) {
	all, err := h.Sites.List(request.Context(c), request.Principal(c))
	if err != nil {
		return nil, err
	}
	rules, err := h.rules(c, siteKind)
	for _, s := range all {
		rows = append(rows, entry{s.Name, path(c, "sites", s.Name), s.Title, h.siteState(s),
			cmp.Or(ownerText(s), whoText(rules[s.Name]))})
	}
	return rows, err
}

func (h *Handlers) showSites(c *fiber.Ctx) error {
	rows, err := h.siteEntries(c)
	if err != nil {
		return err
	}
	return h.sendList(c, "sites", listPage{Word: "Site", Rows: rows})
}

func (h *Handlers) site(c *fiber.Ctx, name string) (*state.Site, error) {
	all, err := h.Sites.List(request.Context(c), request.Principal(c))
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(all, func(s *state.Site) bool { return s.Name == name })
	if i < 0 {
		return nil, fmt.Errorf("%w: %.64q", sites.ErrNotFound, name)
	}
	return all[i], nil
}

func (h *Handlers) showSite(c *fiber.Ctx) error {
	name, err := nameInPath(c)
	if err != nil {
		return err
	}
	s, err := h.site(c, name)
	if err != nil {
		return err
	}
	now := h.Sites.Status(name)
	content := entryPage{
		entry: entry{Name: name, Title: s.Title, State: h.siteState(s), Who: ownerText(s)},
		kind:  siteKind, Closed: s.ClosedText(),
		CanRevoke: s.RevokedUs == 0, IsPersonal: s.Owner != "",
		Facts: [][2]string{{"Jobs there", page.Number(int64(now.OpenAttempts))}, {"Batch system", now.Batch},
			{"Agent", now.Version}, {"Tags", strings.Join(now.Tags, ", ")}},
		Links: [][2]string{{"Its jobs", page.Path(c, "jobs") + "?site=" + url.QueryEscape(name)}},
	}
	if s.EnrolledUs > 0 && s.RevokedUs == 0 && h.Guard.Allow(request.Principal(c), auth.ManageSite, auth.Site(name)) == nil {
		content.Links = append(content.Links, [2]string{"Downtimes and tests", page.Path(c, "site", name)})
	}
	return h.sendEntry(c, content, false)
}

func (h *Handlers) changeSite(c *fiber.Ctx, f *form) error {
	name, err := nameInPath(c)
	if err != nil {
		return err
	}
	switch f.get("do") {
	case "revoke":
		effect := "The site gets no more jobs, and cannot deliver results. To use the site again later, you must " +
			"invite it again."
		if ids.IsPersonal(name) {
			effect = "The site gets no more jobs, and cannot deliver results. It counts towards its owner's limit " +
				"on personal sites until you remove it."
		}
		return h.ask(c, f, "sites", question{Verb: "Revoke", Name: name, Effect: effect}, func() error {
			return h.Sites.Revoke(request.Context(c), request.Principal(c), name)
		})
	case "remove":
		return h.remove(c, f, "sites", userapi.Removal{Kind: "site", Name: name})
	}
	s, err := h.site(c, name)
	if err != nil {
		return err
	}
	return h.changeEntry(c, f, siteKind, name, s.ClosedText())
}

func ownerText(s *state.Site) string {
	if s.Owner == "" {
		return ""
	}
	return "only " + s.Owner + ", whose personal site it is"
}
