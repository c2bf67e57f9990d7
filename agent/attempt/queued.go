package attempt

import (
	"time"

	"consort/agent/batch"
	"consort/agent/batch/outlook"
	"consort/agent/slots"
)

// queueFacts is what the reports about batch queues need in addition to the journal. Its times are by the agent's
// clock, because those of compute nodes may differ. The attempt's mu guards it.
type queueFacts struct {
	ready, started, ended time.Time
	packagesAwaited       time.Time // since when; zero: the attempt does not wait for its packages
	isInstalling          bool      // their installation is under way

	placement batch.Placement // known before the journal has it; likewise isBound
	isBound   bool

	isRecovered bool // an earlier process may have submitted it
}

// queueFactsOf returns the facts of an attempt that an earlier process has left.
func queueFactsOf(d *entryData) queueFacts {
	return queueFacts{
		ready:   firstTime(d.Ready, d.Facts.Submitted, d.Facts.Staged),
		started: d.Facts.Started, ended: d.Facts.Ended, placement: d.Placement, isBound: d.IsBound,
		isRecovered: d.MayRun,
	}
}

// update is called with the data that are about to be saved.
func (f *queueFacts) update(d *entryData) {
	now := time.Now()
	if d.MayRun {
		f.ready = firstTime(f.ready, d.Ready, d.Facts.Submitted, now)
		f.placement = d.Placement
		f.isBound = d.IsBound
		d.Ready = f.ready.UTC()
	}
	if !d.Facts.Ended.IsZero() {
		f.ended = firstTime(f.ended, now)
	}

	// Slurm gives a start time to a job that is cancelled while it waits.
	isCancelled := d.Recall == recallBlocked || d.End != nil && d.End.Cause == batch.Cancelled
	if f.started.IsZero() && !d.Facts.Started.IsZero() && !isCancelled {
		f.started = now
		if d.Adopted || d.End != nil { // the start was not seen when it happened
			f.started = now.Add(-max(0, firstTime(d.Facts.Ended, now).Sub(d.Facts.Started)))
		}
	}
}

// readySince returns since when the attempt needs nothing more but a slot and its turn in the batch queue, or zero.
func (f *queueFacts) readySince(slot slots.State) time.Time { return firstTime(f.ready, slot.Ready) }

// notePlacement stores where the job will wait, and whether it can run only at this site.
func (a *Attempt) notePlacement(where batch.Placement, isBound bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.queue.placement = where
	a.queue.isBound = isBound
}

// notePackageWait stores since when the attempt waits for its packages.
func (a *Attempt) notePackageWait(since time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.queue.packagesAwaited = since
	a.queue.isInstalling = false
}

func (a *Attempt) noteInstalling(isInstalling bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.queue.isInstalling = isInstalling
}

// InQueue describes the attempt for the report about its batch queue. ok is false if the attempt has not started, and
// is not on its way to a start either.
func (a *Attempt) InQueue() (job outlook.Job, where batch.Placement, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()

	job = outlook.Job{
		ID: a.Ref(), Code: a.Lease.Definition.Digest + a.Lease.Owner,
		Demand: a.Lease.Resources.Demand(), RunLimit: a.Lease.RunLimitSeconds,
	}
	if a.queue.started.IsZero() {
		slot := a.Slot.State()
		if a.expectsStart() {
			job.Ready = a.queue.readySince(slot)
			job.PackagesAwaited, job.IsInstalling = a.queue.packagesAwaited, a.queue.isInstalling
		}
		job.NeedsSlot = !job.Ready.IsZero() && slot.IsAwaited
		return job, a.queue.placement, a.expectsStart() && !slot.WaitsForServer
	}

	job.Ready = firstTime(a.queue.ready, a.queue.started)
	job.Started = a.queue.started
	job.Ended = a.queue.ended
	job.IsPacked = a.job != nil && a.job.IsPacked()
	return job, a.queue.placement, true
}

// expectsStart reports whether the code is still to start here, without the help of a person. The caller holds mu.
func (a *Attempt) expectsStart() bool {
	if !isBeforeStart(a.entry.Stage) || a.order != orderNone || a.data.Recall == recallBlocked {
		return false
	}
	return a.job == nil || !a.job.IsHeld()
}

// waitsSince returns since when the attempt waits for its start or for its packages, or zero. The caller holds mu.
func (a *Attempt) waitsSince() time.Time {
	if !a.expectsStart() {
		return time.Time{}
	}
	return firstTime(a.queue.readySince(a.Slot.State()), a.queue.packagesAwaited)
}
