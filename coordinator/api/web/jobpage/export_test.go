package jobpage

import (
	"testing"
	"time"
)

// BlockPreviews takes all slots for previews until the test ends, and sets how long pages wait for one. Call it before
// the server starts.
func BlockPreviews(t *testing.T, wait time.Duration) {
	before := previewTime
	previewTime = wait
	for range maxParallel {
		previewSlots <- struct{}{}
	}
	t.Cleanup(func() {
		for range maxParallel {
			<-previewSlots
		}
		previewTime = before
	})
}
