package managepage

import (
	"cmp"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/accounts"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/userapi"
)

type usersPage struct {
	frame
	Search search
	Rows   []userRow
	New    userRow
}

type userRow struct {
	Name, Link, FullName, Email, Roles, Groups string
	Disabled                                   bool
}

func userRowOf(c *fiber.Ctx, u *state.User) userRow {
	return userRow{u.Name, path(c, "users", u.Name), u.FullName, u.Email, strings.Join(u.Roles, ", "),
		strings.Join(u.Groups, ", "), u.Disabled}
}

func (h *Handlers) showUsers(c *fiber.Ctx, f *form) error {
	all, err := h.Accounts.Users(request.Context(c), request.Principal(c))
	if err != nil {
		return err
	}
	content := usersPage{frame: h.frame(c, f, "users"),
		New: userRow{Name: f.get("name"), FullName: f.get("full-name"), Email: f.get("email")}}
	all, content.Search = find(c, all, func(u *state.User) string {
		return strings.Join(slices.Concat([]string{u.Name, u.FullName, u.Email}, u.Roles, u.Groups), " ")
	})
	for _, u := range all {
		content.Rows = append(content.Rows, userRowOf(c, u))
	}
	return h.send(c, "users", "Users", content)
}

func (h *Handlers) addUser(c *fiber.Ctx, f *form) error {
	u := &command.SaveUser{Name: f.get("name"), Create: true, FullName: new(f.get("full-name")), Email: new(f.get("email"))}
	return saved(c, h.Accounts.SaveUser(request.Context(c), request.Principal(c), u), "users", u.Name)
}

type userPage struct {
	frame
	userRow
	Limits           limits
	Created, Removed time.Time
	Jobs, Space      string // that the user has now
	JobsURL, LogURL  string
	Invitation       string
	Tokens           []tokenRow
}

type tokenRow struct {
	ID, Name, Scope string
	Expires         time.Time
}

func (h *Handlers) showUser(c *fiber.Ctx, f *form) error {
	name, err := nameInPath(c)
	if err != nil {
		return err
	}
	ctx, p := request.Context(c), request.Principal(c)
	a, err := h.Accounts.Account(ctx, p, name)
	if err != nil {
		return err
	}
	u := userRowOf(c, a.User)
	u.FullName, u.Email = f.or("save", "full-name", u.FullName), f.or("save", "email", u.Email)
	u.Roles, u.Groups = f.or("save", "roles", u.Roles), f.or("save", "groups", u.Groups)
	u.Disabled = f.or("save", "disabled", map[bool]string{true: "on"}[u.Disabled]) != ""
	content := userPage{
		frame: h.frame(c, f, "users", name), userRow: u, Limits: limitsOf(a.User.MaxJobs, a.User.MaxBytes).or(f),
		Created: state.Time(a.User.CreatedUs), Removed: state.Time(a.User.RemovedUs), Invitation: f.link,
		Jobs: usedOf(a.UsedJobs, a.MaxJobs, page.Number), Space: usedOf(a.UsedBytes, a.MaxBytes, page.Bytes),
		JobsURL: page.Path(c, "jobs") + "?owner=" + url.QueryEscape(name),
		LogURL:  path(c, "audit") + "?user=" + url.QueryEscape(name),
	}
	content.CanChange = content.CanChange && content.Removed.IsZero()
	tokens, err := h.Accounts.Tokens(ctx, p, "") // auditors may read the list of all tokens, but no single user's
	for _, t := range tokens {
		if t.User == name && h.Accounts.TokenState(t) == accounts.TokenValid {
			row := tokenRow{t.Id, cmp.Or(t.Name, "without a name"), t.Scope, state.Time(t.ExpiresUs)}
			if t.Session != nil {
				row.Name = "login by " + t.Session.Method + " from " + cmp.Or(t.Session.Client, "an unknown address")
			}
			content.Tokens = append(content.Tokens, row)
		}
	}
	if err != nil {
		return err
	}
	return h.send(c, "user", name, content)
}

func usedOf(used, limit int64, text func(int64) string) string {
	if limit == 0 {
		return text(used) + ", no limit"
	}
	return text(used) + " of " + text(limit)
}

func (h *Handlers) changeUser(c *fiber.Ctx, f *form) error {
	name, err := nameInPath(c)
	if err != nil {
		return err
	}
	ctx, p := request.Context(c), request.Principal(c)
	switch f.get("do") {
	case "save":
		u := &command.SaveUser{
			Name: name, FullName: new(f.get("full-name")), Email: new(f.get("email")), Disabled: new(f.get("disabled") != ""),
			Roles: &command.Names{Names: words(f.get("roles"))}, Groups: &command.Names{Names: words(f.get("groups"))},
		}
		if u.MaxJobs, u.MaxBytes, err = readLimits(f); err != nil {
			return err
		}
		return saved(c, h.Accounts.SaveUser(ctx, p, u), "users", name)
	case "invite":
		secret, _, err := h.Accounts.Invite(ctx, p, name)
		if err != nil {
			return err
		}
		f.link = request.InvitationURL(c, secret)
		return h.showUser(c, f)
	case "revoke":
		return saved(c, h.Accounts.RevokeToken(ctx, p, f.get("token")), "users", name)
	case "remove":
		return h.remove(c, f, "users", userapi.Removal{Kind: "user", Name: name})
	}
	return errUnknownAction
}
