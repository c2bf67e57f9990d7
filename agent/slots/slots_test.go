package slots

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"consort/agent/batch"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

func TestMain(m *testing.M) { testenv.Main(m).Run() }

// site has as many slots as cores.
type site struct {
	Table
	short  ShortJobs
	added  uint64
	offers atomic.Int32
}

func newSite(cores int) *site {
	s := &site{short: ShortJobs{}}
	s.Total = func() siteapi.Capacity { return siteapi.Capacity{Slots: cores, Cores: cores} }
	s.ShortJobs = func() ShortJobs { return s.short }
	s.Updated = func() { s.offers.Add(1) }
	return s
}

func (s *site) add(cores int, phase Phase) *Slot {
	s.added++
	return s.Add(siteapi.AttemptRef{Job: "job", Epoch: s.added}, siteapi.Resources{Cores: cores}, phase)
}

func (s *site) addShort(cores int) *Slot {
	slot := s.add(cores, Running)
	s.short[slot.ref] = batch.ShortJob{NeedsSuccessor: true}
	return slot
}

// addSuccessor must follow addShort at a site that is full.
func (s *site) addSuccessor(cores int) *Slot {
	slot := s.add(cores, Leased)
	s.Update()
	return slot
}

// TestTurns has a site with four cores. Each attempt then runs, is next after a running one, waits, or has no slot.
func TestTurns(t *testing.T) {
	for name, c := range map[string]struct {
		events func(*site)
		want   []string
	}{
		"one successor for each short job": {func(s *site) {
			s.addShort(2)
			s.add(2, Running)
			s.add(2, Leased)
			s.add(2, Leased)
		}, []string{"runs", "runs", "next", "waits"}},
		"small jobs do not starve a large one": {func(s *site) {
			s.addShort(1)
			s.add(4, Leased)
			s.add(1, Leased)
		}, []string{"runs", "waits", "waits"}},
		"an inherited slot goes to nobody else": {func(s *site) {
			first := s.addShort(4)
			s.addSuccessor(4)
			s.add(4, Leased).since = time.Time{}
			first.Advance(Ended)
		}, []string{"none", "runs", "waits"}},
		"a removed predecessor passes its slot on": {func(s *site) {
			first := s.addShort(4)
			s.addSuccessor(4)
			first.Remove()
		}, []string{"runs"}},
		"a successor takes another slot that is free sooner": {func(s *site) {
			s.addShort(2)
			long := s.add(2, Running)
			s.addSuccessor(2)
			s.add(2, Leased)
			long.Advance(Ended)
		}, []string{"runs", "none", "runs", "next"}},
		"a slot is passed on only once": {func(s *site) {
			s.addShort(4)
			s.addSuccessor(4).Advance(Running)
			s.add(4, Leased)
		}, []string{"runs", "runs", "waits"}},
		"no successors above the limits": {func(s *site) {
			s.addShort(2)
			s.add(4, Running)
			s.add(2, Leased)
		}, []string{"runs", "runs", "waits"}},
		"the site has shrunk": {func(s *site) {
			s.add(8, Leased)
			s.add(1, Leased)
		}, []string{"runs", "waits"}},
		"after a restart, a submitted job counts although it is added later": {func(s *site) {
			s.add(4, Leased)
			s.add(4, Submitted)
		}, []string{"waits", "runs"}},
		"a shrunk slot has one core": {func(s *site) {
			s.add(4, Running).Shrink()
			s.add(3, Leased)
			s.add(1, Leased)
		}, []string{"runs", "runs", "waits"}},
		"no release once the submit has begun": {func(s *site) {
			s.add(4, Submitting).Release()
			s.add(1, Leased)
		}, []string{"runs", "waits"}},
	} {
		s := newSite(4)
		c.events(s)
		s.Update()

		var got []string
		for _, slot := range s.slots {
			switch state := slot.State(); {
			case state.IsHeld:
				got = append(got, "runs")
			case state.Predecessor != nil:
				got = append(got, "next")
			case state.IsAwaited:
				got = append(got, "waits")
			default:
				got = append(got, "none")
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestFree(t *testing.T) {
	s := newSite(2)
	check := func(when string, free, unused int) {
		t.Helper()
		if f, u := s.Free().Slots, s.Unused().Slots; f != free || u != unused {
			t.Errorf("%s: %d slots are offered and %d unused, want %d and %d", when, f, u, free, unused)
		}
	}
	check("idle", 2, 2)
	short := s.addShort(1)
	check("a short job", 2, 1)
	short.Advance(Done)
	leased := s.add(1, Leased)
	check("an attempt waits", 1, 1)
	leased.Release()
	check("it has released its slot", 2, 2)

	for range 2*attemptsPerSlot - 1 {
		s.add(1, Ended)
	}
	check("too many unfinished attempts", 0, 0)
	s.offers.Store(0)
	end := leased.WaitOutside()
	check("one waits for a server", 1, 1)
	if n := s.offers.Load(); n != 1 {
		t.Errorf("the wait for a server caused %d offers, want 1", n)
	}
	end()
	check("the server has answered", 0, 0)
}

func TestShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(1)
		slow, other := s.add(1, Leased), s.add(1, Leased)
		s.Update()
		fetchFor := func(d time.Duration) func() error {
			return func() error {
				time.Sleep(d)
				return nil
			}
		}
		if err := slow.Share(t.Context(), fetchFor(maxHold-time.Second)); err != nil || !slow.State().IsHeld {
			t.Fatalf("after a quick fetch: %v, %+v; want the slot kept", err, slow.State())
		}

		ready := time.Now().Add(time.Minute)
		time.AfterFunc(time.Hour, func() { other.Advance(Ended) })
		err := slow.Share(t.Context(), fetchFor(time.Minute))
		state := slow.State()
		if waited := time.Since(ready); err != nil || !state.IsHeld || waited != 59*time.Minute {
			t.Errorf("after a slow fetch: %v, %+v after %v; want the slot when the other job ends", err, state, waited)
		}
		if !state.Ready.Equal(ready) {
			t.Errorf("ready at %v, want the end of the fetch, %v", state.Ready, ready)
		}

		alone := Unlimited()
		alone.Release()
		if err := alone.Share(t.Context(), fetchFor(time.Minute)); err != nil || !alone.State().IsHeld {
			t.Errorf("without a table: %v, %+v; want the slot kept", err, alone.State())
		}
	})
}

func TestAwait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(1)
		first, next := s.add(1, Running), s.add(1, Leased)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := next.Await(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("at a full site: got %v, want a wait until the deadline", err)
		}

		time.AfterFunc(time.Minute, func() {
			s.mu.Lock()
			s.short[first.ref] = batch.ShortJob{}
			s.mu.Unlock()
			s.Update()
		})
		err := next.Await(t.Context())
		state := next.State()
		if err != nil || state.Predecessor == nil || *state.Predecessor != first.ref {
			t.Fatalf("behind a short job: %v, %+v; want that job as the predecessor", err, state)
		}

		first.Advance(Ended)
		select {
		case <-state.Granted:
		default:
			t.Error("Granted is open after the end of the predecessor, want it closed")
		}
	})
}
