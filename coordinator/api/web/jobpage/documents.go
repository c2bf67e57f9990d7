package jobpage

import (
	"bytes"
	"context"
	"io"
	"path"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/response"
	"consort/coordinator/jobs"
	"consort/coordinator/preview"
	"consort/shared/definition"
)

// documentPolicy gives HTML of a job an origin of its own, and forbids scripts, forms and all requests. It holds also
// outside of the frame.
const documentPolicy = "sandbox; default-src 'none'; style-src 'unsafe-inline'; img-src data:; font-src data:; " +
	"media-src data:; form-action 'none'; base-uri 'none'; frame-ancestors 'self'"

// pdfPolicy has no sandbox, because browsers do not start their viewer in one. The viewer has an origin of its own.
const pdfPolicy = "default-src 'none'; form-action 'none'; frame-ancestors 'self'"

// getDocument answers with the content of a frame: a PDF, or the HTML of a report or a notebook.
func (h *Handlers) getDocument(c *fiber.Ctx) error {
	j, f, err := h.openShown(c)
	if err != nil {
		return err
	}
	if preview.IsPDF(f) {
		c.Set(fiber.HeaderContentSecurityPolicy, pdfPolicy)
		f.ContentType = "application/pdf"
		return response.SendFile(c, f)
	}
	defer f.Close()

	var page bytes.Buffer
	err = withDrawTime(c, func(ctx context.Context) error {
		return preview.WriteDocument(ctx, &page, previewFile(f), h.neighbours(ctx, j, pathOf(c, j)))
	})
	if err != nil {
		return err
	}
	memory, err := response.ReserveMemory(c, int64(page.Cap()))
	if err != nil {
		return err
	}
	c.Set(fiber.HeaderContentSecurityPolicy, documentPolicy)
	c.Set(fiber.HeaderReferrerPolicy, "no-referrer")
	c.Set("X-DNS-Prefetch-Control", "off")
	return memory.StreamWhole(c, fiber.MIMETextHTMLCharsetUTF8, func(w io.Writer) error {
		_, err := page.WriteTo(w)
		return err
	})
}

// pathOf returns the path that the file of a request had in the working folder, as far as it is known.
func pathOf(c *fiber.Ctx, j *jobs.Job) string {
	if declared := j.Definition.Output(c.Query("result")); c.Query("path") == "" && declared != nil {
		return declared.File
	}
	return c.Query("path")
}

// neighbours finds the pictures and style sheets of a document among the results of its job.
func (h *Handlers) neighbours(ctx context.Context, j *jobs.Job, document string) preview.Neighbours {
	return func(relative string, fits func(int64) bool) ([]byte, string) {
		f := h.openByPath(ctx, j, path.Join(path.Dir(document), relative))
		if f == nil {
			return nil, ""
		}
		defer f.Close()
		if !fits(f.Size) {
			return nil, ""
		}
		data := make([]byte, f.Size)
		if n, _ := f.ReadAt(data, 0); n < len(data) {
			return nil, ""
		}
		return data, pictureType(f.Name, f.ContentType)
	}
}

// openByPath opens the result that had a path in the working folder. It returns nil if there is none that can be read.
func (h *Handlers) openByPath(ctx context.Context, j *jobs.Job, wanted string) *jobs.File {
	for _, o := range j.Results.GetOutputs() {
		name := wanted
		if declared := j.Definition.Output(o.Id); !o.Collection && declared != nil {
			if matches, _ := path.Match(path.Dir(declared.File), path.Dir(wanted)); matches {
				name = path.Base(wanted) // the job has only this of a single file
			}
		}
		if f, err := h.Jobs.OpenResultFile(ctx, j, o, name); err == nil {
			return f
		}
	}
	return nil
}

// pictureType returns the media type of a picture by what was declared or by its ending, or else the declared type.
func pictureType(name, declared string) string {
	if byEnding := definition.TypeByEnding(name); strings.HasPrefix(byEnding, "image/") {
		return byEnding
	}
	return definition.BareType(declared)
}
