package batch

import (
	"testing"
	"time"
)

// TestLooksAtPacks: one runner is busy, and one ticket has waited for a minute.
func TestLooksAtPacks(t *testing.T) {
	ago := func(d time.Duration) time.Time { return time.Now().Add(-d) }
	for name, c := range map[string]struct {
		change func(*Tracker, *ticket)
		isDue  bool
	}{
		"nothing happens":      {func(*Tracker, *ticket) {}, false},
		"a runner waits":       {func(_ *Tracker, k *ticket) { k.pack.runners["8"] = &runner{} }, false},
		"a runner has no work": {func(_ *Tracker, k *ticket) { k.pack.runners["8"] = &runner{started: ago(0)} }, true},
		"a runner is needed":   {func(_ *Tracker, k *ticket) { k.written = ago(pickUpTime) }, true},
		"its start is announced": {func(tracker *Tracker, k *ticket) {
			tracker.dueForLook(map[string]bool{k.job.spec.key(): true})
		}, true},
		"the announcement is lost": {func(_ *Tracker, k *ticket) { k.pack.lookedAt = ago(maxPackLookGap) }, true},
		"the ticket is reserved": {func(_ *Tracker, k *ticket) {
			k.predecessor = "busy.1"
			k.pack.lookedAt = ago(maxPackLookGap)
		}, false},
		"no look for long": {func(tracker *Tracker, k *ticket) {
			clear(tracker.tickets)
			k.pack.lookedAt = ago(tracker.cfg.QueryGap)
		}, true},
	} {
		work := t.TempDir()
		tracker := packTracker(work, Partition{})
		busy := tracker.Follow(Spec{Name: "busy"}, Ref{}, func() {})
		j := tracker.Follow(Spec{Name: "a", Job: "a", Dir: work + "/meta"}, Ref{}, func() {})
		k := tracker.newTicket(t.Context(), j, tracker.planPack(j.spec))
		k.written = ago(time.Minute)
		k.pack.lookedAt = ago(lookGap)
		k.pack.runners["7"] = &runner{started: ago(time.Minute)}
		busy.runner = Ref{Name: k.pack.name, ID: "7"}

		c.change(tracker, k)
		if isDue := tracker.familiesDueForLook()[familyOf(k.pack.name)]; isDue != c.isDue {
			t.Errorf("%s: a look is due: %v, want %v", name, isDue, c.isDue)
		}
	}
}
