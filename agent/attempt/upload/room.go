package upload

import (
	"context"
	"errors"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/staging"
	"consort/shared/retry"
)

// maxRoomPause is the longest time between two questions whether the coordinators have room.
const maxRoomPause = 30 * time.Second

// sendWhenRoom is Send, and waits for as long as the outputs do not fit. That has no limit, because the site has the
// only copy: the operator makes room, or the user aborts the job.
func (u *Uploader) sendWhenRoom(ctx context.Context, all job.Outputs) (Sent, error) {
	observe := retry.Observe(ctx)
	defer observe(nil)
	u.onAccepted = func() { observe(nil) }
	defer func() { u.onAccepted = nil }()

	pause := retry.Backoff{Max: maxRoomPause}
	for isFirst := true; ; isFirst = false {
		sent, err := u.Send(ctx, all)
		if !errors.Is(err, staging.ErrNoRoom) {
			return sent, err
		}
		if isFirst {
			u.Logger.Warn("the outputs stay here until they fit", "reason", err)
		}
		u.stall.reset()
		observe(retry.Expected("waits, because " + err.Error()))
		if err := pause.Wait(ctx, 0); err != nil {
			return Sent{}, err
		}
	}
}
