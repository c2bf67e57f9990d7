package batch

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"consort/shared/siteapi"
	"consort/shared/wake"
)

// This file submits the job scripts for which Slurm keeps the queue: whole arrays, and jobs that wait for other jobs.
// See "Slurm keeps the queue" in DESIGN.md.

// After these errors of a submit, Slurm does not have the job, and the coordinators must keep it waiting.
var (
	ErrNoArray    = errors.New("Slurm has refused the array")                  //lint:ignore ST1005 a name
	ErrCannotWait = errors.New("Slurm cannot wait for the job's dependencies") //lint:ignore ST1005 a name
)

// gatherTime lets tasks that are submitted again, and so were not announced, form one array.
const gatherTime = 50 * time.Millisecond

// handOver is the state of this file. The tracker's mu guards it.
type handOver struct {
	intended  map[string]int                // by the ids of jobs and sweeps: how many of their jobs are still to be submitted
	ready     map[string][]*submission      // by Spec.busyKey, so by sweep or by job
	orders    map[string]siteapi.ArrayOrder // by sweep
	arrays    map[string]*taskArray         // by name
	completed map[string]time.Time          // by the ids of jobs: when their scripts have succeeded lately

	listWanted  time.Time // a query of the queue is needed after this time, also without jobs
	cancelsFrom time.Time // see gatherCancels
}

func newHandOver() handOver {
	return handOver{
		intended: map[string]int{}, ready: map[string][]*submission{}, arrays: map[string]*taskArray{},
		completed: map[string]time.Time{},
	}
}

// Intend announces a job script, for which the other tasks of its sweep and the jobs that depend on it then wait. sweep
// is empty for a single job. The caller must call done when the job is submitted, or will not be.
func (t *Tracker) Intend(job, sweep string) (done func()) {
	count := func(change int) {
		t.mu.Lock()
		defer t.mu.Unlock()
		for _, id := range []string{job, sweep} {
			if t.handed.intended[id] += change; t.handed.intended[id] == 0 {
				delete(t.handed.intended, id)
			}
		}
		wake.Up(t.handOverWanted)
	}
	count(1)
	return func() { count(-1) }
}

// SetArrayOrders replaces what the coordinators want of the arrays. It reports whether that has changed.
func (t *Tracker) SetArrayOrders(bySweep map[string]siteapi.ArrayOrder) (isNew bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	isNew = !maps.Equal(bySweep, t.handed.orders)
	t.handed.orders = bySweep
	if isNew {
		wake.Up(t.handOverWanted)
	}
	return isNew
}

// ArrayOrder returns the order for the arrays of a sweep, or nil.
func (t *Tracker) ArrayOrder(sweep string) *siteapi.ArrayOrder {
	t.mu.Lock()
	defer t.mu.Unlock()
	if order, exists := t.handed.orders[sweep]; exists {
		return &order
	}
	return nil
}

func (s *JobScript) isHandedOver() bool { return s != nil && (s.Task != "" || s.After != nil) }

// enqueueHandOver adds a job that is ready for its submit.
func (t *Tracker) enqueueHandOver(s *submission) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s.job.ref.Submitted = s.arrived
	s.wasAmbiguous = s.job.ambiguous
	t.handed.ready[s.kind.placement] = append(t.handed.ready[s.kind.placement], s)
	wake.Up(t.handOverWanted)
}

// watchHandOvers submits such jobs and steers their arrays, one command after the other, until ctx ends.
func (t *Tracker) watchHandOvers(ctx context.Context) {
	for ctx.Err() == nil {
		pause := min(t.steerArrays(ctx), t.removeEndedArrays())
		next, left := t.nextHandOver()
		if next == nil {
			awaitWake(ctx, t.handOverWanted, min(pause, left))
			continue
		}
		t.sendHandOver(ctx, next)
	}
}

// never is a pause that only an event ends.
const never = 24 * time.Hour

// handing is one call of sbatch.
type handing struct {
	members    []*submission
	order      siteapi.ArrayOrder
	conditions []string // for --dependency
}

