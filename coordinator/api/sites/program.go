package sites

import (
	"fmt"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/agentfile"
	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/content"
	"consort/coordinator/jobs"
	"consort/shared/userapi"
)

const sumSuffix = ".sha256"

// getProgram sends the program consort-agent, or its SHA-256 in the format of sha256sum. It needs no token, because a
// site has none before it runs the program.
func (h *Handlers) getProgram(c *fiber.Ctx) error {
	file, program, err := h.Program.Open(request.Context(c))
	if err != nil {
		return err
	}

	platform, onlySum := strings.CutSuffix(c.Params("platform"), sumSuffix)
	if platform != program.Platform {
		file.Close()
		return httperror.NotFound(fmt.Sprintf("this coordinator offers %s for %s only; copy the program for %.40q from "+
			"the release", agentfile.Name, program.Platform, platform))
	}

	c.Set(userapi.SHA256Header, program.SHA256)
	if onlySum {
		file.Close()
		c.Set(fiber.HeaderContentType, fiber.MIMETextPlainCharsetUTF8)
		return c.SendString(program.SHA256 + "  " + agentfile.Name + "\n")
	}
	return response.SendFile(c, &jobs.File{
		Reader: content.NewReader(file, program.Size),
		Name:   agentfile.Name, ContentType: fiber.MIMEOctetStream, SHA256: program.SHA256, Size: program.Size,
	})
}
