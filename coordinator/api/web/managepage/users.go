package managepage

import (
	"cmp"
	"fmt"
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
	"consort/coordinator/usage"
	"consort/shared/userapi"
)

type usersPage struct {
	frame
	Search search
	Rows   []userRow
}

type userRow struct {
	Name, Link, FullName, Email, Roles, Groups string
	Disabled                                   bool
}

func userRowOf(c *fiber.Ctx, u *state.User) userRow {
	return userRow{u.Name, path(c, "users", u.Name), u.FullName, u.Email, strings.Join(u.Roles, ", "),
		strings.Join(u.Memberships(), ", "), u.Disabled}
}

func (h *Handlers) showUsers(c *fiber.Ctx) error {
	all, err := h.Accounts.Users(request.Context(c), request.Principal(c))
	if err != nil {
		return err
	}
	content := usersPage{frame: h.frame(c, "users")}
	all, content.Search = find(c, all, func(u *state.User) string {
		return strings.Join(slices.Concat([]string{u.Name, u.FullName, u.Email}, u.Roles, u.Memberships()), " ")
	})
	for _, u := range all {
		content.Rows = append(content.Rows, userRowOf(c, u))
	}
	return h.send(c, "users", "Users", content)
}

func (h *Handlers) addUser(c *fiber.Ctx, f *form) error {
	u := &command.SaveUser{Name: f.get("name"), Create: true, FullName: new(f.get("full-name")), Email: new(f.get("email"))}
	if err := accounts.CheckEmail(*u.Email); err != nil {
		return page.AtField("email", err)
	}
	err := h.Accounts.SaveUser(request.Context(c), request.Principal(c), u)
	return saved(c, page.AtField("name", err), "users", u.Name)
}

type userPage struct {
	frame
	userRow
	OperatorGroups   string // the form has only these
	Grants           []page.Grant
	Limits           limits
	Created, Removed time.Time
	Jobs, Space      string // that the user has now
	Time             page.TimeQuotas
	JobsURL, LogURL  string
	Invitation       string
	CanInvite        bool
	InvitationEnd    string
	Tokens           []tokenRow
}

type tokenRow struct {
	ID, Name, Scope string
	Expires         time.Time
}

func (h *Handlers) showUser(c *fiber.Ctx) error { return h.sendUser(c, "") }

// sendUser answers with the page of a user. invitation is a new link, which is shown once, or "".
func (h *Handlers) sendUser(c *fiber.Ctx, invitation string) error {
	name, err := nameInPath(c)
	if err != nil {
		return err
	}
	ctx, p := request.Context(c), request.Principal(c)
	a, err := h.account(c, name)
	if err != nil {
		return err
	}
	content := userPage{
		frame: h.frame(c, "users", name), userRow: userRowOf(c, a.User), Limits: limitsOf(a.User),
		Created: state.Time(a.User.CreatedUs), Removed: state.Time(a.User.RemovedUs), Invitation: invitation,
		OperatorGroups: strings.Join(a.User.Groups, ", "), Grants: page.Grants(a.User),
		CanInvite: a.User.Application == "", InvitationEnd: invitationEnd(a.User),
		Jobs: usedOf(a.UsedJobs, a.MaxJobs, page.Number), Space: usedOf(a.UsedBytes, a.MaxBytes, page.Bytes),
		Time:    page.NewTimeQuotas(a.MaxRunSeconds, usage.MonthlyBudget(a.Month)),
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

// invitationEnd tells the valid invitation of a user from others. It is "" if there is none.
func invitationEnd(u *state.User) string {
	end := state.Time(u.Invitation.GetExpiresUs())
	if end.Before(time.Now()) {
		return ""
	}
	return end.Format(time.RFC3339Nano)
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
		return saved(c, h.saveUser(c, f, name), "users", name)
	case "invite":
		a, err := h.account(c, name)
		if err != nil {
			return err
		}
		if end := invitationEnd(a.User); end != "" && f.Unchanged("invitation", end) != nil {
			return page.Conflict("a link was created for this user meanwhile, and is still valid; if it is lost, replace it")
		}
		secret, _, err := h.Accounts.Invite(ctx, p, name)
		if err != nil {
			return err
		}
		return h.sendUser(c, request.InvitationURL(c, secret))
	case "revoke":
		return saved(c, h.Accounts.RevokeToken(ctx, p, f.get("token")), "users", name)
	case "remove":
		return h.remove(c, f, "users", userapi.Removal{Kind: "user", Name: name})
	}
	return errUnknownAction
}

// account returns the account of a user. It fails for anonymous callers, who have limits but no record.
func (h *Handlers) account(c *fiber.Ctx, name string) (*accounts.Account, error) {
	a, err := h.Accounts.Account(request.Context(c), request.Principal(c), name)
	if err == nil && a.User == nil {
		return nil, fmt.Errorf("%w: there is no user %.150q", command.ErrNotFound, name)
	}
	return a, err
}

// DisabledBox is the value that the box "Disabled" sends.
func (u userRow) DisabledBox() string {
	if u.Disabled {
		return "on"
	}
	return ""
}

// saveUser stores the fields that the operator has changed.
func (h *Handlers) saveUser(c *fiber.Ctx, f *form, name string) error {
	a, err := h.account(c, name)
	if err != nil {
		return err
	}
	now := a.User
	u := &command.SaveUser{Name: name, FullName: f.newText("full-name", now.FullName), Email: f.newText("email", now.Email)}
	unchecked := "full-name" // the field that a refusal of the cluster is about
	if box, changed := f.Text("disabled", userRowOf(c, now).DisabledBox()); changed {
		u.Disabled, unchecked = new(box != ""), "disabled"
	}
	if roles, changed := f.Words("roles", now.Roles); changed {
		u.Roles, unchecked = &command.Names{Names: roles}, "roles"
	}
	if groups, changed := f.Words("groups", now.Groups); changed {
		u.Groups = &command.Names{Names: groups}
	}
	changed, err := readLimits(f, limitsOf(now))
	if err != nil {
		return err
	}
	u.MaxJobs, u.MaxBytes, u.MaxRunSeconds, u.MaxCoreMs = changed.jobs, changed.bytes, changed.runSeconds, changed.coreMs

	if err := accounts.CheckEmail(u.GetEmail()); err != nil {
		return page.AtField("email", err)
	}
	for _, group := range u.Groups.GetNames() {
		if isFixedGroup(group) || !h.hasGroup(group) {
			err := fmt.Errorf("%w: there is no group %.64q that users can be added to", command.ErrInvalid, group)
			return page.AtField("groups", err)
		}
	}
	return page.AtField(unchecked, h.Accounts.SaveUser(request.Context(c), request.Principal(c), u))
}
