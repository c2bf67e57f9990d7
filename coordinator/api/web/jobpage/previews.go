package jobpage

import (
	"context"
	"errors"
	"time"

	"consort/coordinator/content"
	"consort/coordinator/jobs"
	"consort/coordinator/preview"
)

const (
	maxParallel = 4               // previews that the process makes at the same time; others wait
	listTime    = 5 * time.Second // for the list of a collection
)

// previewRun limits the time for all previews of a page, or for the one that a user opens. Tests change it.
var previewTime = 2 * time.Second

// previewSlots has an element for each preview that is being made.
var previewSlots = make(chan struct{}, maxParallel)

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
