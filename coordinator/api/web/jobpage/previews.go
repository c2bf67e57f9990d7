package jobpage

import (
	"context"
	"errors"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/content"
	"consort/coordinator/jobs"
	"consort/coordinator/preview"
	"consort/shared/siteapi"
)

const (
	maxParallel = 4               // previews that the process makes at the same time; others wait
	listTime    = 5 * time.Second // for the list of a collection
)

// previewRun limits the time for all previews of a page, or for the one that a user opens. Tests change it.
var previewTime = 2 * time.Second

// previewSlots has an element for each preview that is being made.
var previewSlots = make(chan struct{}, maxParallel)

// drawTime limits the time for an image, a plot, a document or the types of a table, with the wait for a slot.
var drawTime = 30 * time.Second

// drawSlots is previewSlots for these. They take longer, and must not keep pages waiting.
var drawSlots = make(chan struct{}, maxParallel)

// withDrawSlot calls work when there is a slot for it. Its context ends after drawTime, or when the client has left.
func withDrawSlot(c *fiber.Ctx, work func(context.Context) error) error {
	ctx, stop := request.ClientContext(c)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, drawTime)
	defer cancel()

	var err error
	select {
	case drawSlots <- struct{}{}:
		defer func() { <-drawSlots }()
		err = work(ctx)
	case <-ctx.Done():
		err = ctx.Err()
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return &httperror.Error{
			Status: fiber.StatusServiceUnavailable, Code: siteapi.CodeBusy,
			Message: "the preview took too long; try again later, or download the file",
		}
	}
	return err
}

// makePreview makes a preview when there is a slot for it.
func makePreview(ctx context.Context, f *jobs.File, rows int) (*preview.Preview, error) {
	select {
	case previewSlots <- struct{}{}:
		defer func() { <-previewSlots }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	return preview.Make(ctx, previewFile(f), rows)
}

// previewError returns what the page shows instead of a preview or a list that failed: one of them must not hide the
// others. It returns nil if there was no time left, so that the page offers to open it.
func (v *jobView) previewError(ctx context.Context, err error) *filePreview {
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return nil
	case content.IsUnreadable(err):
		return noteOnly("This file is damaged or missing on the server.")
	case ctx.Err() == nil:
		v.Logger.Error("a result cannot be shown", "job", v.id, "error", err)
	}
	return noteOnly("The server cannot show this now. Reload the page to try again.")
}

func noteOnly(text string) *filePreview { return &filePreview{Preview: &preview.Preview{Note: text}} }
