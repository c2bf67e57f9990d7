package agent

import (
	"context"
	"slices"
	"time"

	"consort/agent/attempt"
	"consort/agent/batch"
	"consort/shared/retry"
	"consort/shared/siteapi"
)

// slotCheckInterval is the time between two checks for changes that no attempt announces: the batch system has grown,
// or a job has turned out to be long.
const slotCheckInterval = time.Second

// freeCapacity returns the room that the site offers: what no attempt uses, and room for a successor of each short job.
func (a *Agent) freeCapacity() siteapi.Capacity { return a.freeWith(a.batch.ShortJobs()) }

// unusedCapacity returns the slots, cores, GPUs and memory that no attempt uses or waits for.
func (a *Agent) unusedCapacity() siteapi.Capacity { return a.freeWith(nil) }

func (a *Agent) freeWith(short map[*batch.Job]batch.ShortJob) siteapi.Capacity {
	total := a.totalCapacity()
	free, unfinished, waiting := total, 0, 0
	for _, at := range a.allAttempts() {
		occupies, done := at.SlotUse()
		if !done {
			unfinished++
		}
		if occupies && !short[at.SlotInfo().Job].NeedsSuccessor {
			free = free.Minus(at.SlotInfo().Size)
		} else if at.WaitsForServer() {
			waiting++
		}
	}
	unfinished -= min(waiting, maxServerWaits)
	free.Slots = max(0, min(free.Slots, attemptsPerSlot*total.Slots-unfinished))
	return free
}

// watchSlots updates slots and offer from time to time, until ctx ends.
func (a *Agent) watchSlots(ctx context.Context) {
	for retry.Sleep(ctx, slotCheckInterval) == nil {
		a.updateSlots()
		a.reduceOffer()
	}
}

// updateSlots gives free slots to the attempts that wait for one, and offers the rest to the coordinators.
func (a *Agent) updateSlots() {
	a.grantSlots()
	a.reofferSlots()
}

func (a *Agent) grantSlots() {
	a.slotMu.Lock() // so that no two attempts get the same slot
	defer a.slotMu.Unlock()

	attempts := a.allAttempts()
	slots := make([]attempt.Slot, len(attempts))
	for i, at := range attempts {
		slots[i] = at.SlotInfo()
	}

	granted, waiting := shareSlots(slots, a.totalCapacity())
	for _, s := range granted {
		s.Attempt.TakeSlot()
	}
	if len(waiting) == 0 {
		return
	}
	for at, predecessor := range choosePredecessors(waiting, slots, a.totalCapacity(), a.batch.ShortJobs()) {
		at.SetPredecessor(predecessor)
	}
}

// shareSlots divides the attempts that wait for a slot into those that get one now and the others, the oldest first.
func shareSlots(slots []attempt.Slot, total siteapi.Capacity) (granted, waiting []attempt.Slot) {
	free := total
	holdsSlot := map[*batch.Job]bool{}
	for _, s := range slots {
		if s.IsHeld {
			free = free.Minus(s.Size)
			holdsSlot[s.Job] = true
		}
	}

	var queue []attempt.Slot
	for _, s := range slots {
		switch {
		case !s.IsAwaited:
		case s.Predecessor != nil && !holdsSlot[s.Predecessor]: // its code may have started already
			free = free.Minus(s.Size)
			granted = append(granted, s)
		default:
			queue = append(queue, s)
		}
	}

	slices.SortStableFunc(queue, func(x, y attempt.Slot) int { return x.Since.Compare(y.Since) })
	for _, s := range queue {
		isAlone := free == total && total.Slots > 0 // a job must not wait forever at a site that has shrunk
		if isAlone || s.Size.Fits(free, total) {
			granted = append(granted, s)
		} else {
			waiting = append(waiting, s)
		}
		free = free.Minus(s.Size) // also if it waits, so that smaller jobs do not starve it
	}
	return granted, waiting
}

// choosePredecessors gives waiting attempts a short job of their own size, whose slot they will inherit. It stops at
// the first attempt without one: that attempt needs the slots that later ones would inherit.
func choosePredecessors(
	waiting, slots []attempt.Slot, total siteapi.Capacity, short map[*batch.Job]batch.ShortJob,
) map[*attempt.Attempt]*batch.Job {
	// The start of a successor can be seen before the end of its predecessor. The slot must not be passed on twice.
	hasSuccessor := map[*batch.Job]bool{}
	for _, s := range slots {
		if !s.IsAwaited && s.Predecessor != nil {
			hasSuccessor[s.Predecessor] = true
		}
	}

	var used siteapi.Capacity
	for _, s := range slots {
		if s.IsHeld && !hasSuccessor[s.Job] {
			used = used.Plus(s.Size)
		}
	}
	if !used.Fits(total, total) { // successors would keep the site above its limits
		return nil
	}

	for _, s := range waiting {
		hasSuccessor[s.Predecessor] = true
	}

	var candidates []attempt.Slot
	for _, s := range slots {
		if _, isShort := short[s.Job]; isShort && s.IsHeld && !hasSuccessor[s.Job] {
			candidates = append(candidates, s)
		}
	}
	slices.SortStableFunc(candidates, func(x, y attempt.Slot) int { return x.Since.Compare(y.Since) })

	chosen := map[*attempt.Attempt]*batch.Job{}
	for _, s := range waiting {
		if s.Predecessor != nil {
			continue
		}
		i := slices.IndexFunc(candidates, func(c attempt.Slot) bool { return c.Size == s.Size })
		if i < 0 {
			break
		}
		chosen[s.Attempt] = candidates[i].Job
		candidates = slices.Delete(candidates, i, i+1)
	}
	return chosen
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
