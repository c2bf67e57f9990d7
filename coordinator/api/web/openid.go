package web

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/accounts"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/openid"
	"consort/coordinator/state"
	"consort/shared/usertext"
)

// openIDCookie is the name of the cookie between the two requests of a login by OpenID Connect.
const openIDCookie = "consort-openid"

// askAgainCookie begins the name of a cookie that makes a provider ask for a login, even if it remembers one. The
// provider's session is still open after a logout here, or after a refusal, and the next person must not get it.
const askAgainCookie = "consort-ask-again"

// askAgainLife is as long as browsers keep a cookie.
const askAgainLife = 400 * 24 * time.Hour

func askAgainName(p *openid.Provider) string {
	return strings.TrimSuffix(askAgainCookie+"-"+p.Name(), "-")
}

func setAskAgain(c *fiber.Ctx, p *openid.Provider, ask bool) {
	value := ""
	if ask {
		value = "1"
	}
	page.SetCookie(c, askAgainName(p), value, askAgainLife)
}

// openIDButton leads to an OpenID Connect provider.
type openIDButton struct{ Title, Address string }

// openIDButtons returns a button for each provider. purpose and value are a parameter of beginOpenID.
func (h *Handlers) openIDButtons(c *fiber.Ctx, purpose, value string) (buttons []openIDButton) {
	for _, p := range h.OpenID {
		address := page.Root(c) + openIDPath(p) + "?" + url.Values{purpose: {value}}.Encode()
		buttons = append(buttons, openIDButton{p.Title(), address})
	}
	return buttons
}

// openIDPath returns where a login at a provider begins. Each provider returns the browser to an address of its own, so
// that one provider cannot get the code of another (RFC 9700, section 4.4.2).
func openIDPath(p *openid.Provider) string { return path.Join("/login/openid", p.Name()) }

func openIDCallback(c *fiber.Ctx, p *openid.Provider) string {
	return request.Base(c) + openIDPath(p) + "/callback"
}

// beginOpenID sends the browser to the provider. It is a GET request, because browsers do not let a form lead to another
// server under our content security policy. The query has one of these parameters:
//
//	next        the page to show after the login
//	invitation  the secret of an invitation, whose user is connected with the identity
//	connect     the ticket of a user who is logged in, and is connected with the identity
func (h *Handlers) beginOpenID(c *fiber.Ctx, p *openid.Provider) error {
	purpose := url.Values{}
	for _, name := range []string{"next", "invitation", "connect"} {
		if value := c.Query(name); value != "" {
			purpose.Set(name, value)
		}
	}
	// Otherwise a page of somebody else could connect the identity of its visitor with the account of its author.
	if site := c.Get("Sec-Fetch-Site"); purpose.Has("invitation") && (site == "cross-site" || site == "same-site") {
		return page.SeeOther(c, page.Path(c, "password")+"?key="+url.QueryEscape(purpose.Get("invitation")))
	}
	isConnection := purpose.Has("invitation") || purpose.Has("connect")
	askAgain := isConnection || len(page.Cookies(c, askAgainName(p))) > 0
	address, cookie, err := p.Begin(request.Context(c), openIDCallback(c, p), purpose.Encode(), askAgain)
	if err != nil {
		return h.sendOpenIDProblem(c, purpose.Get("next"), err)
	}
	page.SetCookie(c, openIDCookie, cookie, openid.CookieLife)
	return page.SeeOther(c, address)
}

