package jobpage

import (
	"testing"
	"time"
)

// BlockPreviews takes all slots for previews until the test ends, and sets how long pages wait for one. Call it before
// the server starts.
func BlockPreviews(t *testing.T, wait time.Duration) { block(t, previewSlots, &previewTime, wait) }

// BlockDrawing is BlockPreviews for images, plots and documents.
func BlockDrawing(t *testing.T, wait time.Duration) { block(t, drawSlots, &drawTime, wait) }

func block(t *testing.T, slots chan struct{}, limit *time.Duration, wait time.Duration) {
	before := *limit
	*limit = wait
	for range maxParallel {
		slots <- struct{}{}
	}
	t.Cleanup(func() {
		for range maxParallel {
			<-slots
		}
		*limit = before
	})
}
