package web

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/accounts"
	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/credentials"
	"consort/coordinator/definitions"
	"consort/coordinator/state"
)

// portalPage asks a user whether the page of a portal may run codes for them.
type portalPage struct {
	Action, Origin, User string
	Codes                []portalCode
	Names                string   // of the codes, with commas
	LeftOut              []string // what the portal asks for, but the user cannot give
	Life                 string
	Consents             []credentials.Consent // none if the user has no credentials, or cannot choose with this login
	Token                string                // JSON of a portalToken, after the user has agreed
}

type portalCode struct{ Name, Title string }

// portalToken is what the page of a portal gets.
type portalToken struct {
	Token   string    `json:"token"`
	User    string    `json:"user"`
	Codes   []string  `json:"codes"`
	Expires time.Time `json:"expires"`
}

// getPortalLogin takes the origin of the page, and lists with commas: codes, and jobs whose codes the page needs.
func (h *Handlers) getPortalLogin(c *fiber.Ctx) error {
	p, err := h.newPortalPage(c, c.Query("origin"), c.Query("codes"), c.Query("jobs"))
	if err != nil {
		return err
	}
	return h.sendPortalPage(c, p)
}

func (h *Handlers) postPortalLogin(c *fiber.Ctx) error {
	form, err := request.ParseForm(c, formLimits, nil)
	if err != nil {
		return err
	}
	origin, _, originErr := form.Take("origin")
	codes, _, codesErr := form.Take("codes")
	if err := errors.Join(originErr, codesErr); err != nil {
		return err
	}
	p, err := h.newPortalPage(c, origin, codes, "")
	if err == nil && p.Consents != nil {
		_, err = h.allowPortal(c, origin, form)
	}
	if err != nil {
		return err
	}

	given := portalToken{User: p.User, Codes: splitList(p.Names)}
	given.Token, given.Expires, err = h.Accounts.NewPortalToken(request.Context(c), request.Principal(c), origin,
		given.Codes)
	if err != nil {
		return err
	}
	data, err := json.Marshal(given)
	if err != nil {
		return fmt.Errorf("encode the token of a portal: %w", err)
	}
	p.Token = string(data)
	return h.sendPortalPage(c, p)
}

func (h *Handlers) sendPortalPage(c *fiber.Ctx, p *portalPage) error {
	return h.pages.Send(c, "portal", page.Page{Title: "Allow a portal", Section: "login", Content: p, KeepsOpener: true})
}

// newPortalPage checks what a portal asks for. It leaves out the codes that the user cannot run, so that the portal's
// other forms work.
func (h *Handlers) newPortalPage(c *fiber.Ctx, origin, codes, jobs string) (*portalPage, error) {
	user, asked, jobIDs := request.Principal(c), splitList(codes), splitList(jobs)
	switch n := len(asked) + len(jobIDs); {
	case !slices.Contains(h.Origins, origin):
		return nil, &httperror.Error{Status: http.StatusForbidden, Code: "foreign-origin", Message: fmt.Sprintf(
			"the page at %.200q cannot use this server, because the operator has not listed it in the origins setting", origin)}
	case n == 0 || n > state.MaxTokenCodes:
		return nil, httperror.BadRequest(fmt.Sprintf("the portal must ask for 1 to %d codes", state.MaxTokenCodes))
	}
	if err := h.Accounts.AllowPortalToken(user, nil); err != nil {
		return nil, err // the login page leads back to this one
	}

	p := &portalPage{
		Action: page.Root(c) + page.PortalLoginPath, Origin: origin, User: user.Name,
		Life: page.Duration(accounts.PortalTokenLife),
	}
	if ticket := c.Query(page.TicketParameter); ticket != "" {
		p.Action += "?" + url.Values{page.TicketParameter: {ticket}}.Encode()
	}
	if err := h.addConsents(c, p, user); err != nil {
		return nil, err
	}
	for _, id := range jobIDs {
		if j, err := h.Jobs.Head(request.Context(c), user, "", id); err == nil && j.Owner == user.Name {
			asked = append(asked, j.Definition)
		} else {
			p.LeftOut = append(p.LeftOut, "the job "+id)
		}
	}
	return p, h.addPortalCodes(p, user, asked)
}

func (h *Handlers) addConsents(c *fiber.Ctx, p *portalPage, user auth.Principal) (err error) {
	user.Portal = p.Origin
	if p.Consents, err = h.Credentials.Consents(request.Context(c), user, p.Origin); errors.Is(err, auth.ErrForbidden) {
		return nil
	}
	return err
}

func (h *Handlers) addPortalCodes(p *portalPage, user auth.Principal, asked []string) error {
	var names []string
	var lapse error
	for _, ref := range asked {
		d, err := h.Definitions.Find(user, ref)
		switch {
		case auth.IsLapsed(err):
			lapse = err
			p.LeftOut = append(p.LeftOut, ref+" (log in again to renew your membership)")
		case err != nil && !errors.Is(err, definitions.ErrNotFound):
			return err
		case err != nil || h.Accounts.AllowPortalToken(user, []string{d.Record.Name}) != nil:
			p.LeftOut = append(p.LeftOut, ref)
		case !slices.Contains(names, d.Record.Name):
			names = append(names, d.Record.Name)
			p.Codes = append(p.Codes, portalCode{d.Record.Name, d.Definition.Title})
		}
	}
	if names == nil && lapse != nil {
		return lapse
	}
	if p.Names = strings.Join(names, ","); names == nil {
		return httperror.NotFound(fmt.Sprintf("the portal asks for %.300s; these codes do not exist here, or the "+
			"user %s may not use them", strings.Join(p.LeftOut, ", "), user.Name))
	}
	return nil
}

func splitList(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == ' ' })
}