// finishOpenID handles the return of the browser from the provider.
func (h *Handlers) finishOpenID(c *fiber.Ctx, p *openid.Provider) error {
	query, err := url.ParseQuery(string(c.Context().URI().QueryString()))
	if err != nil {
		return h.sendOpenIDProblem(c, "", openid.ErrEnded)
	}
	login, err := p.Finish(request.Context(c), openIDCallback(c, p), query, page.Cookies(c, openIDCookie))
	if refused, ok := errors.AsType[*openid.NotMemberError](err); ok {
		if err := h.Accounts.SetProviderGroups(request.Context(c), refused.Identity, request.Client(c)); err != nil {
			return err
		}
	}
	if err != nil {
		setAskAgain(c, p, true)
		return h.sendOpenIDProblem(c, "", err)
	}
	if login.IsRemembered {
		h.Logger.WarnContext(request.Context(c), "an OpenID Connect provider was told to ask for a login, but has used "+
			"an earlier one; at shared computers, users must log out at the provider too", "issuer", p.Issuer())
	}
	return h.useOpenID(c, p, login, h.Accounts.FindOpenID)
}

// confirmOpenID handles the form of sendConfirmation.
func (h *Handlers) confirmOpenID(c *fiber.Ctx, p *openid.Provider) error {
	var ticket string
	if err := takeFields(c, map[string]*string{"ticket": &ticket}); err != nil {
		return err
	}
	login, err := p.Confirm(ticket, page.Cookies(c, openIDCookie))
	if err != nil {
		return h.sendOpenIDProblem(c, "", err)
	}
	return h.useOpenID(c, p, login, h.Accounts.ConnectByEmail)
}

// findUser returns the user with an identity, for a login that began without an account.
type findUser func(context.Context, openid.Identity) (string, error)

// useOpenID does with an identity what the login began for.
func (h *Handlers) useOpenID(c *fiber.Ctx, p *openid.Provider, login *openid.Login, find findUser) (err error) {
	purpose, _ := url.ParseQuery(login.Next) // made by beginOpenID, and signed
	next := localAddress(c, purpose.Get("next"))
	if purpose.Has("connect") {
		next = page.Path(c, "account") + "#providers"
		err = h.Accounts.ConnectOwn(request.Context(c), request.Principal(c), purpose.Get("connect"), login.Identity)
	} else {
		err = h.logInByOpenID(c, login.Identity, purpose.Get("invitation"), find)
	}

	setAskAgain(c, p, err != nil)
	if unconfirmed, ok := errors.AsType[*accounts.UnconfirmedError](err); ok {
		return h.sendConfirmation(c, p, login, unconfirmed.User)
	}
	if errors.Is(err, accounts.ErrNoAccount) {
		err = p.Refuse(login.Identity, err, adviceWithoutAccount(login.Identity))
	} else if err != nil {
		err = fmt.Errorf("%w. The provider has sent %s", err, login.Identity.Describe())
	}
	if err != nil {
		return h.sendOpenIDProblem(c, next, err)
	}

	p.NoteLoginNow()
	page.SetCookie(c, openIDCookie, "", 0)
	return page.SeeOther(c, next)
}

// adviceWithoutAccount tells the operator how a person without a connected account can get in.
func adviceWithoutAccount(id openid.Identity) string {
	const invite = `Send this person a link from "consort user invite".`
	switch {
	case id.CreateUser:
		return "An existing account has the same name or address, so no second account was created. " + invite
	case id.UserInfoProblem != "" && id.Email == "":
		return "Without a verified address in the ID token, no account is found or created. " + invite
	}
	return "No account is connected with this identity. " + invite +
		" Or give the account an address that the provider has verified, or set create_users."
}

// logInByOpenID starts a session of the user with an identity, or of the user with an invitation if there is one.
func (h *Handlers) logInByOpenID(c *fiber.Ctx, id openid.Identity, invitation string, find findUser) (err error) {
	var user string
	if invitation != "" {
		user, err = h.Accounts.ConnectInvited(request.Context(c), invitation, id, request.Client(c))
	} else {
		user, err = find(request.Context(c), id)
	}
	if err != nil {
		return err
	}
	if err := h.Accounts.SetProviderGroups(request.Context(c), id, request.Client(c)); err != nil {
		return err
	}
	return h.startSession(c, user, state.LoginByOpenID)
}

// confirmationPage asks whether an identity belongs to the owner of an account.
type confirmationPage struct {
	openid.Identity
	Issuer, User   string
	Action, Ticket string
	Again          string // address that begins the login again, with another identity
}

