// Package trial runs a job by the steps of an attempt, but without coordinators, journal and slots: for "consort
// definition try", and for the trial jobs with which a site checks its batch system.
package trial

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/launch"
	"consort/agent/attempt/observe"
	"consort/agent/attempt/steps"
	"consort/agent/attempt/workspace"
	"consort/agent/batch"
	"consort/agent/slots"
	"consort/shared/siteapi"
	"consort/shared/wake"
)

// Failure is the error of a job that would have failed.
type Failure = job.Failure

// run is a job that has the work folder of its site for itself.
type run struct {
	*steps.Steps
	prepared steps.Prepared
	onDisk   workspace.OnDisk
	batch    *batch.Job // nil until the job is prepared
	wake     chan struct{}
}

func newRun(site *job.Services, lease siteapi.Lease) *run {
	dir := jobdir.Dir(filepath.Join(site.WorkFolder, "job"))
	j := &job.Job{Services: site, Lease: lease, Dir: dir, Notes: new(job.Notes), Logger: site.Logger, Slot: slots.Unlimited()}
	j.Room = site.Disk.Add(dir.Size)
	return &run{Steps: steps.New(j, new(launch.Order).Join(lease.Created), nil), wake: make(chan struct{}, 1)}
}

// prepare prepares the job, and begins to follow its batch job.
func (r *run) prepare(ctx context.Context) (err error) {
	if r.prepared, err = r.Prepare(ctx, func(batch.Placement, bool) {}); err != nil {
		return err
	}
	r.onDisk = workspace.OnDisk{Job: r.Job, Prepared: r.prepared.Workspace}
	r.batch = r.Batch.Follow(r.prepared.Plan.Spec(&r.onDisk), batch.Ref{Submitted: r.prepared.Facts.Staged}, func() { wake.Up(r.wake) })
	return nil
}

func (r *run) ended(end batch.Record) *workspace.Ended {
	e := &workspace.Ended{OnDisk: r.onDisk, Facts: r.prepared.Facts, End: end}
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

// ErrNotShared means that a trial job ended, but its files did not appear in the work folder here.
var ErrNotShared = errors.New("the compute nodes do not share this machine's work directory")

// ErrWaiting means that the batch system has accepted a trial job, and has not started it in time.
var ErrWaiting = errors.New("the trial job did not start in time")

// Refusal is the error of a trial job that the batch system has refused. It wraps batch.ErrRejected.
type Refusal struct {
	Err    error  // of the submit
	Advice string // the setting that helps; empty: none is known
}

func (f *Refusal) Error() string { return f.Err.Error() }

func (f *Refusal) Unwrap() error { return f.Err }

const (
	// maxTrialOutput is how many bytes of the output of a trial job are read.
	maxTrialOutput = 64 << 10
	// trialCancelTime is how long the end of a cancelled trial job is awaited.
	trialCancelTime = 20 * time.Second
)

// Run runs a job by the steps of Try, and returns its standard output. The tracker of the site must outlive ctx, because
// a job that has not ended by then is cancelled. Unless observed is nil, it gets what the site can observe of a job's reads.
func Run(ctx context.Context, site *job.Services, lease siteapi.Lease, observed func(observe.Report)) (output string, err error) {
	r := newRun(site, lease)
	defer r.close()
	var report func() observe.Report
	if observed != nil {
		r.WatchReads()
	}
	if err := r.prepare(ctx); err != nil {
		return "", err
	}
	if observed != nil {
		if report, err = r.observeReads(ctx); err != nil {
			return "", err
		}
	}
	if err := r.submit(ctx); err != nil {
		return "", err
	}

	verdict := r.awaitVerdict(ctx, func(v batch.Verdict) bool { return v.Record.Ended || v.Forgotten })
	if _, err := batch.ReadStarted(r.Dir.Meta()); err != nil {
		if err := unstarted(verdict); err != nil {
			return "", err
		}
	}
	if !verdict.Record.Ended {
		return "", fmt.Errorf("the trial job did not end in time: %s", describeStatus(verdict.Status))
	}

	if exit, err := batch.ReadExit(r.Dir.Meta()); err == nil && exit.SandboxError() != nil {
		broken := exit.SandboxError()
		broken.Node = cmp.Or(verdict.Record.Node, broken.Node)
		return "", broken
	}

	if observed != nil {
		observed(report())
	}

	bundle, err := r.Definition(ctx)
	if err != nil {
		return "", err
	}
	return string(r.Dir.ReadStart(jobdir.Stdout, maxTrialOutput)), r.Judge(ctx, bundle, r.prepared.Plan, r.ended(verdict.Record))
}

// Offer is Run up to the answer of the batch system. It cancels a job that was accepted.
func Offer(ctx context.Context, site *job.Services, lease siteapi.Lease) error {
	r := newRun(site, lease)
	defer r.close()
	if err := r.prepare(ctx); err != nil {
		return err
	}
	return r.submit(ctx)
}

func (r *run) submit(ctx context.Context) error {
	busy := ""
	err := r.batch.Submit(ctx, func(reason string) { busy = reason })
	switch {
	case errors.Is(err, batch.ErrRejected):
		return &Refusal{err, r.Batch.Advise(ctx, r.prepared.Plan.Spec(&r.onDisk), err)}
	case err != nil && ctx.Err() != nil:
		return fmt.Errorf("the trial job was not accepted in time: %s", cmp.Or(busy, "the batch system does not "+
			"respond"))
	}
	return err
}

// unstarted returns the error of a trial job whose wrapper has left no trace. It is nil if its end has the cause.
func unstarted(v batch.Verdict) error {
	switch {
	case v.Record.Ended && v.Record.Cause != batch.Unknown:
		return nil
	case v.Record.Ended && v.Record.Reason != "":
		return fmt.Errorf("%w: %s", ErrNotShared, v.Record.Reason)
	case v.Record.Ended, v.Forgotten, v.State == batch.Ending:
		return ErrNotShared
	case v.State == batch.Queued, v.State == batch.Running:
		return fmt.Errorf("%w: %s", ErrWaiting, describeStatus(v.Status))
	}
	return fmt.Errorf("the trial job cannot start: %s", describeStatus(v.Status))
}

func describeStatus(s batch.Status) string {
	return strings.TrimSpace(fmt.Sprintf("it is %s %s", s.State, s.Reason))
}
