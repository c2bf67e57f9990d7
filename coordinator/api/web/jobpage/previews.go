package jobpage

import (
	"context"
	"errors"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/content"
	"consort/coordinator/preview"
	"consort/shared/meter"
	"consort/shared/siteapi"
)

const listTime = 5 * time.Second // for the list of a collection

// previewRun limits the time for all previews of a page, or for the one that a user opens. Tests change it.
var previewTime = 2 * time.Second

// makePreview is replaced by tests.
var makePreview = preview.Make

// drawTime limits the time for an image, a plot, a document or the types of a table, with the wait for memory.
var drawTime = 30 * time.Second

// withDrawTime calls work with a context that ends after drawTime, or when the client has left.
func withDrawTime(c *fiber.Ctx, work func(context.Context) error) error {
	ctx, stop := request.ClientContext(c)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, drawTime)
	defer cancel()

	err := work(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		return &httperror.Error{
			Status: fiber.StatusServiceUnavailable, Code: siteapi.CodeBusy,
			Message: "the preview took too long; try again later, or download the file",
		}
	}
	return err
}

// previewError returns what the page shows instead of a preview or a list that failed: one of them must not hide the
// others. It returns nil if there was no time left, so that the page offers to open it.
func (v *jobView) previewError(ctx context.Context, err error) *filePreview {
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return nil
	case errors.As(err, new(*meter.LimitError)):
		return noteOnly("The file is too large for a preview. Download it.")
	case content.IsUnreadable(err):
		return noteOnly("This file is damaged or missing on the server.")
	case ctx.Err() == nil:
		v.Logger.Error("a result cannot be shown", "job", v.id, "error", err)
	}
	return noteOnly("The server cannot show this now. Reload the page to try again.")
}

func noteOnly(text string) *filePreview { return &filePreview{Preview: &preview.Preview{Note: text}} }
