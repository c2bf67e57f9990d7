package attempt

import (
	"context"
	"time"

	"consort/agent/batch"
	"consort/agent/journal"
	"consort/shared/siteapi"
)

// maxSlotHold is how long an attempt keeps its slot while its inputs are fetched.
const maxSlotHold = 3 * time.Second

// maxSlotWait is how long the site keeps a job ready that gets no slot. The running jobs were longer than expected, so
// the coordinators should decide again whose turn it is.
const maxSlotWait = 2 * time.Minute

// awaitingSlot is the reason for a job that waits for a slot.
const awaitingSlot = "has prepared the job, and will start it as soon as another job has ended"

// slot is whether an attempt that is not submitted yet has one of the site's slots, with its cores, GPUs and memory.
type slot int

const (
	slotHeld     slot = iota
	slotReleased      // other attempts may use it until the inputs are complete
	slotAwaited       // the attempt is in the agent's queue for slots
)

// slotWait is an attempt's place in the agent's queue for slots.
type slotWait struct {
	since       time.Time
	predecessor *batch.Job    // nil: none
	granted     chan struct{} // closed when the attempt has its slot
	isOverdue   bool          // see limitSlotWait
}

// Slot is what the agent must know about an attempt to share the site's slots.
type Slot struct {
	Attempt     *Attempt
	Size        siteapi.Capacity
	IsHeld      bool
	IsAwaited   bool
	Since       time.Time  // when the attempt asked for its slot
	Job         *batch.Job // nil: it has none yet
	Predecessor *batch.Job // whose slot the attempt inherits; nil: none
}

// ownSlot is the attempt's job.Slot.
type ownSlot struct{ a *Attempt }

func (s ownSlot) Shrink() { s.a.shrinkSlot() }

func (s ownSlot) Release() {
	s.a.releaseSlot()
	s.a.rt.SlotFreed()
}

func (s ownSlot) Share(ctx context.Context, fetch func() error) error {
	slow := time.AfterFunc(maxSlotHold, s.Release)
	err := fetch()
	slow.Stop()
	if err != nil || !s.a.hasReleasedSlot() {
		return err
	}
	return s.a.awaitTurn(ctx)
}

func (s ownSlot) WaitForServer() (end func()) {
	s.a.awaitedServers.Add(1)
	s.a.rt.SlotFreed() // if the slot was released before, the site can now take one more job
	return func() { s.a.awaitedServers.Add(-1) }
}

// WaitsForServer reports whether the download of an input has failed and is being tried again.
func (a *Attempt) WaitsForServer() bool { return a.awaitedServers.Load() > 0 }

// slotState returns whether the attempt has a slot. After the submit it always has one. The caller holds mu.
func (a *Attempt) slotState() slot {
	if a.entry.Stage == journal.Leased || a.entry.Stage == journal.Submitting {
		return a.slot
	}
	return slotHeld
}

// SlotInfo returns whether the attempt has a slot or waits for one. SlotUse counts both as occupying a slot.
func (a *Attempt) SlotInfo() Slot {
	occupies, _ := a.SlotUse()
	a.mu.Lock()
	defer a.mu.Unlock()

	resources := a.Lease.Resources
	if a.data.IsEstimated {
		resources = siteapi.Resources{}
	}
	return Slot{
		Attempt: a, Size: resources.Total(), Job: a.job,
		IsHeld: occupies && a.slotState() == slotHeld, IsAwaited: a.slotState() == slotAwaited,
		Since: a.slotWait.since, Predecessor: a.slotWait.predecessor,
	}
}

// shrinkSlot stops counting the estimated resources of a job script, which must wait in Slurm's queue and not here.
func (a *Attempt) shrinkSlot() {
	a.mu.Lock()
	a.data.IsEstimated = true
	a.mu.Unlock()

	a.rt.SlotFreed()
}

// releaseSlot lets other attempts use the slot until the inputs are complete.
func (a *Attempt) releaseSlot() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.entry.Stage == journal.Leased {
		a.slot = slotReleased
	}
}

func (a *Attempt) hasReleasedSlot() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.slotState() == slotReleased
}

// QueueForSlot makes the attempt wait for TakeSlot before it enters the batch system.
func (a *Attempt) QueueForSlot() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.slot = slotAwaited
	a.slotWait = slotWait{since: time.Now(), granted: make(chan struct{})}
}

// TakeSlot gives a slot to an attempt that waits for one.
func (a *Attempt) TakeSlot() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.slot != slotAwaited {
		return
	}

	a.slot = slotHeld
	a.slotWait.predecessor = nil
	close(a.slotWait.granted)
	a.wakeUp()
}

// SetPredecessor promises the slot of a running job to an attempt that waits for one.
func (a *Attempt) SetPredecessor(j *batch.Job) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.slotWait.predecessor = j
	a.wakeUp()
}

// mayProceed reports whether the attempt has a slot or a predecessor.
func (a *Attempt) mayProceed() bool {
	s := a.SlotInfo()
	return !s.IsAwaited || s.Predecessor != nil
}

// awaitTurn waits until the attempt has a slot or a predecessor.
func (a *Attempt) awaitTurn(ctx context.Context) error {
	a.noteReady()
	if a.hasReleasedSlot() {
		a.QueueForSlot()
	}
	if !a.mayProceed() {
		a.rt.SlotFreed()
	}

	for !a.mayProceed() {
		select {
		case <-a.wake:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// awaitTurnWhenReady is awaitTurn for a prepared attempt with a confirmed lease. The user sees why the job waits.
func (a *Attempt) awaitTurnWhenReady(ctx context.Context) error {
	if a.SlotInfo().IsHeld {
		return nil
	}

	a.slow = slowState{} // the preparation may have reported another reason
	defer a.reportIfSlow(ctx, "staging", awaitingSlot)()
	defer a.limitSlotWait()()
	return a.awaitTurn(ctx)
}

// limitSlotWait gives the job back if it has no slot after maxSlotWait, unless stop is called first.
func (a *Attempt) limitSlotWait() (stop func() bool) {
	timer := time.AfterFunc(maxSlotWait, func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		keepsItsPlace := a.data.Slurm.isSingleton() // a later job of its chain would overtake it
		if a.slotState() == slotAwaited && a.isRecallable() && !keepsItsPlace {
			a.slotWait.isOverdue = true
			a.beginRecall()
		}
	})
	return timer.Stop
}

// recallReason explains the return of a lease that is no move.
func (a *Attempt) recallReason() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.slotWait.isOverdue {
		return "the job was ready to start, but the jobs ahead of it ran longer than expected"
	}
	return "the coordinators asked the site to give the job back before its code started"
}

// submitInTurn submits the job within the site's limits. It calls waiting as batch.Job.Submit does.
func (a *Attempt) submitInTurn(ctx context.Context, waiting func(reason string)) error {
	if err := a.awaitTurnWhenReady(ctx); err != nil {
		return err
	}

	a.mu.Lock()
	wait := a.slotWait
	a.mu.Unlock()
	if wait.predecessor != nil {
		a.batchJob().SetPredecessor(wait.predecessor, wait.granted)
		defer a.limitSlotWait()()
	}
	return a.batchJob().Submit(ctx, waiting)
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
