package sites

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/state"
	"consort/shared/siteapi"
)

// maxDefinition is the maximum size in bytes of the files of a definition in one answer. Larger ones contain data,
// which an administrator cannot read anyway.
const maxDefinition = 32 << 20

// jsonMemory is how much more memory than the files of a definition their JSON needs while it is made.
const jsonMemory = 4

func (h *Handlers) getSelf(c *fiber.Ctx) error {
	site, err := h.authenticate(c)
	if err != nil {
		return err
	}
	return c.JSON(siteapi.Self{Site: site, Time: time.Now().UTC()})
}

// getDefinition sends a definition with the content of its files.
func (h *Handlers) getDefinition(c *fiber.Ctx) error {
	if _, err := h.authenticate(c); err != nil {
		return err
	}
	name, err := request.Param(c, "name")
	if err != nil {
		return err
	}
	published, err := h.Definitions.Get(name)
	if err != nil {
		return err
	}
	if published.Record.IsDraft() && !strings.Contains(name, "@") {
		return httperror.NotFound(fmt.Sprintf("%[1]s is not published yet; its newest draft is %[1]s@draft", name))
	}

	size := published.Record.Size()
	if size > maxDefinition {
		return &httperror.Error{
			Status: http.StatusRequestEntityTooLarge, Code: "too-large",
			Message: fmt.Sprintf("the files of %s have %d bytes; get them from whoever publishes them", name, size),
		}
	}

	document, err := h.definitionDocument(c, published.Record, size)
	if err != nil {
		return err
	}
	c.Set(fiber.HeaderContentType, fiber.MIMEApplicationJSON)
	return document.Send(c)
}

// definitionDocument reads the files of a definition, which have size bytes together.
func (h *Handlers) definitionDocument(c *fiber.Ctx, d *state.Definition, size int64) (*response.Document, error) {
	memory, err := response.ReserveMemory(c, jsonMemory*size)
	if err != nil {
		return nil, err
	}
	defer memory.Release()

	contents, err := h.Definitions.Contents(d)
	if err != nil {
		return nil, err
	}
	return response.NewDocument(request.Context(c), func(w io.Writer) error {
		return json.NewEncoder(w).Encode(siteapi.DefinitionFiles{Name: d.Name, Version: d.Version, Files: contents})
	})
}
