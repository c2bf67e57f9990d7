package attempt

import (
	"context"
	"time"

	"consort/agent/attempt/launch"
	"consort/agent/journal"
	"consort/agent/slots"
	"consort/shared/siteapi"
)

// maxSlotWait is how long the site keeps a job ready that gets no slot. The running jobs were longer than expected, so
// the coordinators should decide again whose turn it is.
const maxSlotWait = 2 * time.Minute

// awaitingSlot is the reason for a job that waits for a slot.
const awaitingSlot = "has prepared the job, and will start it as soon as another job has ended"

// slotPhase returns what the table of slots must know of a record.
func slotPhase(r *record) slots.Phase {
	if isReported(r.Stage) {
		return slots.Done
	}
	if !r.Facts.Ended.IsZero() {
		return slots.Ended
	}

	switch r.Stage {
	case journal.Leased:
		return slots.Leased
	case journal.Submitting:
		return slots.Submitting
	case journal.Running:
		return slots.Running
	case journal.Ended, journal.Uploading, journal.Sealed, journal.Committing, journal.Failed:
		return slots.Ended
	}
	return slots.Submitted
}

// slotNeeds returns the resources that the slot of a record must have.
func slotNeeds(lease *siteapi.Lease, r *record) siteapi.Resources {
	if r.IsEstimated {
		return siteapi.Resources{}
	}
	return lease.Resources
}

// awaitSlot waits for a slot or a predecessor, and tells the user why the job waits. The lease must be confirmed.
func (a *Attempt) awaitSlot(ctx context.Context, p *launch.Plan) error {
	if a.job.Slot.State().IsHeld {
		return nil
	}

	a.slow = slowState{} // the preparation may have reported another reason
	defer a.reportIfSlow(ctx, "staging", awaitingSlot)()
	defer a.limitSlotWait(p)()
	return a.job.Slot.Await(ctx)
}

// limitSlotWait gives the job back if it has no slot after maxSlotWait, unless stop is called first.
func (a *Attempt) limitSlotWait(p *launch.Plan) (stop func() bool) {
	timer := time.AfterFunc(maxSlotWait, func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		keepsItsPlace := p.KeepsOrder() // a later job of its chain would overtake it
		if a.job.Slot.State().IsAwaited && a.isRecallable() && !keepsItsPlace {
			a.returnReason = "the job was ready to start, but the jobs ahead of it ran longer than expected"
			a.beginRecall()
		}
	})
	return timer.Stop
}

// submitInTurn submits the job within the site's limits. It calls waiting as batch.Job.Submit does.
func (a *Attempt) submitInTurn(ctx context.Context, waiting func(reason string)) error {
	if err := a.awaitSlot(ctx, &a.record().Plan); err != nil {
		return err
	}

	if s := a.job.Slot.State(); s.Predecessor != nil {
		a.batchJob().SetPredecessor(*s.Predecessor, s.Granted)
		defer a.limitSlotWait(&a.record().Plan)()
	}
	return a.batchJob().Submit(ctx, waiting)
}
