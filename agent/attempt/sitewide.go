package attempt

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/batch"
	"consort/agent/batch/outlook"
	"consort/agent/environment"
	"consort/agent/journal"
	"consort/agent/slots"
	"consort/agent/suspect"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// This file describes an attempt to those who watch the whole site: its wait, for the reports about batch queues, and its
// run, for the search for broken nodes.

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
func queueFactsOf(r *record) queueFacts {
	return queueFacts{
		ready:   cmp.Or(r.Ready, r.Facts.Submitted, r.Facts.Staged),
		started: r.Facts.Started, ended: r.Facts.Ended, placement: r.Placement, isBound: r.IsBound,
		isRecovered: r.MayRun,
	}
}

// update is called with the record that is about to be saved.
func (f *queueFacts) update(r *record, slot slots.State) {
	now := time.Now()
	f.ready = f.readySince(slot)
	if r.MayRun {
		f.ready = cmp.Or(f.ready, r.Ready, r.Facts.Submitted, now)
		f.placement = r.Placement
		f.isBound = r.IsBound
		r.Ready = f.ready.UTC()
	}
	if !r.Facts.Ended.IsZero() {
		f.ended = cmp.Or(f.ended, now)
	}

	// Slurm gives a start time to a job that is cancelled while it waits.
	isCancelled := r.Recall == recallBlocked || r.End != nil && r.End.Cause == batch.Cancelled
	if f.started.IsZero() && !r.Facts.Started.IsZero() && !isCancelled {
		f.started = now
		if r.Adopted || r.End != nil { // the start was not seen when it happened
			f.started = now.Add(-max(0, cmp.Or(r.Facts.Ended, now).Sub(r.Facts.Started)))
		}
	}
}

// readySince returns since when the attempt needs nothing more but a slot and its turn in the batch queue, or zero.
func (f *queueFacts) readySince(slot slots.State) time.Time { return cmp.Or(f.ready, slot.Ready) }

func (a *Attempt) changeQueue(change func(*queueFacts)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	change(&a.queue)
}

// watchInstall makes the installation of the job's packages a part of its wait.
func (a *Attempt) watchInstall(r *environment.Request) (end func()) {
	r.IsAbandoned = func() bool { return a.currentOrder() != orderNone || a.isRecalling() }
	r.Working = func(is bool) { a.changeQueue(func(q *queueFacts) { q.isInstalling = is }) }
	r.Started = func(batchID string) {
		e := a.auditEvent()
		e.BatchID = batchID
		a.rt.Audit.Installing(e)
	}
	a.changeQueue(func(q *queueFacts) { q.packagesAwaited = time.Now() })
	return func() { a.changeQueue(func(q *queueFacts) { q.packagesAwaited, q.isInstalling = time.Time{}, false }) }
}

// InQueue describes the attempt for the report about its batch queue. ok is false if the attempt has not started, and
// is not on its way to a start either.
func (a *Attempt) InQueue() (job outlook.Job, where batch.Placement, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()

	job = outlook.Job{
		ID: a.Ref(), Code: a.job.Lease.Definition.Digest + a.job.Lease.Owner,
		Demand: a.job.Lease.Resources.Demand(), RunLimit: a.job.Lease.RunLimitSeconds,
	}
	if a.queue.started.IsZero() {
		slot := a.job.Slot.State()
		if a.expectsStart() {
			job.Ready = a.queue.readySince(slot)
			job.PackagesAwaited, job.IsInstalling = a.queue.packagesAwaited, a.queue.isInstalling
		}
		job.NeedsSlot = !job.Ready.IsZero() && slot.IsAwaited
		return job, a.queue.placement, a.expectsStart() && !slot.WaitsForServer
	}

	job.Ready = cmp.Or(a.queue.ready, a.queue.started)
	job.Started = a.queue.started
	job.Ended = a.queue.ended
	job.IsPacked = a.followed != nil && a.followed.IsPacked()
	return job, a.queue.placement, true
}

// expectsStart reports whether the code is still to start here, without the help of a person. The caller holds mu.
func (a *Attempt) expectsStart() bool {
	if !isBeforeStart(a.stage()) || a.order != orderNone || a.record().Recall == recallBlocked {
		return false
	}
	return a.followed == nil || !a.followed.IsHeld()
}

// waitsSince returns since when the attempt waits for its start, its packages or room, or zero. The caller holds mu.
func (a *Attempt) waitsSince() time.Time {
	if !a.expectsStart() {
		return time.Time{}
	}
	return cmp.Or(a.queue.readySince(a.job.Slot.State()), a.queue.packagesAwaited, a.job.Room.WaitsSince())
}

// onNode describes the job for the search for broken nodes.
func (r *record) onNode(l *siteapi.Lease, ran time.Duration) (job suspect.Job, hasOneNode bool) {
	return suspect.Job{
		ID: l.Job, Owner: l.Owner, Code: l.Definition.Name, Partition: r.Placement.Partition, Node: r.Facts.Node,
		Work: fmt.Sprint(l.Definition.Digest, l.Resources, r.Placement.Key()), Ran: max(0, ran),
	}, l.Resources.Nodes <= 1 && r.Facts.Node != ""
}

// Running returns the job while its code runs on one node.
func (a *Attempt) Running() (job suspect.Job, ok bool) {
	if followed := a.followedJob(); a.stage() != journal.Running || followed == nil || followed.Verdict().State != batch.Running {
		return job, false
	}
	return a.record().onNode(&a.job.Lease, time.Since(a.record().Facts.Started))
}

// judgeNode passes on what the result of checkResult says about the job's node. Limits, cancels and exit codes that
// mean wrong input say nothing, and the batch system knows of a node that has failed.
func (a *Attempt) judgeNode(end batch.Record, result error) {
	failure, failed := errors.AsType[*job.Failure](result)
	mayBeNode := failed && !job.IsDiskFull(result) && (end.Cause == batch.Exited || end.Cause == batch.Unknown) &&
		(failure.Class == definition.ClassDefinition || failure.Class == definition.ClassSiteTransient)
	if a.rt.Suspects == nil || result != nil && !mayBeNode {
		return
	}
	ran := time.Duration(0)
	if !end.Start.IsZero() && !end.End.IsZero() {
		ran = end.End.Sub(end.Start)
	}
	ended, ok := a.record().onNode(&a.job.Lease, ran)
	if !ok {
		return
	}
	if failed {
		if exit, err := batch.ReadExit(a.job.Dir.Meta()); err == nil && exit.SandboxError() != nil {
			a.job.Logger.Warn("the sandbox did not start on a node", "node", ended.Node, "error", exit.Refused)
			a.rt.Suspects.LacksSandbox(ended)
			return
		}
	}
	a.rt.Suspects.Ended(ended, failed)
}
