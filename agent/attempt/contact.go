package attempt

import (
	"time"

	"consort/shared/definition"
)

// contactCheckInterval is the longest time between two calls of endWithoutContact.
const contactCheckInterval = 15 * time.Second

// endWithoutContact cancels the job if no coordinator has answered for longer than the lease allows. It returns after
// which time it must be called again.
//
// Without such a limit in the lease, the job continues, and its results are uploaded when a coordinator answers
// again.
func (a *Attempt) endWithoutContact() (again time.Duration, err error) {
	limit := time.Duration(a.lease.SilenceSeconds) * time.Second
	if limit <= 0 {
		return 24 * time.Hour, nil // the lease never changes
	}

	if left := limit - a.rt.Silence(); a.endedByAgent() == nil && left > 0 {
		return min(left, contactCheckInterval), nil
	}

	if a.endedByAgent() == nil {
		a.logger.Warn("cancelling the job, because no coordinator has answered for too long", "limit", limit)
		failure := failf(definition.ClassLost,
			"site %s ended the job because it had no contact with the coordinators for %s", a.rt.Site, limit)
		if err := a.save(a.stage(), a.rt.Journal.Put, func(d *entryData) { d.EndedByAgent = failure }); err != nil {
			return 0, err
		}
	}

	a.batchJob().Cancel()
	return contactCheckInterval, nil
}

// endedByAgent returns why the agent cancelled the job, or nil.
func (a *Attempt) endedByAgent() *Failure {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.data.EndedByAgent
}
