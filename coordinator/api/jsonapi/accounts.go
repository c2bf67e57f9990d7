package jsonapi

import (
	"cmp"
	"fmt"
	"net/http"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/accounts"
	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/api/route"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/coordinator/usage"
	"consort/shared/userapi"
)

func (h *Handlers) accountRoutes() []*route.Route {
	return []*route.Route{
		route.New("GET /account", "getAccount", h.getAccount, "Read your account").With(byUser).Gives(userapi.Account{}),
		route.New("PUT /account/webhook", "setWebhook", h.setWebhook, "Set where your notifications go").
			Takes(userapi.Webhook{}).Gives(userapi.Webhook{}),
		route.New("GET /usage", "getUsage", h.getUsage, "Read what uses your storage").With(byUser).Gives(userapi.Usage{}),
		route.New("POST /login", "beginLogin", h.beginLogin, "Start logging in a program").
			Takes(userapi.BeginLogin{}).Gives(userapi.LoginPage{}),
		route.New("GET /tokens", "listTokens", h.listTokens, "List tokens").
			With(route.Text("user", "name of another user, or "+userapi.AllUsers+" for all; for operators")).
			Gives(userapi.TokenList{}),
		route.New("POST /tokens", "addToken", h.addToken, "Create a token").Takes(userapi.AddToken{}).Creates(userapi.Token{}),
		route.New("DELETE /tokens/:id", "revokeToken", h.revokeToken, "Revoke a token").GivesNothing(),
		route.New("GET /users", "listUsers", h.listUsers, "List the users").Gives(userapi.UserList{}),
		route.New("POST /users", "addUser", h.addUser, "Add a user").Takes(userapi.SaveUser{}).Creates(nil),
		route.New("PATCH /users/:name", "changeUser", h.changeUser, "Change a user").Takes(userapi.SaveUser{}).GivesNothing(),
		route.New("DELETE /users/:name/openid", "disconnectUser", h.disconnectUser, "Disconnect a user's OpenID login").
			GivesNothing(),
		route.New("POST /users/:name/invitation", "inviteUser", h.inviteUser, "Create a link to set a password").
			Creates(userapi.UserInvitation{}),
		route.New("GET /groups", "listGroups", h.listGroups, "List the groups").Gives(userapi.GroupList{}),
		route.New("POST /groups", "addGroup", h.addGroup, "Add a group").Takes(userapi.SaveGroup{}).Creates(nil),
		route.New("PATCH /groups/:name", "changeGroup", h.changeGroup, "Change a group").
			Takes(userapi.SaveGroup{}).GivesNothing(),
		route.New("DELETE /groups/:name", "deleteGroup", h.deleteGroup, "Delete a group").Gives(userapi.DeletedGroup{}),
		route.New("GET /access", "listAccess", h.listAccess, "List who may use definitions and sites").
			Gives(userapi.AccessList{}),
		route.New("PUT /access", "setAccess", h.setAccess, "Set who may use a definition or site").
			Takes(userapi.Access{}).GivesNothing(),
		route.New("POST /removals", "remove", h.remove, "Remove a user, a site or a definition permanently").
			Note("For operators. Its jobs are kept, and its name cannot be used again.").Takes(userapi.Removal{}).GivesNothing(),
		route.New("GET /audit", "readAudit", h.readAudit, "Read the audit log").
			With(route.Text("user", "only entries about this user"), route.Text("since", "earliest time"),
				route.Flag("logins", "only the logins of one user; default: yours"), byCursor, byLimit).
			Gives(userapi.AuditList{}),
	}
}

func namesOf(names *[]string) *command.Names {
	if names == nil {
		return nil
	}
	return &command.Names{Names: *names}
}

func (h *Handlers) listUsers(c *fiber.Ctx) error {
	users, err := h.Accounts.Users(request.Context(c), request.Principal(c))
	if err != nil {
		return err
	}
	list := userapi.UserList{Users: []userapi.User{}}
	for _, u := range users {
		list.Users = append(list.Users, userView(u))
	}
	return c.JSON(list)
}

func userView(u *state.User) userapi.User {
	return userapi.User{
		Name: u.GetName(), FullName: u.GetFullName(), Email: u.GetEmail(), Roles: u.GetRoles(), Groups: u.GetGroups(),
		Disabled: u.GetDisabled(), MaxJobs: u.GetMaxJobs(), MaxBytes: u.GetMaxBytes(),
		MaxRunLimitSeconds: u.GetMaxRunSeconds(), MaxCoreHours: usage.MaxCoreHours(u.GetMaxCoreMs()),
		Created: state.Time(u.GetCreatedUs()),
		Removed: state.Time(u.GetRemovedUs()), ProviderGroups: providerGroups(u),
	}
}

func providerGroups(u *state.User) (all []userapi.ProviderGroup) {
	for _, grant := range u.GetProviderGrants() {
		for _, group := range grant.Groups() {
			all = append(all, userapi.ProviderGroup{
				Group: group, Provider: grant.Issuer, Until: state.Time(grant.ExpiresUs), Lapsed: grant.Lapsed,
			})
		}
	}
	return all
}

