package attempt

import (
	"context"
	"time"

	"consort/agent/batch"
	"consort/agent/journal"
	"consort/shared/definition"
)

// maxSlotHold is how long an attempt keeps its slot while its inputs are fetched.
const maxSlotHold = 3 * time.Second

// slot is whether an attempt that is being prepared has one of the site's slots.
type slot int

const (
	slotHeld     slot = iota
	slotReleased      // other attempts may use it until the inputs are complete
	slotAwaited       // the inputs are complete; the attempt gets the next free slot
)

// placeInputsSharingSlot provides packages and inputs. If that takes long, the attempt releases its slot, and waits for
// another one afterwards.
func (a *Attempt) placeInputsSharingSlot(
	ctx context.Context, bundle *definition.Bundle, permission *Permission,
) (*placedInputs, error) {
	slow := time.AfterFunc(maxSlotHold, func() {
		a.ReleaseSlot()
		a.rt.SlotFreed()
	})
	defer slow.Stop()
	installed, err := a.providePackages(ctx, bundle.Definition, permission)
	if err != nil {
		return nil, err
	}
	in, err := a.placeInputs(ctx, bundle, *permission)
	if err != nil {
		return nil, err
	}
	in.packages = installed
	slow.Stop()
	if a.mustAwaitSlot() {
		err = a.rt.WaitForSlot(ctx, a)
	}
	return in, err
}

// slotState returns whether the attempt has a slot. After the preparation it always has one. The caller holds mu.
func (a *Attempt) slotState() slot {
	if a.entry.Stage == journal.Leased {
		return a.slot
	}
	return slotHeld
}

// ReleaseSlot lets other attempts use the slot until the inputs are complete.
func (a *Attempt) ReleaseSlot() { a.setSlot(slotReleased) }

// TakeSlot gives the attempt a slot again.
func (a *Attempt) TakeSlot() { a.setSlot(slotHeld) }

func (a *Attempt) setSlot(s slot) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.slot = s
}

// mustAwaitSlot reports whether the attempt has to wait for a slot, and marks it as waiting.
func (a *Attempt) mustAwaitSlot() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.slotState() == slotHeld {
		return false
	}
	a.slot = slotAwaited
	return true
}

// HoldsSlot reports whether the attempt has a slot. An attempt that waits for one does not, although SlotUse counts it
// as occupying a slot.
func (a *Attempt) HoldsSlot() bool {
	occupies, _ := a.SlotUse()
	a.mu.Lock()
	defer a.mu.Unlock()
	return occupies && a.slotState() == slotHeld
}

// noteStuck releases the slot of a job that the batch system would never start, until it starts after all. That it
// merely waits again is not enough: a job over a limit per user does so whenever another job runs.
func (a *Attempt) noteStuck(state batch.State) {
	a.mu.Lock()
	was := a.isStuck
	a.isStuck = a.entry.Stage == journal.Submitted && (was || state == batch.Stuck)
	isFreed := a.isStuck && !was
	a.mu.Unlock()
	if isFreed {
		a.rt.SlotFreed()
	}
}
