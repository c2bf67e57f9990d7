package agent

import (
	"sync/atomic"
	"time"

	"consort/shared/siteapi"
)

// plannedDowntime is the start of the site's next downtime, as the last poll had it.
type plannedDowntime struct{ start atomic.Pointer[time.Time] }

// update converts the start to the site's clock, which may be wrong.
func (d *plannedDowntime) update(answer *siteapi.PollResponse) {
	var start time.Time
	if !answer.Downtime.IsZero() {
		start = time.Now().Add(answer.Downtime.Sub(answer.Time))
	}
	d.start.Store(&start)
}

// get returns the start, or zero if there is no downtime.
func (d *plannedDowntime) get() time.Time {
	if start := d.start.Load(); start != nil {
		return *start
	}
	return time.Time{}
}
