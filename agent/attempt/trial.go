package attempt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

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
func (r *Refusal) Error() string { return r.Err.Error() }

// Unwrap returns the error of the submit.
func (r *Refusal) Unwrap() error { return r.Err }

const (
	// maxTrialOutput is how many bytes of the output of a trial job are read.
	maxTrialOutput = 64 << 10
	// trialCancelTime is how long the end of a cancelled trial job is awaited.
	trialCancelTime = 20 * time.Second
)

// RunTrial runs a job by the steps of Try, and returns its standard output. The tracker of rt must outlive ctx, because
// a job that has not ended by then is cancelled.
func RunTrial(ctx context.Context, rt *Runtime, lease siteapi.Lease) (output string, err error) {
	a := withoutJournal(rt, lease)
	defer a.endTrial()
	if err := a.submitTrial(ctx); err != nil {
		return "", err
	}

	verdict := a.awaitVerdict(ctx, func(v batch.Verdict) bool { return v.Record.Ended || v.Forgotten })
	if _, err := batch.ReadStarted(a.Dir.Meta()); err != nil {
		if err := unstarted(verdict); err != nil {
			return "", err
		}
	}
	if !verdict.Record.Ended {
		return "", fmt.Errorf("the trial job did not end in time: %s", describeStatus(verdict.Status))
	}

	bundle, err := a.Definition(ctx)
	if err != nil {
		return "", err
	}
	a.ending(verdict.Record)(&a.data)
	return string(a.Dir.ReadStart(jobdir.Stdout, maxTrialOutput)), a.failureOf(verdict.Record, bundle.Definition)
}

// OfferTrial is RunTrial up to the answer of the batch system. It cancels a job that was accepted.
func OfferTrial(ctx context.Context, rt *Runtime, lease siteapi.Lease) error {
	a := withoutJournal(rt, lease)
	defer a.endTrial()
	return a.submitTrial(ctx)
}

func (a *Attempt) submitTrial(ctx context.Context) error {
	defer func() { a.workspace().Close() }()
	prepared, err := a.prepare(ctx)
	if err != nil {
		return err
	}
	prepared(&a.data)

	busy := ""
	err = a.batchJob().Submit(ctx, func(reason string) { busy = reason })
	switch {
	case errors.Is(err, batch.ErrRejected):
		a.mu.Lock()
		spec := a.batchSpec()
		a.mu.Unlock()
		return &Refusal{err, a.rt.Batch.Advise(ctx, spec, err)}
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

// awaitVerdict returns the verdict when it is the wanted one, or when ctx ends.
func (a *Attempt) awaitVerdict(ctx context.Context, isWanted func(batch.Verdict) bool) batch.Verdict {
	for {
		if v := a.batchJob().Verdict(); isWanted(v) || ctx.Err() != nil {
			return v
		}
		select {
		case <-a.wake:
		case <-ctx.Done():
		}
	}
}

// endTrial cancels the trial job, if the batch system still has it.
func (a *Attempt) endTrial() {
	defer a.leaveBatchJob()
	if job := a.batchJob(); job.Ref().ID != "" && !job.Verdict().Record.Ended {
		job.Cancel()
		ctx, cancel := context.WithTimeout(context.Background(), trialCancelTime)
		defer cancel()
		a.awaitVerdict(ctx, func(v batch.Verdict) bool { return v.Record.Ended })
	}
}
