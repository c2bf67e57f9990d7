package programs

import (
	_ "embed"
	"errors"
	"io/fs"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/content"
	"consort/coordinator/downloads"
	"consort/coordinator/jobs"
	"consort/shared/shellword"
	"consort/shared/userapi"
)

const sumSuffix = ".sha256"

//go:embed install.sh
var installScript string

// getProgram sends a program, or its SHA-256 in the format of sha256sum.
func (h *Handlers) getProgram(c *fiber.Ctx, o offer) error {
	platform, onlySum := strings.CutSuffix(c.Params("platform"), sumSuffix)
	file, program, err := h.finder.Open(request.Context(c), o.name, platform)
	if err != nil {
		return err
	}

	name := downloads.FileName(o.name, program.Platform)
	c.Set(userapi.SHA256Header, program.SHA256)
	if onlySum {
		file.Close()
		return sendText(c, program.SHA256+"  "+name+"\n")
	}
	return response.SendFile(c, &jobs.File{
		Reader: content.NewReader(file, program.Size),
		Name:   name, ContentType: fiber.MIMEOctetStream, SHA256: program.SHA256, Size: program.Size,
	})
}

// getInstallScript sends a script that fetches, checks and installs the program for the machine on which it runs.
func (h *Handlers) getInstallScript(c *fiber.Ctx, o offer) error {
	programs, err := h.finder.Find(request.Context(c), o.name)
	if err != nil {
		return err
	}
	settings := "name=" + o.name + " server=" + shellword.Quote(request.Base(c)) + " path=" + o.path + "\n" +
		downloads.Choice(o.name, programs) + "\n"
	return sendText(c, strings.Replace(installScript, "# SETTINGS\n", settings, 1))
}

func (h *Handlers) getLicences(c *fiber.Ctx) error {
	text, err := h.finder.Licences()
	if errors.Is(err, fs.ErrNotExist) {
		return httperror.NotFound("this coordinator was not installed from a package, so it has no list of licences")
	}
	if err != nil {
		return err
	}
	return sendText(c, string(text))
}

func sendText(c *fiber.Ctx, text string) error {
	c.Set(fiber.HeaderContentType, fiber.MIMETextPlainCharsetUTF8)
	c.Set(fiber.HeaderCacheControl, "no-cache") // an upgrade changes the text
	return c.SendString(text)
}