func (h *Handlers) getAccount(c *fiber.Ctx) error {
	user, err := queryValue(c, "user")
	if err != nil {
		return err
	}
	p := request.Principal(c)
	a, err := h.Accounts.Account(request.Context(c), p, cmp.Or(user, p.Owner()))
	if err != nil {
		return err
	}
	return c.JSON(accountView(a))
}

func accountView(a *accounts.Account) userapi.Account {
	view := userapi.Account{
		User: userView(a.User), Anonymous: a.User == nil, UsedJobs: a.UsedJobs, UsedBytes: a.UsedBytes,
		DefinitionBytes: a.DefinitionBytes, PackageBytes: a.PackageBytes, CoreSeconds: a.CoreSeconds,
	}
	view.MaxJobs, view.MaxBytes = a.MaxJobs, a.MaxBytes
	view.MaxRunLimitSeconds, view.MaxCoreHours = a.MaxRunSeconds, usage.MaxCoreHours(a.Month.LimitMs)
	view.Month = usage.MonthlyBudget(a.Month)
	return view
}

func (h *Handlers) addUser(c *fiber.Ctx) error {
	var r userapi.SaveUser
	if err := request.JSON(c, maxBody, &r); err != nil {
		return err
	}
	return h.saveUser(c, r, true)
}

func (h *Handlers) changeUser(c *fiber.Ctx) (err error) {
	var r userapi.SaveUser
	if err := request.JSON(c, maxBody, &r); err != nil {
		return err
	}
	if r.Name, err = request.Param(c, "name"); err != nil {
		return err
	}
	return h.saveUser(c, r, false)
}

func (h *Handlers) saveUser(c *fiber.Ctx, r userapi.SaveUser, create bool) error {
	coreMs, err := usage.MaxCoreMs(r.MaxCoreHours)
	if err != nil {
		return err
	}
	err = h.Accounts.SaveUser(request.Context(c), request.Principal(c), &command.SaveUser{
		Name: r.Name, Create: create, FullName: r.FullName, Email: r.Email, Disabled: r.Disabled, Roles: namesOf(r.Roles),
		Groups: namesOf(r.Groups), MaxJobs: r.MaxJobs, MaxBytes: r.MaxBytes,
		AddGroups: namesOf(r.AddGroups).GetNames(), RemoveGroups: namesOf(r.RemoveGroups).GetNames(),
		MaxRunSeconds: r.MaxRunLimitSeconds, MaxCoreMs: coreMs,
	})
	return sendSaved(c, create, err)
}

func (h *Handlers) remove(c *fiber.Ctx) error {
	var r userapi.Removal
	if err := request.JSON(c, maxBody, &r); err != nil {
		return err
	}
	return sendSaved(c, false, h.Accounts.Remove(request.Context(c), request.Principal(c), r.Kind, r.Name))
}

// inviteUser answers with a link with which a user can set a password.
func (h *Handlers) inviteUser(c *fiber.Ctx) error {
	user, err := request.Param(c, "name")
	if err != nil {
		return err
	}
	secret, expires, err := h.Accounts.Invite(request.Context(c), request.Principal(c), user)
	if err != nil {
		return err
	}
	c.Set(fiber.HeaderCacheControl, "no-store")
	return c.Status(http.StatusCreated).JSON(userapi.UserInvitation{
		User: user, Link: request.InvitationURL(c, secret), Expires: expires.UTC().Truncate(time.Second),
	})
}

// sendSaved answers a request that created or changed something.
func sendSaved(c *fiber.Ctx, created bool, err error) error {
	if err != nil {
		return err
	}
	if created {
		return c.SendStatus(http.StatusCreated)
	}
	return c.SendStatus(http.StatusNoContent)
}

func (h *Handlers) listGroups(c *fiber.Ctx) error {
	groups, err := h.Accounts.Groups(request.Context(c), request.Principal(c))
	if err != nil {
		return err
	}
	list := userapi.GroupList{Groups: []userapi.Group{}}
	for _, g := range groups {
		list.Groups = append(list.Groups, userapi.Group{
			Name: g.Name, Title: g.Title, MaxJobs: g.MaxJobs, MaxBytes: g.MaxBytes, Share: g.ShareOrDefault(),
			MaxRunLimitSeconds: g.MaxRunSeconds, MaxCoreHours: usage.MaxCoreHours(g.MaxCoreMs), PublicResults: g.PublicResults,
			Created: state.Time(g.CreatedUs),
		})
	}
	return c.JSON(list)
}

func (h *Handlers) addGroup(c *fiber.Ctx) error {
	var r userapi.SaveGroup
	if err := request.JSON(c, maxBody, &r); err != nil {
		return err
	}
	return h.saveGroup(c, r, true)
}

func (h *Handlers) changeGroup(c *fiber.Ctx) (err error) {
	var r userapi.SaveGroup
	if err := request.JSON(c, maxBody, &r); err != nil {
		return err
	}
	if r.Name, err = request.Param(c, "name"); err != nil {
		return err
	}
	return h.saveGroup(c, r, false)
}

