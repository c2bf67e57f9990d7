package managepage

import (
	"fmt"
	"slices"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/value"
)

type groupsPage struct {
	frame
	Search search
	Rows   []groupRow
	New    groupRow
}

type groupRow struct {
	Name, Link, Title, Share string
	Limits                   limits
	Members                  []*state.User
	IsFixed                  bool // it always exists, and has no list of members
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
		for _, group := range u.Groups {
			members[group] = append(members[group], u)
		}
	}
	fixed := []string{state.GroupUsers, state.GroupAnonymous}
	for _, name := range fixed {
		if !slices.ContainsFunc(all, func(g *state.Group) bool { return g.Name == name }) {
			all = append(all, &state.Group{Name: name})
		}
	}
	for _, g := range all {
		rows = append(rows, groupRow{g.Name, path(c, "groups", g.Name), g.Title, fmt.Sprint(g.ShareOrDefault()),
			limitsOf(g.MaxJobs, g.MaxBytes), members[g.Name], slices.Contains(fixed, g.Name)})
	}
	return rows, err
}

func (h *Handlers) showGroups(c *fiber.Ctx, f *form) error {
	all, err := h.groups(c)
	if err != nil {
		return err
	}
	content := groupsPage{frame: h.frame(c, f, "groups"), New: groupRow{Name: f.get("name"), Title: f.get("title")}}
	content.Rows, content.Search = find(c, all, func(g groupRow) string { return g.Name + " " + g.Title })
	return h.send(c, "groups", "Groups", content)
}

func (h *Handlers) addGroup(c *fiber.Ctx, f *form) error {
	g := &command.SaveGroup{Name: f.get("name"), Create: true, Title: new(f.get("title"))}
	return saved(c, h.Accounts.SaveGroup(request.Context(c), request.Principal(c), g), "groups", g.Name)
}

type groupPage struct {
	frame
	groupRow
	Search search
	Users  []userRow
}

func (h *Handlers) showGroup(c *fiber.Ctx, f *form) error {
	name, err := nameInPath(c)
	if err != nil {
		return err
	}
	all, err := h.groups(c)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(all, func(g groupRow) bool { return g.Name == name })
	if i < 0 {
		return fmt.Errorf("%w: there is no group %.64q", command.ErrNotFound, name)
	}
	g := all[i]
	g.Title, g.Share, g.Limits = f.or("save", "title", g.Title), f.or("save", "share", g.Share), g.Limits.or(f)
	content := groupPage{frame: h.frame(c, f, "groups", name), groupRow: g}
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
		share, err := value.ParseWhole(f.get("share"), 32)
		if err != nil {
			return fmt.Errorf("%w: the share must be a whole number from 1 to %d", command.ErrInvalid, state.MaxShare)
		}
		g := &command.SaveGroup{Name: name, Title: new(f.get("title")), Share: new(int32(share))}
		if g.MaxJobs, g.MaxBytes, err = readLimits(f); err != nil {
			return err
		}
		return saved(c, h.Accounts.SaveGroup(ctx, p, g), "groups", name)
	case "remove":
		const effect = "Its members leave the group, and lose access to the jobs that were shared with it."
		return h.ask(c, f, "groups", question{Verb: "Delete", Name: name, Effect: effect}, func() error {
			_, err := h.Accounts.DeleteGroup(ctx, p, name)
			return err
		})
	}
	return errUnknownAction
}
