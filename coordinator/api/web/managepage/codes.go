package managepage

import (
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/definitions"
	"consort/shared/userapi"
)

// closedText returns what users read about a closed code, or "".
func closedText(d *definitions.Published) string {
	if d.Record.IsWithdrawn() {
		return ""
	}
	return d.Closed
}

func codeState(d *definitions.Published) string {
	switch {
	case d.Removed:
		return "removed"
	case closedText(d) != "":
		return "closed"
	}
	return d.Record.StatusWord()
}

func (h *Handlers) codeEntries(c *fiber.Ctx) (rows []entry, err error) {
	rules, err := h.rules(c, codeKind)
	if err != nil {
		return nil, err
	}
	all, err := h.Definitions.ListAll(request.Principal(c))
	for _, d := range all {
		name := d.Record.Name
		rows = append(rows, entry{name, path(c, "codes", name), d.Record.Title, codeState(d), whoText(rules[name])})
	}
	return rows, err
}

func (h *Handlers) showCodes(c *fiber.Ctx) error {
	rows, err := h.codeEntries(c)
	if err != nil {
		return err
	}
	return h.sendList(c, "codes", listPage{Word: "Code", Rows: rows})
}

func (h *Handlers) showCode(c *fiber.Ctx) error {
	name, err := nameInPath(c)
	if err != nil {
		return err
	}
	d, err := h.Definitions.Find(request.Principal(c), name)
	if err != nil {
		return err
	}
	name = d.Record.Name
	content := entryPage{
		entry: entry{Name: name, Title: d.Record.Title, State: codeState(d)}, kind: codeKind,
		Facts: [][2]string{{"Version", d.Record.Version}, {"Published by", d.Record.PublishedBy},
			{"Sites with a grant", strings.Join(h.Definitions.GrantedSites(name), ", ")}},
		Closed: closedText(d),
	}
	if !d.Removed && h.Guard.Allow(request.Principal(c), auth.CreateJob, auth.Cluster) == nil {
		content.Links = append(content.Links, [2]string{"Its form", page.Path(c, "codes", name)})
	}
	if !d.Removed && h.Definitions.AllowChange(request.Principal(c), name) == nil {
		content.Links = append(content.Links, [2]string{"Versions and grants", page.Path(c, "publish", name)})
	}
	return h.sendEntry(c, content, d.Removed)
}

func (h *Handlers) changeCode(c *fiber.Ctx, f *form) error {
	name, err := nameInPath(c)
	if err != nil {
		return err
	}
	if f.get("do") == "remove" {
		return h.remove(c, f, "codes", userapi.Removal{Kind: "definition", Name: name})
	}
	d, err := h.Definitions.Find(request.Principal(c), name)
	if err != nil {
		return err
	}
	return h.changeEntry(c, f, codeKind, d.Record.Name, closedText(d))
}