func (h *Handlers) saveGroup(c *fiber.Ctx, r userapi.SaveGroup, create bool) error {
	coreMs, err := usage.MaxCoreMs(r.MaxCoreHours)
	if err != nil {
		return err
	}
	err = h.Accounts.SaveGroup(request.Context(c), request.Principal(c), &command.SaveGroup{
		Name: r.Name, Create: create, Title: r.Title, MaxJobs: r.MaxJobs, MaxBytes: r.MaxBytes, Share: r.Share,
		MaxRunSeconds: r.MaxRunLimitSeconds, MaxCoreMs: coreMs, PublicResults: r.PublicResults,
	})
	return sendSaved(c, create, err)
}

func (h *Handlers) deleteGroup(c *fiber.Ctx) error {
	name, err := request.Param(c, "name")
	if err != nil {
		return err
	}
	members, err := h.Accounts.DeleteGroup(request.Context(c), request.Principal(c), name)
	if err != nil {
		return err
	}
	return c.JSON(userapi.DeletedGroup{Members: append([]string{}, members...)})
}

func (h *Handlers) tokenView(t *state.Token) userapi.Token {
	return userapi.Token{
		ID: t.Id, User: t.User, Name: t.Name, Scope: t.Scope, State: h.Accounts.TokenState(t),
		Created: state.Time(t.CreatedUs),
		Expires: state.Time(t.ExpiresUs), Login: t.GetSession().GetMethod(), Client: t.GetSession().GetClient(),
		Origin: t.GetSession().GetOrigin(), Application: t.Application(), Codes: t.Codes,
	}
}

func (h *Handlers) listTokens(c *fiber.Ctx) error {
	user, err := queryValue(c, "user")
	if err != nil {
		return err
	}
	p := request.Principal(c)
	switch user {
	case "":
		user = p.Name
	case userapi.AllUsers:
		user = ""
	}
	tokens, err := h.Accounts.Tokens(request.Context(c), p, user)
	if err != nil {
		return err
	}
	list := userapi.TokenList{Tokens: []userapi.Token{}}
	for _, t := range tokens {
		list.Tokens = append(list.Tokens, h.tokenView(t))
	}
	return c.JSON(list)
}

func (h *Handlers) addToken(c *fiber.Ctx) error {
	var r userapi.AddToken
	if err := request.JSON(c, maxBody, &r); err != nil {
		return err
	}
	if r.User != "" && r.Application != "" {
		return httperror.BadRequest("a token is for a user or for an application; name only one of them")
	}
	p := request.Principal(c)
	text, token, err := h.Accounts.AddToken(request.Context(c), p, accounts.NewToken{
		User: cmp.Or(r.User, p.Name), Name: r.Name, Scope: cmp.Or(r.Scope, state.ScopeAll), Expires: r.Expires,
		OrEarlier: r.OrEarlier, Application: r.Application, Codes: r.Codes,
	})
	if err != nil {
		return err
	}
	view := h.tokenView(token)
	view.Token = text
	c.Set(fiber.HeaderCacheControl, "no-store")
	return c.Status(http.StatusCreated).JSON(view)
}

func (h *Handlers) revokeToken(c *fiber.Ctx) error {
	id, err := request.Param(c, "id")
	if err != nil {
		return err
	}
	p := request.Principal(c)
	if id == userapi.ThisToken {
		id = p.Token
	}
	return sendSaved(c, false, h.Accounts.RevokeToken(request.Context(c), p, id))
}

// parseKind reads the kind of what can have an access rule, and can be closed.
func parseKind(text string) (command.SetAccess_Kind, error) {
	switch text {
	case "definition":
		return command.SetAccess_DEFINITION, nil
	case "site":
		return command.SetAccess_SITE, nil
	}
	return 0, httperror.BadRequest(fmt.Sprintf("unknown kind %.40q; the kinds are definition and site", text))
}

func (h *Handlers) listAccess(c *fiber.Ctx) error {
	rules, err := h.Accounts.Rules(request.Context(c), request.Principal(c))
	if err != nil {
		return err
	}
	list := userapi.AccessList{Rules: []userapi.Access{}}
	for _, r := range rules {
		view := userapi.Access{Kind: "definition", Name: r.Name, Users: r.Users, Groups: r.Groups, Sites: r.Sites}
		if r.Kind == command.SetAccess_SITE {
			view.Kind = "site"
		}
		list.Rules = append(list.Rules, view)
	}
	return c.JSON(list)
}

func (h *Handlers) setAccess(c *fiber.Ctx) error {
	var r userapi.Access
	if err := request.JSON(c, maxBody, &r); err != nil {
		return err
	}
	kind, err := parseKind(r.Kind)
	if err != nil {
		return err
	}
	return sendSaved(c, false, h.Accounts.SetAccess(request.Context(c), request.Principal(c), &command.SetAccess{
		Kind: kind, Name: r.Name, Users: r.Users, Groups: r.Groups, Ahead: r.Ahead,
	}))
}
