package web

import (
	"net/url"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/state"
)

// programPage asks a user whether a program may act for them.
type programPage struct {
	Action, Request, Back string
	User, Machine, Code   string
	May                   string // what the program may do
	Until                 time.Time
	Done                  bool   // the user has confirmed it
	RenewURL              string // see renewURL
}

// scopeTexts say what a program with a token may do.
var scopeTexts = map[string]string{
	state.ScopeAll:  "do everything that you may do here",
	state.ScopeJobs: "read what you may read, and create and change your jobs",
	state.ScopeRead: "read what you may read, and change nothing",
}

func (h *Handlers) getProgramLogin(c *fiber.Ctx) error {
	return h.sendProgramLogin(c, c.Query("request"), false)
}

func (h *Handlers) sendProgramLogin(c *fiber.Ctx, signed string, done bool) error {
	login, code, err := h.Accounts.ReadProgramLogin(signed)
	if err != nil {
		return err
	}
	user := request.Principal(c)
	if user.Anonymous {
		return auth.ErrUnauthenticated // the login page leads back to this one
	}

	// A browser that is still logged in would not come by the provider, and "consort login" would renew nothing.
	account, err := h.Accounts.Account(request.Context(c), user, user.Name)
	if err != nil {
		return err
	}
	back := page.Path(c, "login", "program") + "?" + url.Values{"request": {signed}, "renewed": {"1"}}.Encode()
	renew := h.renewURL(c, account.User, back)
	if renew != "" && !done && c.Query("renewed") == "" {
		return page.SeeOther(c, renew)
	}

	return h.pages.Send(c, "program", page.Page{Title: "Log in a program", Section: "login", Content: programPage{
		Action: page.Path(c, "login", "program"), Request: signed, Back: page.Path(c) + "/",
		User: user.Name, Machine: login.Machine, Code: code, May: scopeTexts[login.Scope],
		Until: time.Now().AddDate(0, 0, login.Days), Done: done, RenewURL: renew,
	}})
}

func (h *Handlers) postProgramLogin(c *fiber.Ctx) error {
	var signed string
	if err := takeFields(c, map[string]*string{"request": &signed}); err != nil {
		return err
	}
	user := request.Principal(c)
	if user.Anonymous {
		return auth.ErrUnauthenticated
	}
	if err := h.Accounts.ConfirmProgramLogin(request.Context(c), user, signed, request.Client(c)); err != nil {
		return err
	}
	return h.sendProgramLogin(c, signed, true)
}
