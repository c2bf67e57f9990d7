package attempt

import (
	"context"
	"sync"

	"consort/agent/batch/slurm"
	"consort/shared/sbatch"
)

// This file keeps the order of job scripts with --dependency=singleton. Slurm runs such a job after the jobs of the same
// name that it has received earlier. Attempts are prepared at the same time, so a job could otherwise overtake them.

// awaitingEarlier is the reason for a job that waits for that order.
const awaitingEarlier = "the job has --dependency=singleton, and waits until your earlier jobs are in Slurm's queue"

// submitOrder has the attempts that may still enter Slurm as job scripts. The zero value is empty.
type submitOrder struct {
	mu      sync.Mutex
	names   map[*Attempt][]string // the job's names in Slurm; nil until the attempt is prepared
	changed chan struct{}         // closed at the next change; nil if nobody waits
}

func (o *submitOrder) add(a *Attempt) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.names == nil {
		o.names = map[*Attempt][]string{}
	}
	o.names[a] = nil
}

// setNames does nothing for an attempt that was not added, such as a trial job.
func (o *submitOrder) setNames(a *Attempt, names []string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if _, isKnown := o.names[a]; isKnown {
		o.names[a] = names
		o.wakeWaiting()
	}
}

func (o *submitOrder) remove(a *Attempt) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if _, isKnown := o.names[a]; isKnown {
		delete(o.names, a)
		o.wakeWaiting()
	}
}

func (o *submitOrder) wakeWaiting() {
	if o.changed != nil {
		close(o.changed)
		o.changed = nil
	}
}

// nextChange returns nil if no earlier job can have a name of a. Otherwise it returns a channel that is closed when
// the answer may be different.
func (o *submitOrder) nextChange(a *Attempt) <-chan struct{} {
	o.mu.Lock()
	defer o.mu.Unlock()
	for other, names := range o.names {
		isEarlier := other.Lease.Created.Before(a.Lease.Created)
		if !isEarlier || names != nil && !sbatch.ShareName(names, o.names[a]) {
			continue
		}
		if o.changed == nil {
			o.changed = make(chan struct{})
		}
		return o.changed
	}
	return nil
}

// awaitEarlierJobs lets a prepared singleton job wait until the earlier jobs of its name are submitted or have ended.
// It releases its slot meanwhile, because these jobs may need it.
func (a *Attempt) awaitEarlierJobs(ctx context.Context) error {
	if !a.slurmJob().isSingleton() || a.rt.order.nextChange(a) == nil {
		return nil
	}

	a.Slot.Release()
	a.slow = slowState{} // the preparation may have reported another reason
	defer a.reportIfSlow(ctx, "staging", awaitingEarlier)()
	for changed := a.rt.order.nextChange(a); changed != nil; changed = a.rt.order.nextChange(a) {
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}

	job := *a.slurmJob()
	job.Script.IsDeferred = a.isDeferred()
	a.setSlurmJob(&job)
	return nil
}

// isSingleton may be called for nil.
func (s *slurmJob) isSingleton() bool { return s != nil && slurm.IsSingleton(&s.Script) }
