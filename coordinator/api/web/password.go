package web

import (
	"errors"
	"net/http"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/accounts"
	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/state"
)

// passwordPage is the form with which a user sets or changes a password.
type passwordPage struct {
	Action     string
	AccountURL string
	Title      string
	User       string
	Key        string // of an invitation; empty if the user must know the old password
	Changed    bool
	// TokensEnded: the access tokens were revoked, too.
	TokensEnded bool
	Minimum     int            // characters
	OpenID      []openIDButton // with which an invited user needs no password
}

func (h *Handlers) getPassword(c *fiber.Ctx) error {
	return h.sendPassword(c, passwordPage{Key: strings.Clone(c.Query("key"))})
}

// sendPassword completes and sends a page. Without an invitation, the user must be logged in.
func (h *Handlers) sendPassword(c *fiber.Ctx, p passwordPage) (err error) {
	p.Action, p.Title, p.Minimum = page.Path(c, "password"), "Change your password", auth.MinPassword
	p.AccountURL = page.Path(c, "account")
	if p.Key != "" {
		p.Title, p.OpenID = "Choose a password", h.openIDButtons(c, "invitation", p.Key)
		p.User, err = h.Accounts.Invited(request.Context(c), p.Key)
		if errors.Is(err, accounts.ErrInvitation) {
			return h.sendUsedInvitation(c)
		}
		if err != nil {
			return err
		}
	} else if p.User = request.Principal(c).Name; p.User == "" {
		return auth.ErrUnauthenticated
	}
	return h.pages.Send(c, "password", page.Page{Title: p.Title, Section: "login", Content: p})
}

func (h *Handlers) postPassword(c *fiber.Ctx) error {
	var key, old, password, again, tokens string
	err := takeFields(c, map[string]*string{
		"key": &key, "old": &old, "password": &password, "again": &again, "tokens": &tokens,
	})
	if err != nil {
		return err
	}
	if password != again {
		return page.AtField("again", httperror.BadRequest("the two new passwords differ"))
	}

	err = h.setPassword(c, key, old, accounts.NewPassword{Password: password, EndTokens: tokens == "end"})
	switch {
	case errors.Is(err, auth.ErrBadCredentials):
		return page.AtField("old", &httperror.Error{
			Status: http.StatusForbidden, Code: "bad-credentials",
			Message: "the old password is wrong. If you have no password yet, ask an operator for a link to set one",
		})
	case errors.Is(err, auth.ErrWeakPassword):
		return page.AtField("password", err)
	case errors.Is(err, accounts.ErrInvitation):
		return h.sendUsedInvitation(c)
	case err != nil:
		return err
	case key != "":
		return page.SeeOther(c, page.Path(c)+"/")
	}
	return h.sendPassword(c, passwordPage{Changed: true, TokensEnded: tokens == "end"})
}

// sendUsedInvitation sends the login page, because the user may have set the password with this link.
func (h *Handlers) sendUsedInvitation(c *fiber.Ctx) error {
	c.Status(http.StatusNotFound)
	return h.sendLogin(c, loginPage{
		Problem: "This link was already used or has expired. If you have set your password with it, log in. Otherwise " +
			"ask an operator for a new link.",
	})
}

// setPassword sets the password of an invited user, or changes that of the caller. All sessions end, so that a copy of a
// cookie is worth nothing. The browser gets a new one.
func (h *Handlers) setPassword(c *fiber.Ctx, key, old string, n accounts.NewPassword) (err error) {
	user := request.Principal(c).Name
	if key != "" {
		user, err = h.Accounts.AcceptInvitation(request.Context(c), key, n, request.Client(c))
	} else {
		err = h.Accounts.ChangePassword(request.Context(c), request.Principal(c), old, n)
	}
	if err != nil {
		return err
	}
	return h.startSession(c, user, state.LoginByPassword)
}

func (h *Handlers) startSession(c *fiber.Ctx, user, method string) error {
	session, err := h.Accounts.NewSession(request.Context(c), user, method, request.Client(c))
	if err != nil {
		return err
	}
	page.SetSession(c, session)
	return nil
}
