package batch

import (
	"context"
	"testing"
	"time"
)

// idleSystem has two idle cores in its default partition.
type idleSystem struct{ *slowSystem }

func (s idleSystem) Idle(ctx context.Context) (Idle, error) {
	s.call(ctx, "idle")
	return Idle{"main": {{Count: 1, Cores: 2}}}, nil
}

func TestIdleIsPaced(t *testing.T) {
	for isUrgent, want := range map[bool]int{false: 4, true: 12} {
		simulateArrays(t, func(w *arraySite) {
			w.stop()
			w.Tracker = NewTracker(TrackerConfig{System: idleSystem{w.system}})
			w.run()

			for range 59 {
				time.Sleep(time.Second)
				w.Idle(Placement{})
				if isUrgent {
					w.RefreshIdle()
				}
			}
			if got := w.system.count("idle"); got != want {
				w.Errorf("urgent %v: got %d queries in a minute, want %d", isUrgent, got, want)
			}
			if got := w.Idle(Placement{Partition: "long,main"}); len(got.Idle) != 1 {
				w.Errorf("a list of partitions: got %+v, want the idle node of main", got)
			}
			if got := w.Idle(Placement{Options: []string{"--exclusive"}}); len(got.Idle) != 0 {
				w.Errorf("with --exclusive: got %+v, want no part of a node", got)
			}
		})
	}
}
