// Package trial runs a job by the steps of an attempt, but without coordinators, journal and slots: for "consort
// definition try", and for the trial jobs with which a site checks its batch system.
package trial

import (
	"context"
	"path/filepath"
	"slices"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/launch"
	"consort/agent/attempt/steps"
	"consort/agent/attempt/workspace"
	"consort/agent/batch"
	"consort/agent/slots"
	"consort/shared/siteapi"
)

// Failure is the error of a job that would have failed.
type Failure = job.Failure

// run is a job that has the work folder of its site for itself.
type run struct {
	*steps.Steps
	prepared steps.Prepared
	batch    *batch.Job // nil until the job is prepared
	wake     chan struct{}
}

func newRun(site *job.Services, lease siteapi.Lease) *run {
	dir := jobdir.Dir(filepath.Join(site.WorkFolder, "job"))
	j := &job.Job{Services: site, Lease: lease, Dir: dir, Notes: new(job.Notes), Logger: site.Logger, Slot: slots.Unlimited()}
	return &run{Steps: steps.New(j, new(launch.Order).Join(lease.Created)), wake: make(chan struct{}, 1)}
}

func (r *run) onDisk() *workspace.OnDisk {
	return &workspace.OnDisk{Job: r.Job, Prepared: r.prepared.Workspace}
}

// prepare prepares the job, and begins to follow its batch job.
func (r *run) prepare(ctx context.Context) (err error) {
	if r.prepared, err = r.Prepare(ctx, workspace.Prepared{}, func(batch.Placement, bool) {}); err != nil {
		return err
	}
	r.batch = r.Batch.Follow(r.prepared.Plan.Spec(r.onDisk()), batch.Ref{Submitted: r.prepared.Facts.Staged}, func() {
		select {
		case r.wake <- struct{}{}:
		default:
		}
	})
	return nil
}

func (r *run) ended(end batch.Record) *workspace.Ended {
	e := &workspace.Ended{OnDisk: *r.onDisk(), Facts: r.prepared.Facts, End: end}
	launch.AddRecord(&e.Facts, end)
	e.Facts.Software = slices.Concat(e.Facts.Software, launch.ReadVersions(r.Dir.Meta(), r.prepared.Plan.AskedVersions))
	return e
}

// close cancels the job, if the batch system still has it.
func (r *run) close() {
	defer r.Close()
	defer r.DeleteSecrets()
	if r.batch == nil {
		return
	}

	defer r.batch.Close()
	if r.batch.Ref().ID != "" && !r.batch.Verdict().Record.Ended {
		r.batch.Cancel()
		ctx, cancel := context.WithTimeout(context.Background(), trialCancelTime)
		defer cancel()
		r.awaitVerdict(ctx, func(v batch.Verdict) bool { return v.Record.Ended })
	}
}

// awaitVerdict returns the verdict when it is the wanted one, or when ctx ends.
func (r *run) awaitVerdict(ctx context.Context, isWanted func(batch.Verdict) bool) batch.Verdict {
	for {
		if v := r.batch.Verdict(); isWanted(v) || ctx.Err() != nil {
			return v
		}
		select {
		case <-r.wake:
		case <-ctx.Done():
		}
	}
}
