package watch

import (
	"context"
	"time"

	"consort/shared/retry"
)

// maxWait is the longest time between two rounds of Repeat.
const maxWait = time.Minute

// Repeat calls round until ctx ends or the hub is closed: at once, after every event of the topic, at the time that the
// last round returned, and at least once a minute. Times are those of now, in microseconds; 0 is no time. Two rounds are
// at least pause apart.
func (h *Hub) Repeat(
	ctx context.Context, topic Topic, pause time.Duration, now func() time.Time, round func(context.Context) (nextUs int64),
) {
	sub := h.Subscribe(topic)
	defer sub.Close()
	for ctx.Err() == nil && !sub.Closed() {
		nextUs := round(ctx)
		if retry.Sleep(ctx, pause) != nil {
			return
		}
		wait := maxWait
		if nextUs > 0 {
			wait = min(wait, max(0, time.UnixMicro(nextUs).Sub(now())))
		}
		timer := time.NewTimer(wait)
		select {
		case <-ctx.Done():
		case <-sub.C():
		case <-timer.C:
		}
		timer.Stop()
	}
}
