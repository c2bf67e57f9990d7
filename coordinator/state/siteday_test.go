package state

import (
	"slices"
	"testing"
	"time"
)

func TestSiteDayMoves(t *testing.T) {
	hours := func(n int64) int64 { return (500_000 + n) * time.Hour.Microseconds() }
	day := new(SiteDay)
	day.moveTo(hours(0))
	day.Ended[23], day.Failed[23], day.Waits = 5, 2, []uint32{90, 1, 30}
	for _, c := range []struct {
		hour  int64
		index int // of the five attempts; -1: they are forgotten
	}{{0, 23}, {-3, 23}, {1, 22}, {23, 0}, {24, -1}} {
		day.moveTo(hours(c.hour))
		if got := slices.Index(day.Ended, 5); got != c.index || slices.Index(day.Failed, 2) != c.index {
			t.Errorf("after %d hours: %v and %v, want the attempts at %d", c.hour, day.Ended, day.Failed, c.index)
		}
	}
	if wait, _ := day.UsualWait(); wait != 30*time.Second {
		t.Errorf("usual wait %s, want the median, 30s", wait)
	}
	day.moveTo(hours(48))
	if wait, known := day.UsualWait(); known {
		t.Errorf("usual wait %s after a day without jobs, want none", wait)
	}
}