func (h *Handlers) sendConfirmation(c *fiber.Ctx, p *openid.Provider, login *openid.Login, user string) error {
	ticket, cookie := p.Postpone(login)
	page.SetCookie(c, openIDCookie, cookie, openid.CookieLife)

	begin := page.Root(c) + openIDPath(p)
	content := confirmationPage{
		Identity: login.Identity, Issuer: p.Issuer(), User: user, Action: begin + "/callback", Ticket: ticket,
		Again: begin + "?" + login.Next,
	}
	purpose, _ := url.ParseQuery(login.Next)
	return h.pages.Send(c, "identity", page.Page{
		Title: "Is this you?", Section: "login", Content: content, KeepsOpener: isPortalLogin(c, purpose.Get("next")),
	})
}

// renewURL returns where a user whose groups have lapsed logs in again, and then gets the page next. It is "" if none
// have lapsed.
func (h *Handlers) renewURL(c *fiber.Ctx, u *state.User, next string) string {
	for i, button := range h.openIDButtons(c, "next", next) {
		if u.GrantOf(h.OpenID[i].Issuer()).GetLapsed() {
			return button.Address
		}
	}
	return ""
}

// providerTable shows a user's identities on the page of the account.
type providerTable struct {
	Rows          []providerRow
	CanChange     bool
	DisconnectURL string
}

// providerRow is a provider, and the id of the user there if they are connected.
type providerRow struct{ Title, Issuer, ID, ConnectURL string }

func (h *Handlers) providerTable(c *fiber.Ctx, u *state.User) providerTable {
	ticket := h.Accounts.ConnectionTicket(request.Principal(c))
	table := providerTable{CanChange: ticket != "", DisconnectURL: page.Path(c, "account", "disconnect")}
	for i, button := range h.openIDButtons(c, "connect", ticket) {
		issuer := h.OpenID[i].Issuer()
		id := strings.TrimPrefix(u.OpenIDSubjectAt(issuer), issuer+" ")
		table.Rows = append(table.Rows, providerRow{button.Title, issuer, id, button.Address})
	}
	return table
}

// postDisconnect removes the identity of the user at a provider.
func (h *Handlers) postDisconnect(c *fiber.Ctx) error {
	var issuer string
	if err := takeFields(c, map[string]*string{"issuer": &issuer}); err != nil {
		return err
	}
	if err := h.Accounts.DisconnectOwn(request.Context(c), request.Principal(c), issuer); err != nil {
		return err
	}
	return page.SeeOther(c, page.Path(c, "account")+"#providers")
}

// openIDProblems are the errors that the login page shows. Their details are in the log.
var openIDProblems = []error{
	openid.ErrUnavailable, openid.ErrSetup, openid.ErrEnded, openid.ErrCancelled, openid.ErrInvalid, openid.ErrNotMember,
	accounts.ErrNoAccount, accounts.ErrDisabled, accounts.ErrInvitation, accounts.ErrIdentityTaken,
	accounts.ErrOtherIdentity,
}

// maxLoggedProblem is how many letters of such an error are logged. It has room for what the provider has sent.
const maxLoggedProblem = 2000

// sendOpenIDProblem sends the login page with the reason why a login failed.
func (h *Handlers) sendOpenIDProblem(c *fiber.Ctx, next string, err error) error {
	for _, problem := range openIDProblems {
		if !errors.Is(err, problem) {
			continue
		}
		h.Logger.WarnContext(request.Context(c), "login by OpenID Connect failed",
			"error", usertext.Shorten(err.Error(), maxLoggedProblem))
		c.Status(http.StatusForbidden)
		if problem == openid.ErrUnavailable || problem == openid.ErrSetup {
			c.Status(http.StatusServiceUnavailable)
		}
		return h.sendLogin(c, loginPage{Next: next, Problem: page.Sentence(problem.Error())})
	}
	return err
}
