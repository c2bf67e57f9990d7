package testenv

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestPollChecksRarelyAndEndsSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, after := range []time.Duration{0, 50 * time.Millisecond, 5 * time.Second, 3 * time.Minute} {
			begun, checks := time.Now(), 0
			ok := Poll(time.Hour, func() bool { checks++; return time.Since(begun) >= after })
			if late := time.Since(begun) - after; !ok || late > after/10 || checks > 200 {
				t.Errorf("true after %v: got %t, %v late, with %d checks; want true, a tenth late, with at most 200",
					after, ok, late, checks)
			}
		}
	})
}

func TestPollChecksOnceAfterItsLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		checks := 0
		ok := Poll(time.Minute, func() bool { checks++; time.Sleep(time.Hour); return false })
		if ok || checks != 2 {
			t.Errorf("a check that outlasts the limit: got %t after %d checks, want false after 2", ok, checks)
		}
	})
}
