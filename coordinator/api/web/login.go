package web

import (
	"errors"
	"net/http"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
)

// loginPage has the form for user name and password, and the one for an access token.
type loginPage struct {
	Action  string
	Next    string // address of the page to show after the login
	Problem string // why a login at another server or by an invitation has failed
	OpenID  []openIDButton
	Contact []textPart // whom to ask for an account; nil if the operator has named nobody
	Logout  string     // address that removes a session which has ended; empty if there is none
}

func (h *Handlers) getLogin(c *fiber.Ctx) error {
	return h.sendLogin(c, loginPage{Next: strings.Clone(c.Query("next"))})
}

// getUser tells the script of a page who is logged in, before it sends a form.
func getUser(c *fiber.Ctx) error {
	c.Set(fiber.HeaderCacheControl, "no-store")
	return c.SendString(page.Login(c))
}

func (h *Handlers) sendLogin(c *fiber.Ctx, p loginPage) error {
	p.Action, p.OpenID = page.Path(c, "login"), h.openIDButtons(c, "next", p.Next)
	p.Contact = withLinks(strings.TrimSpace(h.Contact))
	if request.Principal(c).SessionEnded {
		p.Logout = page.Path(c, "logout")
	}
	return h.pages.Send(c, "login", page.Page{
		Title: "Log in", Section: "login", Content: p, KeepsOpener: isPortalLogin(c, p.Next),
	})
}

// isPortalLogin reports whether the page after a login answers a portal, which has opened this window.
func isPortalLogin(c *fiber.Ctx, next string) bool {
	return strings.HasPrefix(next, page.Root(c)+page.PortalLoginPath)
}

// loginFields are the fields of a login.
type loginFields struct{ username, password, token, next string }

// formLimits are those of the forms for logins and passwords.
var formLimits = request.Limits{Form: 16 << 10, Value: 4 << 10}

// takeFields reads a form into some variables, by the names of the fields.
func takeFields(c *fiber.Ctx, fields map[string]*string) error {
	form, err := request.ParseForm(c, formLimits, nil)
	if err != nil {
		return err
	}
	for name, into := range fields {
		if *into, _, err = form.Take(name); err != nil {
			return err
		}
	}
	return nil
}

// postLogin starts a session. Programs get 200 with the cookie, or 401 (AuthVO 1.0, tls-with-password). Browsers get
// the next page, or the login page again.
func (h *Handlers) postLogin(c *fiber.Ctx) error {
	var f loginFields
	err := takeFields(c, map[string]*string{
		"username": &f.username, "password": &f.password, "token": &f.token, "next": &f.next,
	})
	if err != nil {
		return err
	}
	session, err := h.logIn(c, f)
	if err != nil {
		return loginError(c, f, err)
	}

	page.SetSession(c, session)
	if !page.WantsHTML(c) {
		return c.SendString("logged in\n")
	}
	return page.SeeOther(c, localAddress(c, f.next))
}

func (h *Handlers) logIn(c *fiber.Ctx, f loginFields) (session string, err error) {
	if f.token != "" {
		return h.Accounts.LoginByToken(request.Context(c), strings.TrimSpace(f.token), request.Client(c))
	}
	return h.Accounts.LoginByPassword(request.Context(c), f.username, f.password, request.Client(c))
}

// loginError puts a failed login at its field. The status is not 401, because browsers would ask for a password in a
// window of their own.
func loginError(c *fiber.Ctx, f loginFields, err error) error {
	if !page.WantsHTML(c) || httperror.Classify(err).Status != http.StatusUnauthorized {
		return err
	}
	field, message := "password", "the user name or the password is wrong"
	if f.token != "" {
		field, message = "token", "this token is not valid. Check that you copied all of it"
	}
	if errors.Is(err, auth.ErrDisabled) {
		message = "your account is disabled. Ask the operator of this server"
	}
	return page.AtField(field, &httperror.Error{Status: http.StatusForbidden, Code: "bad-credentials", Message: message})
}

// localAddress returns an address of this server, or the first page if it is one of another server.
func localAddress(c *fiber.Ctx, address string) string {
	if !page.IsLocal(c, address) {
		return page.Path(c) + "/"
	}
	return address
}

// postLogout ends the session, also for everybody who has a copy of the cookie.
func (h *Handlers) postLogout(c *fiber.Ctx) error {
	for _, session := range page.Sessions(c) {
		if err := h.Accounts.Logout(request.Context(c), session); err != nil {
			return err
		}
	}
	page.SetSession(c, "")
	for _, p := range h.OpenID {
		page.SetCookie(c, openIDCookie, "", 0) // a login that waits in another tab
		setAskAgain(c, p, true)
	}
	return page.SeeOther(c, page.Path(c, "login"))
}
