package client

import (
	"compress/gzip"
	"encoding/json"
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"consort/shared/siteapi"
)

// TestLargePollAndLiveLog: requests that cannot go in stored pieces also pass a proxy that limits bodies.
func TestLargePollAndLiveLog(t *testing.T) {
	const limit, attempts = 64 << 10, 3000
	c, _ := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.ContentLength > limit:
			_, _ = io.Copy(io.Discard, r.Body)
			http.Error(w, "<html>too large</html>", http.StatusRequestEntityTooLarge)
		case r.URL.Path == siteapi.PollPath:
			var poll siteapi.PollRequest
			plain, err := gzip.NewReader(r.Body)
			if err != nil || json.NewDecoder(plain).Decode(&poll) != nil || len(poll.Attempts) != attempts {
				t.Errorf("the poll has %d attempts, %v; want %d in gzip", len(poll.Attempts), err, attempts)
			}
			_, _ = io.WriteString(w, "{}")
		default:
			_ = json.NewEncoder(w).Encode(siteapi.LiveLogAnswer{Next: r.ContentLength})
		}
	})
	if _, err := c.Poll(t.Context(), &siteapi.PollRequest{Attempts: make([]siteapi.AttemptInfo, attempts)}); err != nil {
		t.Errorf("a large poll: %v", err)
	}
	answer, err := c.LiveLog(t.Context(), ref, "stdout", 0, make([]byte, siteapi.MaxLiveChunk))
	if err != nil || answer.Next == 0 {
		t.Errorf("a large part of a live log: %+v, %v; want its start sent", answer, err)
	}
}

// TestBlockade: a refusal of a proxy is final only if other requests pass meanwhile.
func TestBlockade(t *testing.T) {
	for _, c := range []struct {
		status  int
		silence time.Duration
		final   bool
	}{{403, time.Second, true}, {403, time.Hour, false}, {502, time.Second, false}, {429, time.Second, false}} {
		synctest.Test(t, func(t *testing.T) {
			var b blockade
			for second := 0; second <= 120; second += 10 {
				err := &Error{Status: c.status}
				b.check(err, c.silence)
				if want := c.final && second >= 60; IsFinal(err) != want {
					t.Errorf("%+v after %d s: final is %v, want %v", c, second, !want, want)
				}
				time.Sleep(10 * time.Second)
			}
		})
	}
}
