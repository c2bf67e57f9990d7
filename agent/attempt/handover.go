package attempt

import (
	"context"
	"errors"
	"slices"
	"strings"

	"consort/agent/attempt/job"
	"consort/agent/batch"
	"consort/agent/batch/slurm"
	"consort/agent/journal"
	"consort/shared/definition"
	"consort/shared/setting"
	"consort/shared/siteapi"
	"consort/shared/wake"
)

// This file has what differs for a lease with siteapi.ForSlurm.

// Array returns the id of the sweep if the attempt is a task of a Slurm array, and else "".
func (a *Attempt) Array() string {
	if a.job.Lease.ForSlurm.IsTask() {
		return a.job.Lease.Sweep
	}
	return ""
}

// followsSameTask reports whether Slurm lets the task wait for the same task of another array.
func (a *Attempt) followsSameTask() bool {
	isSameTask := func(d siteapi.Dependency) bool { return d.Kind == setting.AfterSameRow }
	return a.Array() != "" && slices.ContainsFunc(slices.Concat(a.job.Lease.ForSlurm.After...), isSameTask)
}

// updateIntent tells the Tracker whether the attempt is still to be submitted.
func (a *Attempt) updateIntent(isRunning bool) {
	stage := a.stage()
	intends := isRunning && a.job.Lease.ForSlurm != nil && (stage == journal.Leased || stage == journal.Submitting)
	switch {
	case intends && a.endIntent == nil:
		a.endIntent = a.rt.Batch.Intend(a.job.Lease.Job, a.Array())
	case !intends && a.endIntent != nil:
		a.endIntent()
		a.endIntent = nil
	}
}

// noteArrayID keeps the id of a sweep's first array, which the tasks of its retries get too.
func (a *Attempt) noteArrayID() error {
	id, _, isTask := strings.Cut(a.batchJob().Ref().ID, "_")
	if !isTask || a.Array() == "" {
		return nil
	}
	return a.rt.Numbers.NoteArray(a.Array(), id)
}

// giveBack returns the lease of a job that Slurm has not taken, or has given up. The coordinators then judge its
// dependencies.
func (a *Attempt) giveBack(ctx context.Context, why error) error {
	isArrayRefused := errors.Is(why, batch.ErrNoArray) || errors.Is(why, batch.ErrCannotWait) && a.followsSameTask()
	if isArrayRefused {
		if option := slurm.NeedsOneArray(&a.record().Slurm.Script); option != "" {
			return job.Failf(definition.ClassUser, "%s needs one array in Slurm, but %v", option, why)
		}
	}

	a.mu.Lock()
	a.returnReason = why.Error()
	a.isArrayRefused = isArrayRefused
	a.beginRecall()
	a.mu.Unlock()
	return wake.Await(ctx, nil)
}

var errNeverSatisfied = errors.New(siteapi.NeverSatisfied) //lint:ignore ST1005 a name

// endVainWait ends the wait of a job script that Slurm will never start. Only the coordinators can judge a dependency on
// their own jobs, and can run the job after a retry of these.
func (a *Attempt) endVainWait(ctx context.Context) error {
	r := a.record()
	forSlurm := a.job.Lease.ForSlurm
	isOwnDependency := forSlurm == nil || forSlurm.After == nil && r.Slurm != nil && r.Slurm.Script.Dependency != ""
	if !isOwnDependency && r.Recall == recallNone {
		return a.giveBack(ctx, errNeverSatisfied)
	}

	if r.EndedByAgent == nil {
		failure := job.Failf(definition.ClassUser, "%v (DependencyNeverSatisfied), so the job was cancelled", errNeverSatisfied)
		if err := a.save(a.stage(), a.rt.Journal.Put, func(r *record) { r.EndedByAgent = failure }); err != nil {
			return err
		}
	}
	a.batchJob().Cancel()
	return nil
}
