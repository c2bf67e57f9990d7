package agent

import (
	"context"
	"time"

	"consort/agent/slots"
	"consort/shared/retry"
)

// slotCheckInterval is the time between two checks for changes that no attempt announces: the batch system has grown,
// or a job has turned out to be long.
const slotCheckInterval = time.Second

// newSlots returns the site's table of slots, whose free room goes to the polls.
func (a *Agent) newSlots() *slots.Table {
	return &slots.Table{Total: a.totalCapacity, ShortJobs: a.batch.ShortJobs, Updated: a.reofferSlots}
}

// watchSlots updates slots and offer from time to time, until ctx ends.
func (a *Agent) watchSlots(ctx context.Context) {
	for retry.Sleep(ctx, slotCheckInterval) == nil {
		a.rt.Slots.Update()
		a.reduceOffer()
	}
}

// reduceOffer ends the held poll if it offers more slots than are free now.
func (a *Agent) reduceOffer() {
	free := a.rt.Slots.Free()
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.heldPoll != nil && a.heldPoll.offered.Slots > free.Slots {
		a.heldPoll.endTimer.Reset(0)
	}
}
