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
	"consort/coordinator/sites"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/userapi"
)

func siteState(s *state.Site, now sites.Status) string {
	if s.ClosedUs == 0 || s.RevokedUs > 0 {
		return sites.StateWord(s, now)
	}
	return sites.StateWord(s, now) + ", drained"
}

func (h *Handlers) siteEntries(c *fiber.Ctx) (rows []entry, err error) {
	all, err := h.Sites.List(request.Context(c), request.Principal(c))
	if err != nil {
		return nil, err
	}
	rules, err := h.rules(c, siteKind)
	for _, s := range all {
		rows = append(rows, entry{s.Name, path(c, "sites", s.Name), s.Title, siteState(s, h.Sites.Status(s.Name)),
			cmp.Or(ownerText(s), whoText(rules[s.Name]))})
	}
	return rows, err
}

func (h *Handlers) showSites(c *fiber.Ctx, f *form) error {
	rows, err := h.siteEntries(c)
	if err != nil {
		return err
	}
	return h.sendList(c, f, "sites", listPage{Word: "Site", Rows: rows})
}

func (h *Handlers) showSite(c *fiber.Ctx, f *form) error {
	name, err := nameInPath(c)
	if err != nil {
		return err
	}
	all, err := h.Sites.List(request.Context(c), request.Principal(c))
	if err != nil {
		return err
	}
	i := slices.IndexFunc(all, func(s *state.Site) bool { return s.Name == name })
	if i < 0 {
		return fmt.Errorf("%w: %.64q", sites.ErrNotFound, name)
	}
	s, now := all[i], h.Sites.Status(name)
	return h.sendEntry(c, f, entryPage{
		entry: entry{Name: name, Title: s.Title, State: siteState(s, now), Who: ownerText(s)},
		kind:  siteKind, Closed: s.ClosedText(),
		CanRevoke: s.RevokedUs == 0,
		Facts: [][2]string{{"Jobs there", page.Number(int64(now.OpenAttempts))}, {"Batch system", now.Batch},
			{"Agent", now.Version}, {"Tags", strings.Join(now.Tags, ", ")}},
		Links: [][2]string{{"Its jobs", page.Path(c, "jobs") + "?site=" + url.QueryEscape(name)}},
	}, false)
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
	return h.changeEntry(c, f, siteKind, name)
}

func ownerText(s *state.Site) string {
	if s.Owner == "" {
		return ""
	}
	return "only " + s.Owner + ", whose personal site it is"
}
