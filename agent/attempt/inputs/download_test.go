package inputs

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"consort/agent/attempt/job"
	"consort/agent/attempt/job/jobtest"
	"consort/agent/staging"
	"consort/agent/unpack"
	"consort/shared/definition"
	"consort/shared/retry"
	"consort/shared/room"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(testenv.Main(m)) }

func TestDownloadIsTriedForAnHour(t *testing.T) {
	for _, c := range []struct {
		err  error
		most time.Duration
	}{{io.ErrUnexpectedEOF, time.Hour}, {staging.ErrMismatch, 3 * time.Second}, {staging.ErrNoFile, 0}} {
		s := &Stager{Job: jobtest.New(t)}
		synctest.Test(t, func(t *testing.T) {
			var reasons []error
			ctx := retry.WithObservers(t.Context(), func() retry.Observer {
				return func(err error) { reasons = append(reasons, err) }
			})
			begun, waited := time.Now(), false
			err := s.retryDownload(ctx, "image", func() (int64, error) {
				waited = s.Slot.State().WaitsForServer
				return 5 * minProgress, c.err // always cut at the same place
			})
			if took := time.Since(begun); !errors.Is(err, c.err) || took > c.most || took < c.most/2 {
				t.Errorf("%v: got %v after %v, want it after up to %v", c.err, err, took, c.most)
			}
			if waited != (c.most > 0) || s.Slot.State().WaitsForServer {
				t.Errorf("%v: counted as waiting: %v at the last try, %v afterwards", c.err, waited, s.Slot.State().WaitsForServer)
			}
			const want = retry.Expected("waits for input image, and tries again until 01:00 UTC: unexpected EOF")
			if c.most == time.Hour && (reasons[0] != want || reasons[len(reasons)-1] != nil) {
				t.Errorf("reported %q, want %q and its end", reasons, want)
			}
		})
	}
}

func TestDownloadWithProgressGoesOn(t *testing.T) {
	s := &Stager{Job: jobtest.New(t)}
	synctest.Test(t, func(t *testing.T) {
		var reached int64
		err := s.retryDownload(t.Context(), "image", func() (int64, error) {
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
		err := (&Stager{Job: jobtest.New(t)}).pageFailure(in, c.got, c.format)
		var f *job.Failure
		isRefused := errors.As(err, &f) && f.Class == definition.ClassUser && strings.Contains(f.Message, c.want)
		if c.want == "" && err != nil || c.want != "" && !isRefused {
			t.Errorf("%s, %+v, format %d: got %v, want %q", c.path, c.got, c.format, err, c.want)
		}
	}
}

// TestUnpackLimitAllowsRetry: another site may have a higher limit.
func TestUnpackLimitAllowsRetry(t *testing.T) {
	var failure *job.Failure
	err := placeFailure(t.Context(), &input{}, unpack.ErrTooLarge)
	if !errors.As(err, &failure) || failure.Class != definition.ClassSiteTransient {
		t.Errorf("got %#v", err)
	}
}

func TestSafeName(t *testing.T) {
	for name, want := range map[string]string{
		"": "file", "a.fits": "a.fits", "../../etc/passwd": ".._.._etc_passwd", "a b\n": "a_b_", "é": "_",
		strings.Repeat("x", 200) + ".fits": strings.Repeat("x", 95) + ".fits",
	} {
		if got := (&definition.Input{File: "in/"}).NumberedPath(name, 7); got != "in/007-"+want {
			t.Errorf("%q: got %q, want %q", name, got, want)
		}
	}
}

func TestFailuresHaveCodeAndReleasedWords(t *testing.T) {
	for want, cause := range map[string]error{siteapi.FailureInput: unpack.ErrInvalid, siteapi.FailureInputTooLarge: unpack.ErrTooLarge} {
		f, ok := errors.AsType[*job.Failure](placeFailure(t.Context(), &input{}, cause))
		if !ok || f.Code != want || siteapi.FailureCode("", f.Message, "meudon") != want {
			t.Errorf("got %#v, want a failure with the code %q and its frozen words", f, want)
		}
	}
}

// The packages are installed before the stager has seen any input.
func TestRoomIsAwaitedForPackages(t *testing.T) {
	s := &Stager{Job: jobtest.New(t)}
	if err := s.RetryWhileFull(t.Context(), &room.Shortage{Needed: 1}, func() error { return nil }); err != nil {
		t.Errorf("got %v, want that the preparation is repeated", err)
	}
}
