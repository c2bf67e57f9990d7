package trial

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/batch"
	"consort/shared/siteapi"
)

// ErrNotShared means that a trial job ended, but its files did not appear in the work folder here.
var ErrNotShared = errors.New("the compute nodes do not share this machine's work directory")

// ErrWaiting means that the batch system has accepted a trial job, and has not started it in time.
var ErrWaiting = errors.New("the trial job did not start in time")

// Refusal is the error of a trial job that the batch system has refused. It wraps batch.ErrRejected.
type Refusal struct {
	Err    error  // of the submit
	Advice string // the setting that helps; empty: none is known
}

// Error returns the message of the batch system.
func (f *Refusal) Error() string { return f.Err.Error() }

// Unwrap returns the error of the submit.
func (f *Refusal) Unwrap() error { return f.Err }

const (
	// maxTrialOutput is how many bytes of the output of a trial job are read.
	maxTrialOutput = 64 << 10
	// trialCancelTime is how long the end of a cancelled trial job is awaited.
	trialCancelTime = 20 * time.Second
)

// Run runs a job by the steps of Try, and returns its standard output. The tracker of the site must outlive ctx, because
// a job that has not ended by then is cancelled.
func Run(ctx context.Context, site *job.Services, lease siteapi.Lease) (output string, err error) {
	r := newRun(site, lease)
	defer r.close()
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
	return r.submit(ctx)
}

func (r *run) submit(ctx context.Context) error {
	if err := r.prepare(ctx); err != nil {
		return err
	}

	busy := ""
	err := r.batch.Submit(ctx, func(reason string) { busy = reason })
	switch {
	case errors.Is(err, batch.ErrRejected):
		return &Refusal{err, r.Batch.Advise(ctx, r.prepared.Plan.Spec(r.onDisk()), err)}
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
