package attempt

import (
	"context"
	"slices"
	"sync"
	"time"

	"consort/agent/journal"
	"consort/shared/retry"
	"consort/shared/siteapi"
)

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
	return r, true
}
