package jobpage

import (
	"encoding/json"
	"errors"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/pki"
)

// errNoLink is the answer to a wrong, changed or old link.
var errNoLink = httperror.NotFound("this link is not valid any more; open the page of the job and send the file again")

// fileLink is the content of a link to one result of a job. The link has the rights of the user who made it, so it ends
// when the job is no longer shared with this user.
type fileLink struct {
	Job, Result string
	User        auth.Principal
}

// signLink returns a token that contains a link.
func (h *Handlers) signLink(link fileLink, now time.Time) string {
	text, _ := json.Marshal(link) // cannot fail
	return pki.Sign(h.LinkKey, text, now.Add(page.LinkLife))
}

// checkLink returns the link that a token contains, nil if it is not valid.
func (h *Handlers) checkLink(token string, now time.Time) *fileLink {
	text, valid := pki.Verify(h.LinkKey, token, now)
	link := new(fileLink)
	if !valid || json.Unmarshal(text, link) != nil {
		return nil
	}
	return link
}

// getLink answers with a link to a result, as text. The script requests it when it needs it, because it works only for a
// short time.
func (h *Handlers) getLink(c *fiber.Ctx) error {
	j, err := h.readJob(c)
	if err != nil {
		return err
	}
	o := j.Output(c.Query("result"))
	if o == nil || o.Collection {
		return httperror.NotFound("the job has no such file")
	}
	c.Set(fiber.HeaderCacheControl, "no-store")
	address := request.Base(c) + request.EscapePath("open", request.CleanFileName(o.FileName))
	key := h.signLink(fileLink{j.Id, o.Id, page.LinkUser(request.Principal(c))}, time.Now())
	return c.SendString(address + "?key=" + key) // the log has no queries
}

// openLink answers with the file of a link. Whoever has the link may read it. The name in the address is only for
// people.
func (h *Handlers) openLink(c *fiber.Ctx) error {
	link := h.checkLink(c.Query("key"), time.Now())
	if link == nil {
		return errNoLink
	}
	j, err := h.Jobs.Get(request.Context(c), link.User, "", link.Job)
	if errors.Is(err, auth.ErrForbidden) || errors.Is(err, auth.ErrUnauthenticated) || errors.Is(err, command.ErrNotFound) {
		return errNoLink
	}
	if err != nil {
		return err
	}
	o := j.Output(link.Result)
	if o == nil {
		return errNoLink
	}
	f, err := h.Jobs.OpenResult(j, o)
	if err != nil {
		return err
	}
	return response.SendFile(c, f)
}