// nextHandOver returns the next call. If there is none, left is the time until one may be due without an event.
func (t *Tracker) nextHandOver() (next *handing, left time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	left = never
	for key, ready := range t.handed.ready {
		script := ready[0].job.spec.JobScript
		order := t.handed.orders[script.Sweep]
		intended := 0
		if script.Task != "" {
			intended = t.handed.intended[script.Sweep]
		}
		if len(ready) < intended {
			continue
		}
		ready = t.keepReady(key, (*submission).isUnwanted)
		if len(ready) < max(1, intended) || script.Task != "" && !order.IsWhole {
			continue
		}
		wait := max(time.Until(t.busy[key].until), gatherTime-time.Since(ready[len(ready)-1].arrived))
		if wait > 0 {
			left = min(left, wait)
			continue
		}

		if script.Task != "" && !t.checkEarlierArrays(ready) {
			continue
		}

		next = &handing{members: sameRequest(ready), order: order}
		var err error
		next.conditions, err = t.conditionsOf(next.members)
		if errors.Is(err, errEarly) {
			continue
		}
		if err == nil {
			return next, 0
		}
		t.deliverAll(next.members, Result{Err: err})
		left = 0
	}
	return nil, left
}

// keepReady removes some of the ready jobs of a sweep, and returns the others. The caller holds mu.
func (t *Tracker) keepReady(key string, isRemoved func(*submission) bool) []*submission {
	ready := slices.DeleteFunc(t.handed.ready[key], isRemoved)
	t.handed.ready[key] = ready
	if len(ready) == 0 {
		delete(t.handed.ready, key)
	}
	return ready
}

// sameRequest returns the jobs for which sbatch is called in the same way as for the first one.
func sameRequest(ready []*submission) []*submission {
	first := ready[0].job.spec.JobScript
	return slices.DeleteFunc(slices.Clone(ready), func(s *submission) bool {
		other := s.job.spec.JobScript
		return other.Digest != first.Digest || !slices.Equal(other.Overrides, first.Overrides)
	})
}

func (t *Tracker) sendHandOver(ctx context.Context, h *handing) {
	t.LearnCapacity(ctx)
	spec := h.members[0].job.spec
	script := *spec.JobScript
	spec.JobScript = &script
	script.Conditions = h.conditions

	begun := time.Now()
	var r Result
	if script.Task == "" {
		r = t.submitAvoiding(ctx, spec, t.claim(h.members...))
	} else {
		r = t.submitTasks(ctx, spec, h)
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	t.deliverAll(h.affectedBy(r.Err), r)
	if errors.Is(r.Err, ErrBusy) {
		t.busy[spec.busyKey()] = busyState{r.Err.Error(), t.pauseAfter(begun, time.Since(begun))}
	}
}

// affectedBy returns the members that get the result of the call. The other tasks stay ready, and form the next array.
// The caller holds mu.
func (h *handing) affectedBy(err error) (affected []*submission) {
	failed, ok := errors.AsType[*DependencyError](err)
	if !ok || failed.Tasks == nil {
		return h.members
	}
	for _, s := range h.members {
		if slices.Contains(failed.Tasks, s.job.spec.JobScript.Task) {
			affected = append(affected, s)
		} else {
			s.job.noteUnsent()
		}
	}
	return affected
}

// deliverAll gives each job of one call its result. The caller holds mu.
func (t *Tracker) deliverAll(members []*submission, r Result) {
	isMember := map[*submission]bool{}
	for _, s := range members {
		isMember[s] = true
		own := r
		if task := s.job.spec.JobScript.Task; task != "" && r.Err == nil {
			own.ID = fmt.Sprint(r.ID, "_", task)
		}
		t.deliver(s, own)

		if errors.Is(r.Err, ErrNoArray) || errors.Is(r.Err, ErrCannotWait) { // so Withdraw need not ask Slurm
			j := s.job
			j.submitted, j.ambiguous, j.isInterrupted = j.evidence.cancelled, s.wasAmbiguous, true
		}
	}
	if key := members[0].kind.placement; !errors.Is(r.Err, ErrBusy) && !errors.Is(r.Err, errUnwanted) {
		t.keepReady(key, func(s *submission) bool { return isMember[s] })
	}
}
