package sweeppage

import (
	"encoding/json"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/auth"
	"consort/coordinator/datalink"
	"consort/coordinator/pki"
	"consort/coordinator/sweeps/export"
)

// tableLink is the content of a link to some rows of a sweep. It has the rights of the user who made it.
type tableLink struct {
	Sweep string
	Where []string
	User  auth.Principal
}

// getLink answers with a link to the table, as text. It works for a short time without a login.
func (h *Handlers) getLink(c *fiber.Ctx) error {
	v, err := h.open(c)
	if err != nil {
		return err
	}
	text, _ := json.Marshal(tableLink{v.Record.Id, v.options["where"], page.LinkUser(v.user)}) // cannot fail
	key := pki.Sign(h.LinkKey, text, time.Now().Add(page.LinkLife))
	c.Set(fiber.HeaderCacheControl, "no-store")
	return c.SendString(request.Base(c) + request.EscapePath("open", "sweeps", v.Record.Name+".vot") + "?key=" + key)
}

// openLink answers with the table of a link as a VOTable. The name in the address is only for people.
func (h *Handlers) openLink(c *fiber.Ctx) error {
	errNoLink := httperror.NotFound("this link is not valid any more; open the sweep's page and send the table to " +
		"your program again")
	var link tableLink
	if text, valid := pki.Verify(h.LinkKey, c.Query("key"), time.Now()); !valid || json.Unmarshal(text, &link) != nil {
		return errNoLink
	}
	sheet, err := h.Sweeps.Open(request.Context(c), link.User, link.Sweep)
	if err != nil {
		return err
	}
	rows, err := sheet.Select(link.Where)
	if err != nil {
		return err
	}

	format, err := export.FormatNamed("vot")
	if err != nil {
		return err
	}
	list := request.Base(c) + request.EscapePath("rest", sheet.Record.Definition) + "/"
	resultURL := func(job, result string) string { return list + job + "/results/" + result }
	table, err := export.OfSweep(request.Context(c), sheet, rows, resultURL)
	if err != nil {
		return err
	}
	file, err := table.In(format)
	if err != nil {
		return err
	}
	if file.Codes, err = datalink.NewCatalogue(h.Definitions, link.User, request.Base(c)); err != nil {
		return err
	}
	memory, err := response.ReserveMemory(c, response.StreamMemory)
	if err != nil {
		return err
	}
	return memory.StreamWhole(c, format.ContentType, file.Write)
}
