package scheduler

import (
	"maps"
	"testing"
	"testing/synctest"
	"time"
)

// TestReviewOfStaysLeavesTimeForLeases: a slow review takes several rounds, and misses no change that comes meanwhile.
func TestReviewOfStaysLeavesTimeForLeases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st := stayingJobs{all: map[string]struct{}{"a": {}, "b": {}, "c": {}}}
		looks := map[string]int{}
		slowLook := func(id string) {
			looks[id]++
			time.Sleep(reviewSlice)
		}

		wait := st.review(true, slowLook)
		if len(looks) != 1 || wait == 0 {
			t.Fatalf("the first round looked at %v and asks for the next after %v; want one job, and a time", looks, wait)
		}
		for wait = st.review(true, slowLook); wait > 0; wait = st.review(false, slowLook) {
			time.Sleep(wait)
		}
		if want := map[string]int{"a": 2, "b": 2, "c": 2}; !maps.Equal(looks, want) {
			t.Errorf("after two changes: looked at %v, want %v", looks, want)
		}
	})
}
