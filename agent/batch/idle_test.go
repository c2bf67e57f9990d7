package batch

import (
	"context"
	"testing"
	"time"

	"consort/agent/rest"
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

func TestRestingTrackerLeavesTheSystemAlone(t *testing.T) {
	simulateArrays(t, func(w *arraySite) {
		w.stop()
		resting := rest.New()
		w.system.latency = time.Second
		w.Tracker = NewTracker(TrackerConfig{System: idleSystem{w.system}, Rest: resting})
		w.run()
		w.await("the idle nodes", time.Minute, func() bool { return len(w.Idle(Placement{}).Idle) == 1 })

		resting.Set(true)
		capacities, idles := w.system.count("capacity"), w.system.count("idle")
		for range 150 {
			time.Sleep(time.Minute)
			if got := w.Idle(Placement{}); !got.Asked.IsZero() {
				w.Fatalf("during a rest: got the old answer %+v, want unknown nodes", got)
			}
		}
		capacities, idles = w.system.count("capacity")-capacities, w.system.count("idle")-idles
		if capacities != 2 || idles != 0 {
			w.Errorf("in 2.5 h of rest: got %d queries of capacity and %d of nodes, want 2 and 0", capacities, idles)
		}

		resting.Set(false)
		begun := time.Now()
		w.LearnCapacity(w.Context())
		if took := time.Since(begun); took != w.system.latency {
			w.Errorf("after the rest, a job has waited %v for the capacity, want the time of one new query", took)
		}
		w.await("the idle nodes", 2*time.Second, func() bool { return len(w.Idle(Placement{}).Idle) == 1 })
	})
}

// TestStrictGap: cancels and overdue jobs, which otherwise cause early queries, do not shorten a gap that was set.
func TestStrictGap(t *testing.T) {
	const gap, gaps = 2 * time.Minute, 5
	simulateArrays(t, func(w *arraySite) {
		w.stop()
		w.Tracker = NewTracker(TrackerConfig{System: idleSystem{w.system}, QueryGap: gap, IsGapStrict: true})
		w.run()

		var jobs []*Job
		last, counts := map[string]time.Time{}, map[string]int{}
		for second := range int(gaps * gap / time.Second) {
			time.Sleep(time.Second)
			w.Idle(Placement{})
			w.RefreshIdle()
			if second%20 == 0 {
				j := w.follow()
				w.submit(j)
				j.Withdraw()
				jobs = append(jobs, j)
			}

			for _, kind := range []string{"queue", "idle", "capacity", "history"} {
				if n := w.system.count(kind); n > counts[kind] {
					if since := time.Since(last[kind]); since < gap-2*time.Second {
						w.Fatalf("a query of the kind %q has followed after %v, want %v", kind, since, gap)
					}
					last[kind], counts[kind] = time.Now(), n
				}
			}
		}
		if counts["queue"] < gaps-1 || counts["idle"] < gaps-1 {
			w.Errorf("got the queries %v, want queue and idle about once in each of %d gaps", counts, gaps)
		}
		for _, j := range jobs {
			w.awaitEnd(j, Cancelled, 3*gap)
		}
	})
}
