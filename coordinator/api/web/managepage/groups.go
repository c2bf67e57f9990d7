package managepage

import (
	"fmt"
	"slices"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/accounts"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/value"
)

type groupsPage struct {
	frame
	Search search
	Rows   []groupRow
}

type groupRow struct {
	Name, Link, Title, Share string
	Limits                   limits
	Members                  []*state.User
	IsFixed                  bool // it always exists, and has no list of members
	PublicResults            bool
}

// MayBePublic reports whether the group can have public results.
func (g groupRow) MayBePublic() bool { return g.Name != state.GroupAnonymous }

// PublicBox is the value that the box "Public results" sends.
func (g groupRow) PublicBox() string {
	if g.PublicResults {
		return "on"
	}
	return ""
}

// fixedGroups always exist, and have no list of members.
var fixedGroups = []string{state.GroupUsers, state.GroupAnonymous}

func isFixedGroup(name string) bool { return slices.Contains(fixedGroups, name) }

func (h *Handlers) hasGroup(name string) bool {
	return isFixedGroup(name) || h.Guard.HasAccount(state.Reader{Name: name, IsGroup: true})
}

// groups returns all groups, also those that always exist and have no record.
func (h *Handlers) groups(c *fiber.Ctx) (rows []groupRow, err error) {
	ctx, p := request.Context(c), request.Principal(c)
	all, err := h.Accounts.Groups(ctx, p)
	if err != nil {
		return nil, err
	}
	users, err := h.Accounts.Users(ctx, p)
	members := map[string][]*state.User{}
	for _, u := range users {
		for _, group := range u.Memberships() {
			members[group] = append(members[group], u)
		}
	}
	for _, name := range fixedGroups {
		if !slices.ContainsFunc(all, func(g *state.Group) bool { return g.Name == name }) {
			all = append(all, &state.Group{Name: name})
		}
	}
	for _, g := range all {
		rows = append(rows, groupRow{g.Name, path(c, "groups", g.Name), g.Title, fmt.Sprint(g.ShareOrDefault()),
			limitsOf(g), members[g.Name], isFixedGroup(g.Name), g.PublicResults})
	}
	return rows, err
}

func (h *Handlers) showGroups(c *fiber.Ctx) error {
	all, err := h.groups(c)
	if err != nil {
		return err
	}
	content := groupsPage{frame: h.frame(c, "groups")}
	content.Rows, content.Search = find(c, all, func(g groupRow) string { return g.Name + " " + g.Title })
	return h.send(c, "groups", "Groups", content)
}

func (h *Handlers) addGroup(c *fiber.Ctx, f *form) error {
	g := &command.SaveGroup{Name: f.get("name"), Create: true, Title: new(f.get("title"))}
	if isFixedGroup(g.Name) { // the command would change it
		return page.AtField("name", fmt.Errorf("%w: the group %s always exists", accounts.ErrExists, g.Name))
	}
	err := h.Accounts.SaveGroup(request.Context(c), request.Principal(c), g)
	return saved(c, page.AtField("name", err), "groups", g.Name)
}

type groupPage struct {
	frame
	groupRow
	Search search
	Users  []userRow
}

func (h *Handlers) showGroup(c *fiber.Ctx) error {
	name, err := nameInPath(c)
	if err != nil {
		return err
	}
	g, err := h.group(c, name)
	if err != nil {
		return err
	}
	content := groupPage{frame: h.frame(c, "groups", name), groupRow: g}
	g.Members, content.Search = find(c, g.Members, func(u *state.User) string { return u.Name + " " + u.FullName })
	for _, u := range g.Members {
		content.Users = append(content.Users, userRowOf(c, u))
	}
	return h.send(c, "group", name, content)
}

func (h *Handlers) changeGroup(c *fiber.Ctx, f *form) error {
	name, err := nameInPath(c)
	if err != nil {
		return err
	}
	ctx, p := request.Context(c), request.Principal(c)
	switch f.get("do") {
	case "save":
		return saved(c, h.saveGroup(c, f, name), "groups", name)
	case "remove":
		const effect = "Its members leave the group, and lose access to the jobs that were shared with it."
		return h.ask(c, f, "groups", question{Verb: "Delete", Name: name, Effect: effect}, func() error {
			_, err := h.Accounts.DeleteGroup(ctx, p, name)
			return err
		})
	}
	return errUnknownAction
}

func (h *Handlers) group(c *fiber.Ctx, name string) (groupRow, error) {
	all, err := h.groups(c)
	if err != nil {
		return groupRow{}, err
	}
	i := slices.IndexFunc(all, func(g groupRow) bool { return g.Name == name })
	if i < 0 {
		return groupRow{}, fmt.Errorf("%w: there is no group %.64q", command.ErrNotFound, name)
	}
	return all[i], nil
}

// saveGroup stores the fields that the operator has changed.
func (h *Handlers) saveGroup(c *fiber.Ctx, f *form, name string) error {
	now, err := h.group(c, name)
	if err != nil {
		return err
	}
	g := &command.SaveGroup{Name: name, Title: f.newText("title", now.Title)}
	shareText := f.newText("share", now.Share)
	if box, changed := f.Text("public-results", now.PublicBox()); changed {
		g.PublicResults = new(box != "")
	}
	changed, err := readLimits(f, now.Limits)
	if err != nil {
		return err
	}
	g.MaxJobs, g.MaxBytes, g.MaxRunSeconds, g.MaxCoreMs = changed.jobs, changed.bytes, changed.runSeconds, changed.coreMs
	if shareText != nil {
		share, err := value.ParseWhole(*shareText, 32)
		if err != nil || share < 1 || share > state.MaxShare {
			err := fmt.Errorf("%w: the share must be a whole number from 1 to %d", command.ErrInvalid, state.MaxShare)
			return page.AtField("share", err)
		}
		g.Share = new(int32(share))
	}
	return page.AtField("title", h.Accounts.SaveGroup(request.Context(c), request.Principal(c), g))
}
