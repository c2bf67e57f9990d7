package jobpage

import (
	"context"
	"testing"
	"time"

	"consort/coordinator/preview"
)

// BlockPreviews lets previews wait for their end until the test ends, and sets how long pages wait for one. Call it
// before the server starts.
func BlockPreviews(t *testing.T, wait time.Duration) {
	set(t, &previewTime, wait)
	set(t, &makePreview, blockedPreview)
}

func blockedPreview(ctx context.Context, _ preview.File, _ int) (*preview.Preview, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// EndDrawing leaves no time for images, plots and documents.
func EndDrawing(t *testing.T) { set(t, &drawTime, 0) }

func set[T any](t *testing.T, variable *T, value T) {
	before := *variable
	*variable = value
	t.Cleanup(func() { *variable = before })
}
