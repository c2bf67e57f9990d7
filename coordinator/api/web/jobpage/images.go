package jobpage

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/jobs"
	"consort/coordinator/preview"
)

// smallSide is the size in pixels of an image for the table of a sweep.
const smallSide = 96

// getImage answers with an image of a FITS file as PNG.
func (h *Handlers) getImage(c *fiber.Ctx) error {
	stretch := cmp.Or(c.Query("stretch"), "asinh")
	side := cmp.Or(map[string]int{"small": smallSide, "gallery": gallerySide}[c.Query("size")], preview.MaxSide)
	options := fmt.Sprint(stretch, " ", side)
	return h.sendDrawn(c, "image/png", options, func(ctx context.Context, w io.Writer, f preview.File, hdu int) error {
		err := preview.FITSImage(ctx, w, f, hdu, side, stretch)
		if errors.Is(err, preview.ErrNoImage) && c.Query("hdu") == "" { // many files begin with an empty HDU
			err = preview.FITSImage(ctx, w, f, 1, side, stretch)
		}
		if errors.Is(err, preview.ErrNoImage) || errors.Is(err, preview.ErrStretch) {
			return httperror.NotFound(err.Error())
		}
		return err
	})
}

// getPlot answers with the plot of a spectrum as SVG.
func (h *Handlers) getPlot(c *fiber.Ctx) error {
	return h.sendDrawn(c, "image/svg+xml", "plot", preview.Plot)
}

// sendDrawn answers with a picture that draw makes from the file of a request. options tell it from other pictures.
func (h *Handlers) sendDrawn(
	c *fiber.Ctx, mediaType, options string, draw func(context.Context, io.Writer, preview.File, int) error,
) error {
	_, f, err := h.openShown(c)
	if err != nil {
		return err
	}
	defer f.Close()
	hdu, _ := strconv.Atoi(c.Query("hdu"))

	sum := sha256.Sum256(fmt.Appendf(nil, "%s %d %s", f.SHA256, hdu, options))
	etag := `"` + hex.EncodeToString(sum[:16]) + `"`
	var picture bytes.Buffer
	if c.Get(fiber.HeaderIfNoneMatch) == etag {
		c.Status(fiber.StatusNotModified)
	} else if err := withDrawTime(c, func(ctx context.Context) error {
		return draw(ctx, &picture, previewFile(f), hdu)
	}); err != nil {
		return err
	}
	c.Set(fiber.HeaderETag, etag)
	c.Set(fiber.HeaderCacheControl, "private, max-age=3600")
	c.Set(fiber.HeaderContentType, mediaType)
	return c.Send(picture.Bytes())
}

// openShown opens the file that a request names: an input, a snapshot, a result, or a path in a result.
func (h *Handlers) openShown(c *fiber.Ctx) (j *jobs.Job, f *jobs.File, err error) {
	if j, err = h.readJob(c); err != nil {
		return nil, nil, err
	}
	switch o := j.Output(c.Query("result")); {
	case c.Query("input") != "":
		f, err = h.Jobs.OpenInput(request.Context(c), j, c.Query("input"), 0)
	case c.Query("snapshot") != "":
		f, err = h.openSnapshot(c, j)
	case o == nil:
		err = httperror.NotFound("the job has no such file")
	case c.Query("path") != "":
		f, err = h.Jobs.OpenResultFile(request.Context(c), j, o, c.Query("path"))
	default:
		f, err = h.Jobs.OpenResult(j, o)
	}
	return j, f, err
}
