package attempt

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/journal"
	"consort/agent/staging"
	"consort/shared/definition"
	"consort/shared/retry"
	"consort/shared/siteapi"
)

// watchReasons runs work in simulated time, and returns the reasons that the attempt reports, each after its time.
func watchReasons(t *testing.T, work func(context.Context, *Attempt)) (reasons []string) {
	a := newAttempt(t)
	a.entry.Stage, a.rt.SlotFreed = journal.Submitting, func() {}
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

func TestDownloadIsTriedForAnHour(t *testing.T) {
	for _, c := range []struct {
		err  error
		most time.Duration
	}{{io.ErrUnexpectedEOF, time.Hour}, {staging.ErrMismatch, 3 * time.Second}, {staging.ErrNoFile, 0}} {
		reasons := watchReasons(t, func(ctx context.Context, a *Attempt) {
			begun, waited := time.Now(), false
			err := a.retryDownload(ctx, "image", func() (int64, error) {
				waited = a.WaitsForServer()
				return 5 * minProgress, c.err // always cut at the same place
			})
			if took := time.Since(begun); !errors.Is(err, c.err) || took > c.most || took < c.most/2 {
				t.Errorf("%v: got %v after %v, want it after up to %v", c.err, err, took, c.most)
			}
			if waited != (c.most > 0) || a.WaitsForServer() {
				t.Errorf("%v: counted as waiting: %v at the last try, %v afterwards", c.err, waited, a.WaitsForServer())
			}
		})
		const want = "3s meudon: waits for input image, and tries again until 01:00 UTC: unexpected EOF"
		if c.most == time.Hour && (len(reasons) != 2 || reasons[0] != want) {
			t.Errorf("reported %q, want %q and its end", reasons, want)
		}
	}
}

func TestDownloadWithProgressGoesOn(t *testing.T) {
	watchReasons(t, func(ctx context.Context, a *Attempt) {
		var reached int64
		err := a.retryDownload(ctx, "image", func() (int64, error) {
			time.Sleep(40 * time.Minute)
			if reached += minProgress; reached < 10*minProgress {
				return reached, io.ErrUnexpectedEOF
			}
			return reached, nil
		})
		if err != nil {
			t.Errorf("after %d bytes: %v; want the whole file", reached, err)
		}
	})
}

func TestPageInPlaceOfData(t *testing.T) {
	page := staging.Download{Page: staging.WebPage}
	moved := staging.Download{Page: staging.WebPage, Target: "https://a.example/home"}
	login := staging.Download{Page: staging.LoginPage, Target: "https://a.example/login"}
	html := definition.Input{ContentType: []string{"text/html"}}
	for _, c := range []struct {
		path   string
		def    definition.Input
		got    staging.Download
		format int
		want   string // in the message; empty: it is accepted
	}{
		{"a.fits", definition.Input{}, moved, 1, "redirects to https://a.example/home, which is a web page"},
		{"a.fits", definition.Input{}, staging.Download{Page: staging.WebPage, Name: "a.fits"}, 1, "is a web page"},
		{"get", definition.Input{}, staging.Download{Page: staging.LoginPage}, 1, "is a login page"},
		{"get", definition.Input{}, page, 2, "is a web page"},
		{"get", definition.Input{}, page, 1, ""},
		{"a.HTML", definition.Input{}, moved, 2, ""},
		{"get", definition.Input{File: "page.html"}, page, 2, ""},
		{"get", html, moved, 2, ""},
		{"get", html, login, 2, "redirects to https://a.example/login, which is a login page"},
	} {
		in := &input{Input: siteapi.Input{Name: "in", URL: "https://a.example/" + c.path}, def: &c.def}
		err := newAttempt(t).pageFailure(in, c.got, c.format)
		var f *job.Failure
		isRefused := errors.As(err, &f) && f.Class == definition.ClassUser && strings.Contains(f.Message, c.want)
		if c.want == "" && err != nil || c.want != "" && !isRefused {
			t.Errorf("%s, %+v, format %d: got %v, want %q", c.path, c.got, c.format, err, c.want)
		}
	}
}
