package attempt

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"consort/agent/client"
	"consort/agent/journal"
	"consort/shared/retry"
	"consort/shared/siteapi"
	"consort/shared/wake"
)

// This file tells the coordinators how far an attempt is, and what it waits for.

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
	a      *Attempt
	given  *siteapi.Report // the last argument of report, or nil
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup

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
	r.a.progress.CompareAndSwap(r.given, nil)
}

// report sends a report soon, if it differs from the one before.
func (r *reporter) report(state string, facts siteapi.Facts) {
	if last := r.given; last != nil && state == last.State && facts.Reason == last.Facts.Reason &&
		len(facts.Notes) == len(last.Facts.Notes) {
		return
	}
	r.given = &siteapi.Report{State: state, Facts: facts}
	r.a.progress.Store(r.given)

	r.mu.Lock()
	defer r.mu.Unlock()
	r.latest.Store(r.given)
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
		if retry.Sleep(reports.ctx, slowStage-time.Since(a.slow.since)) != nil || wake.Await(reports.ctx, a.confirmed) != nil {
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

const (
	// lastingError is the time after which an error that is tried again becomes the job's reason. It is also the time
	// between two reports of it, because its text can differ at each try.
	lastingError = time.Minute
	// waitCheckInterval is the time between two checks of an attempt's waits.
	waitCheckInterval = time.Second
)

// wait is one loop of retries that has not succeeded yet.
type wait struct {
	first, last time.Time // of its errors
	reason      string
	isExpected  bool // see retry.Expected
}

// isDue reports whether the wait must be reported. A loop whose errors came only at its start, or long ago, is in a try
// that makes progress.
func (w *wait) isDue() bool {
	if w.isExpected {
		return time.Since(w.first) >= slowStage+waitCheckInterval // after the report of the slow stage
	}
	return time.Since(w.first) >= lastingError && w.last.Sub(w.first) >= lastingError/4 &&
		time.Since(w.last) < 2*lastingError
}

// waits are the loops of an attempt that fail at the moment. It has a goroutine only while there are some.
type waits struct {
	mu       sync.Mutex
	all      []*wait // the oldest first
	watching bool
	wg       sync.WaitGroup

	outsideMu sync.Mutex
	outside   retry.Observer // for WaitsFor; nil: the attempt does not run
}

func (ws *waits) setOutside(observe retry.Observer) {
	ws.outsideMu.Lock()
	defer ws.outsideMu.Unlock()
	ws.outside = observe
}

// WaitsFor makes a problem of the whole site the job's reason. An empty one takes that back.
func (a *Attempt) WaitsFor(problem string) {
	ws := &a.waits
	ws.outsideMu.Lock()
	defer ws.outsideMu.Unlock()
	switch {
	case ws.outside == nil:
	case problem == "":
		ws.outside(nil)
	default:
		ws.outside(retry.Expected(problem))
	}
}

// reason returns the reason of the oldest wait that is due, or "".
func (ws *waits) reason() string {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for _, w := range ws.all {
		if w.isDue() {
			return w.reason
		}
	}
	return ""
}

// endIfEmpty reports whether there are no waits. Then the goroutine must end.
func (ws *waits) endIfEmpty() bool {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	ws.watching = len(ws.all) > 0
	return !ws.watching
}

// sendReport is Client.Report.
type sendReport func(context.Context, siteapi.AttemptRef, siteapi.Report) (siteapi.Answer, error)

// observeWaits returns a context in which errors that last become the job's reason. After ctx has ended, the caller
// waits for a.waits.wg.
func (a *Attempt) observeWaits(ctx context.Context, send sendReport) context.Context {
	return retry.WithObservers(ctx, func() retry.Observer {
		var w *wait
		return func(err error) {
			ws := &a.waits
			ws.mu.Lock()
			defer ws.mu.Unlock()
			if err == nil {
				ws.all, w = slices.DeleteFunc(ws.all, func(other *wait) bool { return other == w }), nil
				return
			}

			if w == nil {
				w = &wait{first: time.Now()}
				ws.all = append(ws.all, w)
			}
			w.last, w.reason = time.Now(), err.Error()
			if _, w.isExpected = err.(retry.Expected); !w.isExpected {
				w.reason = "tries again after an error: " + w.reason
			}
			if !ws.watching {
				ws.watching = true
				ws.wg.Go(func() { a.reportWaits(ctx, send) })
			}
		}
	})
}

// reportWaits makes what the attempt waits for the job's reason, and takes that back when the wait is over.
func (a *Attempt) reportWaits(ctx context.Context, send sendReport) {
	var shown siteapi.Report // its state is empty while no wait is shown
	var shownAt time.Time
	for retry.Sleep(ctx, waitCheckInterval) == nil {
		report, ok := a.usualReport()
		if report.State != shown.State {
			shown = siteapi.Report{} // the report of the new state has replaced the reason
		}

		switch reason := a.waits.reason(); {
		case ok && reason != "" && time.Since(shownAt) >= lastingError:
			report.Facts.Reason = a.rt.Site + ": " + reason
			if report.Facts.Reason == shown.Facts.Reason {
				continue
			}
			shownAt = time.Now()
			if _, err := send(ctx, a.Ref(), report); err == nil {
				shown = report
			}
		case ok && reason == "" && shown.State != "":
			_, _ = send(ctx, a.Ref(), report) // the report of the next stage replaces the reason, too
			shown, shownAt = siteapi.Report{}, time.Time{}
		case shown.State == "" && a.waits.endIfEmpty():
			return
		}
	}
}

// usualReport returns the report of the attempt's stage if it waits for nothing. It returns false if the coordinators
// must not get reports now.
func (a *Attempt) usualReport() (siteapi.Report, bool) {
	stage, r := a.stage(), siteapi.Report{Facts: a.facts()}
	r.Facts.Logs = nil // they may be what the coordinators refuse
	switch {
	case a.Unconfirmed(), isReported(stage), stage == journal.Adopting:
		return siteapi.Report{}, false
	case !r.Facts.Started.IsZero() && !r.Facts.Ended.IsZero():
		r.State, r.Facts.Reason = "uploading", a.rt.Site+": "+doingUpload
	case !r.Facts.Started.IsZero():
		r.State = "running"
	case !r.Facts.Submitted.IsZero():
		r.State = "submitted"
	default:
		r.State, r.Facts.Reason = "staging", a.rt.Site+": "+doingStaging
	}
	if own := a.progress.Load(); own != nil && own.State == r.State { // a reporter sends each reason only once
		r.Facts.Reason = own.Facts.Reason
	}
	return r, true
}
