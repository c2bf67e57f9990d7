package agent

import (
	"slices"
	"testing"
	"time"

	"consort/agent/attempt"
	"consort/agent/batch"
	"consort/shared/siteapi"
)

// TestShareSlots has a site with four cores. Each attempt then runs, is next after a running one, or waits.
func TestShareSlots(t *testing.T) {
	short, long, ended := new(batch.Job), new(batch.Job), new(batch.Job)
	holds := func(cores int, j *batch.Job) attempt.Slot {
		return attempt.Slot{Size: siteapi.Capacity{Slots: 1, Cores: cores}, IsHeld: true, Job: j}
	}
	waits := func(cores int, predecessor *batch.Job) attempt.Slot {
		return attempt.Slot{Size: siteapi.Capacity{Slots: 1, Cores: cores}, IsAwaited: true, Predecessor: predecessor}
	}
	heir := holds(2, long)
	heir.Predecessor = short

	for name, c := range map[string]struct {
		slots []attempt.Slot // the oldest first
		want  []string
	}{
		"one successor for each short job": {
			[]attempt.Slot{holds(2, short), holds(2, long), waits(2, nil), waits(2, nil)},
			[]string{"runs", "runs", "next", "waits"},
		},
		"small jobs do not starve a large one": {
			[]attempt.Slot{holds(1, short), waits(4, nil), waits(1, nil)},
			[]string{"runs", "waits", "waits"},
		},
		"an inherited slot goes to nobody else": {
			[]attempt.Slot{holds(2, long), waits(2, long), waits(2, ended)},
			[]string{"runs", "waits", "runs"},
		},
		"a successor takes another slot that is free sooner": {
			[]attempt.Slot{holds(2, short), waits(2, short), waits(2, nil)},
			[]string{"runs", "runs", "next"},
		},
		"a slot is passed on only once": {
			[]attempt.Slot{holds(2, short), heir, waits(2, nil)},
			[]string{"runs", "runs", "waits"},
		},
		"no successors above the limits": {
			[]attempt.Slot{holds(2, short), holds(4, long), waits(2, nil)},
			[]string{"runs", "runs", "waits"},
		},
		"the site has shrunk": {[]attempt.Slot{waits(8, nil), waits(1, nil)}, []string{"runs", "waits"}},
	} {
		for i := range c.slots {
			c.slots[i].Attempt = new(attempt.Attempt)
			c.slots[i].Since = time.Unix(int64(i), 0)
		}
		total := siteapi.Capacity{Slots: 4, Cores: 4}
		granted, waiting := shareSlots(c.slots, total)
		chosen := choosePredecessors(waiting, c.slots, total, map[*batch.Job]batch.ShortJob{short: {}})

		var got []string
		for _, s := range c.slots {
			switch {
			case s.IsHeld || slices.Contains(granted, s):
				got = append(got, "runs")
			case chosen[s.Attempt] == short:
				got = append(got, "next")
			default:
				got = append(got, "waits")
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
