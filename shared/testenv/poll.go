package testenv

import (
	"testing"
	"time"
)

const minPollPause, maxPollPause = 2 * time.Millisecond, 2 * time.Second

// Poll calls done until it returns true, and reports whether that happened within a limit.
//
// Each pause is a tenth of the time that has passed, up to maxPollPause, so the condition must stay true. Many checks
// start a program, and at a fixed short interval they would take the processor from the work that they wait for.
func Poll(limit time.Duration, done func() bool) bool {
	for begun := time.Now(); ; {
		waited := time.Since(begun) // read first, so that the last check begins after the limit
		if done() {
			return true
		}
		if waited > limit {
			return false
		}
		time.Sleep(min(max(time.Since(begun)/10, minPollPause), maxPollPause))
	}
}

// WaitFor waits until done returns true. It fails the test after a minute.
func WaitFor(t testing.TB, what string, done func() bool) {
	t.Helper()
	if !Poll(time.Minute, done) {
		t.Fatalf("not within a minute: %s", what)
	}
}
