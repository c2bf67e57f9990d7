package attempt

import (
	"context"
	"errors"
	"time"

	"consort/agent/attempt/job"
	"consort/shared/definition"
	"consort/shared/retry"
	"consort/shared/siteapi"
)

// contactCheckInterval is the longest time between two calls of endWithoutContact.
const contactCheckInterval = 15 * time.Second

// endWithoutContact cancels the job if no coordinator has answered for longer than the lease allows. It returns after
// which time it must be called again.
//
// Without such a limit in the lease, the job continues, and its results are uploaded when a coordinator answers
// again.
func (a *Attempt) endWithoutContact() (again time.Duration, err error) {
	limit := silenceLimit(&a.job.Lease)
	if limit <= 0 {
		return 24 * time.Hour, nil // the lease never changes
	}

	if left := limit - a.rt.Silence(); a.record().EndedByAgent == nil && left > 0 {
		return min(left, contactCheckInterval), nil
	}
	return contactCheckInterval, a.cancelWithoutContact()
}

func silenceLimit(l *siteapi.Lease) time.Duration {
	return time.Duration(l.SilenceSeconds) * time.Second
}

// cancelWithoutContact saves why the job ends, and cancels it.
func (a *Attempt) cancelWithoutContact() error {
	if limit := silenceLimit(&a.job.Lease); a.record().EndedByAgent == nil {
		a.job.Logger.Warn("cancelling the job, because the coordinators have been unreachable for too long", "limit", limit)
		failure := job.Failf(definition.ClassLost,
			"site %s stopped the job because it had no contact with the coordinators for %s", a.rt.Site, limit)
		if err := a.save(a.stage(), a.rt.Journal.Put, func(r *record) { r.EndedByAgent = failure }); err != nil {
			return err
		}
	}

	a.batchJob().Cancel()
	return nil
}

var errNoContact = errors.New("the coordinators have been unreachable for too long")

// whileInContact returns the context for a submit. The submit of a packed job lasts for all its time in the queue, so
// the context ends with errNoContact when endWithoutContact would cancel the job.
func (a *Attempt) whileInContact(ctx context.Context) (_ context.Context, stop func()) {
	limit, job := silenceLimit(&a.job.Lease), a.batchJob()
	if limit <= 0 {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		for retry.Sleep(ctx, min(max(limit-a.rt.Silence(), time.Second), contactCheckInterval)) == nil {
			if a.rt.Silence() >= limit && !job.Accepted().IsZero() {
				cancel(errNoContact)
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}
