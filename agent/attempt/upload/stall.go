package upload

import (
	"context"
	"sync"
	"time"

	"consort/agent/attempt/job"
	"consort/shared/definition"
	"consort/shared/retry"
)

const (
	// maxUploadStall is the time after which an upload fails if the coordinators answer but accept no data.
	maxUploadStall = 24 * time.Hour
	// stallCheckInterval is the time between two checks of an upload.
	stallCheckInterval = time.Minute
)

// stallMeter measures for how long the coordinators have answered without accepting data. Time without answers does
// not count, nor does time in which the machine was suspended.
type stallMeter struct {
	mu      sync.Mutex
	checked time.Time
	stuck   time.Duration
}

// reset is called when the coordinators have accepted data.
func (s *stallMeter) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stuck = 0
}

// check reports whether the upload has failed. silence is how long no coordinator has answered.
func (s *stallMeter) check(silence time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if silence < 2*stallCheckInterval && !s.checked.IsZero() {
		s.stuck += min(time.Since(s.checked), 2*stallCheckInterval)
	}
	s.checked = time.Now()
	return s.stuck >= maxUploadStall
}

// watchStall ends an upload by stop when it has stalled for too long. The function that it returns ends the watch.
func (u *Uploader) watchStall(ctx context.Context, stop context.CancelCauseFunc) (end func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		for !u.stall.check(u.Silence()) {
			if retry.Sleep(ctx, stallCheckInterval) != nil {
				return
			}
		}
		stop(job.Failf(definition.ClassTransfer, "site %s could not upload any of the outputs to the coordinators for "+
			"%.0f hours", u.Site, maxUploadStall.Hours()))
	})
	return func() {
		cancel()
		wg.Wait()
	}
}
