package sites

import (
	"context"
	"time"

	"consort/shared/retry"
)

// shortestPause is the shortest time without running that counts as a pause. Limits for silence are much longer.
const shortestPause = time.Minute

// WatchPauses notices when this process has not run, for example because its virtual machine was paused. No site could
// report in that time, so their silence begins anew, as with a new leader. The leader calls it, until ctx ends.
func (p *Presence) WatchPauses(ctx context.Context) {
	defer p.markRunning(time.Time{})
	for p.markRunning(time.Now()); retry.Sleep(ctx, shortestPause/2) == nil; {
		p.markRunning(time.Now())
	}
}

func (p *Presence) markRunning(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.skipPause()
	p.ran = now
}

// skipPause lets the silence of all sites begin now if a pause has just ended. The caller holds mu.
func (p *Presence) skipPause() {
	if now := time.Now(); !p.ran.IsZero() && now.Sub(p.ran) >= shortestPause {
		p.leaderSince, p.ran = now, now
	}
}
