package jobpage

import (
	"encoding/json"
	"errors"
	"strconv"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/coordinator/pki"
)

// errNoLink is the answer to a wrong, changed or old link.
var errNoLink = httperror.NotFound("this link is not valid any more; open the job's page and send the file to " +
	"your program again")

// fileLink is the content of a link to one result of a job. The link has the rights of the user who made it, so it ends
// when the job is no longer shared with this user.
type fileLink struct {
	Job, Result string
	User        auth.Principal
	AsVOTable   bool `json:",omitempty"` // a table of text is converted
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
	address := request.Base(c) + request.EscapePath("open", jobs.CleanFileName(o.FileName))
	link := fileLink{
		Job: j.Id, Result: o.Id, User: page.LinkUser(request.Principal(c)), AsVOTable: c.Query("as") == "votable",
	}
	if link.AsVOTable {
		address += ".vot"
	}
	address += "?key=" + h.signLink(link, time.Now()) // the log has no queries
	if hdu := c.QueryInt("hdu"); hdu > 0 {
		address += "#" + strconv.Itoa(hdu) // as TOPCAT names an HDU
	}
	return c.SendString(address)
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
	if err := h.Jobs.FetchResults(request.Context(c), j, o); err != nil {
		return err
	}
	f, err := h.Jobs.OpenResult(j, o)
	if err != nil {
		return err
	}
	if link.AsVOTable {
		return sendAsVOTable(c, f)
	}
	return response.SendFile(c, f)
}
