package attempt

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"consort/agent/journal"
	"consort/shared/retry"
	"consort/shared/siteapi"
)

// watchReasons runs work in simulated time, and returns the reasons that the attempt reports, each after its time.
func watchReasons(t *testing.T, work func(context.Context, *Attempt)) (reasons []string) {
	a := newAttempt(t)
	a.amend(func(r *record) { r.Stage = journal.Submitting })
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		begun := time.Now()
		send := func(_ context.Context, _ siteapi.AttemptRef, r siteapi.Report) (siteapi.Answer, error) {
			mu.Lock()
			defer mu.Unlock()
			reasons = append(reasons, time.Since(begun).String()+" "+r.Facts.Reason)
			return siteapi.Answer{}, nil
		}
		work(a.observeWaits(t.Context(), send), a)
		a.waits.wg.Wait()
	})
	return reasons
}

func TestLastingErrorBecomesReason(t *testing.T) {
	failFor := func(failing, working time.Duration) []string {
		return watchReasons(t, func(ctx context.Context, _ *Attempt) {
			observe := retry.Observe(ctx)
			for range failing / (10 * time.Second) {
				observe(errors.New("no route"))
				time.Sleep(10 * time.Second)
			}
			time.Sleep(working + time.Second/2)
			observe(nil)
		})
	}
	want := []string{"1m0s meudon: tries again after an error: no route", "10m1s meudon: " + doingStaging}
	if got := failFor(10*time.Minute, 0); !slices.Equal(got, want) {
		t.Errorf("errors for ten minutes: reported %q, want %q", got, want)
	}
	if got := failFor(50*time.Second, 0); len(got) > 0 {
		t.Errorf("errors for 50 seconds: reported %q, want nothing", got)
	}
	if got := failFor(10*time.Second, time.Hour); len(got) > 0 {
		t.Errorf("one error before an hour of work: reported %q, want nothing", got)
	}
}

func TestExpectedWaitIsReportedSoon(t *testing.T) {
	got := watchReasons(t, func(ctx context.Context, _ *Attempt) {
		observe := retry.Observe(ctx)
		observe(retry.Expected("waits for input image"))
		time.Sleep(time.Hour + time.Second/2)
		observe(nil)
	})
	if want := []string{"3s meudon: waits for input image", "1h0m1s meudon: " + doingStaging}; !slices.Equal(got, want) {
		t.Errorf("reported %q, want %q", got, want)
	}
}

func TestEndOfWaitKeepsReasonOfStage(t *testing.T) {
	const refusal = "the batch system is not accepting jobs"
	got := watchReasons(t, func(ctx context.Context, a *Attempt) {
		observe := retry.Observe(ctx)
		observe(retry.Expected("waits for earlier jobs"))
		time.Sleep(time.Minute + time.Second/2)
		observe(nil)

		unsent, cancel := context.WithCancel(ctx)
		cancel()
		a.startReports(unsent).report("staging", siteapi.Facts{Reason: refusal})
	})
	if want := []string{"3s meudon: waits for earlier jobs", "1m1s " + refusal}; !slices.Equal(got, want) {
		t.Errorf("reported %q, want %q", got, want)
	}
}
