package attempt

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"consort/agent/client"
	"consort/shared/retry"
	"consort/shared/siteapi"
)

// reportDelay returns how long a report waits for a newer one, which replaces it. For a job that is shorter, only the
// commit is sent. Each report is an entry in the coordinators' log, so a site with many attempts waits longer.
func (rt *Runtime) reportDelay() time.Duration {
	return min(100*time.Millisecond+time.Duration(rt.running.Load())*10*time.Millisecond, time.Second)
}

// reporter informs the coordinators about the progress of an attempt. It sends only the latest state, and each state
// once. Reports are for users who watch the job; the last message about the attempt has all that matters.
//
// It has a goroutine only while it sends, because thousands of attempts can wait in the batch queue.
type reporter struct {
	a         *Attempt
	lastGiven siteapi.Report // the last argument of report
	ctx       context.Context
	cancel    context.CancelFunc
	wg        sync.WaitGroup

	mu      sync.Mutex
	latest  atomic.Pointer[siteapi.Report] // to be sent; nil: none
	sending bool
}

func (a *Attempt) startReports(ctx context.Context) *reporter {
	r := &reporter{a: a}
	r.ctx, r.cancel = context.WithCancel(ctx)
	return r
}

// reportReason reports why a job that is not submitted waits, unless stop is called first.
func (a *Attempt) reportReason(ctx context.Context, reason string) (stop func()) {
	reports, facts := a.startReports(ctx), a.facts()
	facts.Reason = reason
	reports.report("staging", facts)
	return reports.stop
}

// stop drops a report that is not sent yet.
func (r *reporter) stop() {
	r.cancel()
	r.wg.Wait()
}

// report sends a report soon, if it differs from the one before.
func (r *reporter) report(state string, facts siteapi.Facts) {
	if state == r.lastGiven.State && facts.Reason == r.lastGiven.Facts.Reason &&
		len(facts.Notes) == len(r.lastGiven.Facts.Notes) {
		return
	}
	r.lastGiven = siteapi.Report{State: state, Facts: facts}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.latest.Store(new(r.lastGiven))
	if !r.sending {
		r.sending = true
		r.wg.Go(r.sendAll)
	}
}

// sendAll sends reports until there are no more.
func (r *reporter) sendAll() {
	for retry.Sleep(r.ctx, r.a.rt.reportDelay()) == nil {
		r.mu.Lock()
		report := r.latest.Swap(nil)
		r.sending = report != nil
		r.mu.Unlock()
		if report == nil {
			return
		}
		r.send(r.ctx, *report)
	}
}

// send repeats a report until it is answered. A newer one replaces it.
func (r *reporter) send(ctx context.Context, report siteapi.Report) {
	var pause retry.Backoff
	for {
		answer, err := r.a.rt.Client.Report(ctx, r.a.Ref(), report)
		switch {
		case client.IsStale(err):
			r.a.Forget()
			return
		case err == nil && answer.Cancel:
			r.a.Cancel()
			return
		case err == nil, ctx.Err() != nil:
			return
		}
		r.a.job.Logger.Debug("cannot send a progress report", "state", report.State, "error", err)
		if client.IsFinal(err) || pause.Wait(ctx, client.RetryAfter(err)) != nil {
			return
		}
		report = *cmp.Or(r.latest.Swap(nil), &report)
	}
}

// slowStage is how long the staging or the upload takes before it is reported. Most jobs are faster. For them, a report
// would only cost the coordinators another entry in their log.
const slowStage = 2 * time.Second

// What an attempt does in a slow stage, for users.
const (
	doingStaging = "downloads the inputs and prepares the job"
	doingUpload  = "uploads the outputs"
)

// slowState is a state that is reported if it lasts. It can last for several steps, and steps can be repeated.
type slowState struct {
	name     string
	since    time.Time
	reported bool
}

// reportIfSlow reports a state once it has lasted for slowStage and the lease is confirmed. doing is for users. The
// caller does the work, and then calls the function that is returned.
func (a *Attempt) reportIfSlow(ctx context.Context, state, doing string) (stop func()) {
	if a.slow.name != state {
		a.slow = slowState{name: state, since: time.Now()}
	}
	if a.slow.reported {
		return func() {}
	}

	reports := a.startReports(ctx)
	reports.wg.Go(func() {
		if retry.Sleep(reports.ctx, slowStage-time.Since(a.slow.since)) != nil || a.awaitConfirmation(reports.ctx) != nil {
			return
		}

		facts := a.facts()
		facts.Reason = a.rt.Site + ": " + cmp.Or(a.waits.reason(), doing)
		reports.send(reports.ctx, siteapi.Report{State: state, Facts: facts})
		a.slow.reported = reports.ctx.Err() == nil
	})
	return reports.stop
}

// reportSlowUpload is reportIfSlow for the time after the end of the code. If the code never started, there is nothing
// to report.
func (a *Attempt) reportSlowUpload(ctx context.Context) (stop func()) {
	if f := a.facts(); f.Started.IsZero() || f.Ended.IsZero() {
		return func() {}
	}
	return a.reportIfSlow(ctx, "uploading", doingUpload)
}
