package web

import (
	"slices"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/credentials"
	"consort/shared/userapi"
)

// consentPage lets a user choose which credentials the jobs of each portal may use.
type consentPage struct {
	Action  string
	Portals []portalConsents
	Done    string
}

type portalConsents struct {
	Origin   string
	Consents []credentials.Consent
}

func (h *Handlers) getConsent(c *fiber.Ctx) error { return h.sendConsent(c, "") }

// postConsent takes the origin of a portal, and a field credential for each one that it may use.
func (h *Handlers) postConsent(c *fiber.Ctx) error {
	form, err := request.ParseForm(c, formLimits, nil)
	if err != nil {
		return err
	}
	origin, _, err := form.Take("origin")
	if err != nil {
		return err
	}
	if !slices.Contains(h.Origins, origin) {
		return httperror.BadRequest("the operator has not listed this portal in the server's origins setting")
	}
	restarted, err := h.allowPortal(c, origin, form)
	if err != nil {
		return err
	}
	done := "Your choice for " + origin + " is saved."
	if restarted > 0 {
		done += " Held jobs that were restarted: " + page.Number(int64(restarted)) + "."
	}
	return h.sendConsent(c, done)
}

// allowPortal stores the boxes that the user has changed. It returns how many held jobs were restarted.
func (h *Handlers) allowPortal(c *fiber.Ctx, origin string, form *request.Form) (int, error) {
	ctx, user := request.Context(c), request.Principal(c)
	consents, err := h.Credentials.Consents(ctx, user, origin)
	if err != nil {
		return 0, err
	}
	var allowed []string
	for _, consent := range consents {
		if consent.IsAllowed {
			allowed = append(allowed, consent.Name)
		}
	}
	allowed, _ = page.NewEdit(form).Words("credential", allowed)
	return h.Credentials.AllowPortal(ctx, user, origin, allowed)
}

func (h *Handlers) sendConsent(c *fiber.Ctx, done string) error {
	user := request.Principal(c)
	if err := h.Accounts.AllowPortalToken(user, nil); err != nil {
		return err // the login page leads back to this one
	}
	p := &consentPage{Action: page.Root(c) + userapi.ConsentPath, Done: done}
	for _, origin := range h.Origins {
		consents, err := h.Credentials.Consents(request.Context(c), user, origin)
		if err != nil {
			return err
		}
		if consents != nil {
			p.Portals = append(p.Portals, portalConsents{origin, consents})
		}
	}
	return h.pages.Send(c, "consent", page.Page{Title: "Credentials for portals", Section: "account", Content: p})
}
