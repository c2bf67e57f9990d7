package agent

import (
	"context"
	"time"

	"consort/agent/attempt"
	"consort/shared/retry"
	"consort/shared/siteapi"
)

// slotCheckInterval is the time between two checks for a free slot.
const slotCheckInterval = 500 * time.Millisecond

// freeCapacity returns the slots, cores, GPUs and memory that no attempt uses.
func (a *Agent) freeCapacity() siteapi.Capacity {
	total := a.totalCapacity()
	free, unfinished, waiting := total, 0, 0
	for _, at := range a.allAttempts() {
		occupies, done := at.SlotUse()
		if !done {
			unfinished++
		}
		if occupies {
			free = free.Minus(at.Resources().Total())
		} else if at.WaitsForServer() {
			waiting++
		}
	}
	unfinished -= min(waiting, maxServerWaits)
	free.Slots = max(0, min(free.Slots, attemptsPerSlot*total.Slots-unfinished))
	return free
}

// usedSlots counts the attempts that have a slot, without the given one.
func (a *Agent) usedSlots(except *attempt.Attempt) int {
	held := 0
	for _, at := range a.allAttempts() {
		if at != except && at.HoldsSlot() {
			held++
		}
	}
	return held
}

// waitForSlot waits for a free slot, for an attempt that released its own because its inputs took long. Meanwhile the
// agent offers one slot less to the coordinators.
func (a *Agent) waitForSlot(ctx context.Context, at *attempt.Attempt) error {
	a.reduceOffer()
	for !a.takeSlot(at) {
		if err := retry.Sleep(ctx, slotCheckInterval); err != nil {
			return context.Cause(ctx)
		}
	}
	return nil
}

func (a *Agent) takeSlot(at *attempt.Attempt) bool {
	a.slotMu.Lock() // so that no two attempts take the same slot
	defer a.slotMu.Unlock()
	if a.usedSlots(at) >= a.totalCapacity().Slots {
		return false
	}
	at.TakeSlot()
	return true
}

// reduceOffer ends the held poll if it offers more slots than are free now.
func (a *Agent) reduceOffer() {
	free := a.freeCapacity()
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.heldPoll != nil && a.heldPoll.offered.Slots > free.Slots {
		a.heldPoll.endTimer.Reset(0)
	}
}
