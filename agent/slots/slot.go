package slots

import (
	"context"
	"slices"
	"time"

	"consort/shared/siteapi"
	"consort/shared/wake"
)

// maxHold is how long an attempt keeps its slot while its inputs are fetched.
const maxHold = 3 * time.Second

// Phase is how far an attempt has got.
type Phase int

const (
	Leased     Phase = iota // it is being prepared, and can release its slot
	Submitting              // it may still wait for a slot
	Submitted               // it counts as having a slot, because the batch system may have its job
	Running                 // likewise, and the job is not stuck
	Ended                   // it needs no slot, but its files are still to be sent
	Done                    // only its removal is left
	removed
)

// turn is whether an attempt that is not submitted yet has a slot.
type turn int

const (
	held     turn = iota
	released      // other attempts may use the slot until this one asks for it again
	awaited
)

// Slot is an attempt's handle in the Table. Its methods may be called at any time.
type Slot struct {
	table *Table
	ref   siteapi.AttemptRef
	needs siteapi.Resources
	news  chan struct{} // a value when it has got a slot or a predecessor

	// The table's mu guards these. The callers of the unexported methods, except change, hold it.
	phase       Phase
	turn        turn
	since       time.Time     // when it asked for its slot
	ready       time.Time     // see State
	granted     chan struct{} // closed when the wait for the slot is over
	predecessor *Slot         // whose slot it inherits; nil: none
	isShrunk    bool
	isStuck     bool
	serverWaits int
}

// Unlimited returns the handle of an attempt that shares the site with no other, such as a trial job. It never waits.
func Unlimited() *Slot {
	t := &Table{
		Total:     func() siteapi.Capacity { return siteapi.Capacity{Slots: 1} },
		ShortJobs: func() ShortJobs { return nil },
		Updated:   func() {},
	}
	return t.Add(siteapi.AttemptRef{}, siteapi.Resources{}, Submitting)
}

// State is what a Slot knows at one moment.
type State struct {
	IsHeld, IsAwaited, IsShrunk, WaitsForServer bool

	Ready       time.Time           // when the attempt first needed nothing but a slot; zero: it never waited for one
	Predecessor *siteapi.AttemptRef // whose slot it inherits; nil: none
	Granted     <-chan struct{}     // closed when a successor has its slot
}

func (s *Slot) State() State {
	s.table.mu.Lock()
	defer s.table.mu.Unlock()
	state := State{
		IsHeld: s.isHeld(), IsAwaited: s.isAwaited(), IsShrunk: s.isShrunk, WaitsForServer: s.serverWaits > 0,
		Ready: s.ready, Granted: s.granted,
	}
	if s.predecessor != nil {
		state.Predecessor = &s.predecessor.ref
	}
	return state
}

// Advance sets the phase. It can also go back, as when a job is submitted again.
func (s *Slot) Advance(phase Phase) {
	s.change(func() {
		s.phase = phase
		s.isStuck = s.isStuck && phase != Running
	})
}

// Shrink stops counting the estimated resources of a job script, which must wait in Slurm's queue and not here.
func (s *Slot) Shrink() { s.change(func() { s.isShrunk = true }) }

// NoteStuck releases the slot of a job that the batch system would never start, until it starts after all. That it
// merely waits again is not enough: a job over a limit per user does so whenever another job runs.
func (s *Slot) NoteStuck() { s.change(func() { s.isStuck = s.phase == Submitted }) }

// Release lets other attempts use the slot until Await is called. After the phase Leased it does nothing.
func (s *Slot) Release() {
	s.change(func() {
		if s.phase == Leased {
			s.turn = released
			s.predecessor = nil
		}
	})
}

// Requeue makes the attempt wait for a slot again, behind all others.
func (s *Slot) Requeue() { s.change(s.enqueue) }

// WaitOutside notes that the attempt waits for the server of an input or for room on the disk, until end is called. If
// the slot is released, the site can take one more job meanwhile.
func (s *Slot) WaitOutside() (end func()) {
	s.change(func() { s.serverWaits++ })
	return func() { s.change(func() { s.serverWaits-- }) }
}

// Remove takes the attempt out of the table.
func (s *Slot) Remove() {
	s.change(func() {
		s.phase = removed
		s.predecessor = nil
		s.table.slots = slices.DeleteFunc(s.table.slots, func(other *Slot) bool { return other == s })
	})
}

// Share calls fetch. If that takes long, it releases the slot, and waits for another one afterwards.
func (s *Slot) Share(ctx context.Context, fetch func() error) error {
	isReleased := make(chan struct{})
	slow := time.AfterFunc(maxHold, func() {
		s.Release()
		close(isReleased)
	})
	err := fetch()
	if !slow.Stop() {
		<-isReleased
	}

	if state := s.State(); err != nil || state.IsHeld || state.IsAwaited {
		return err
	}
	return s.Await(ctx)
}

// Await waits until the attempt has a slot or a predecessor. The attempt must need nothing else for its submit.
func (s *Slot) Await(ctx context.Context) error {
	s.table.mu.Lock()
	if s.ready.IsZero() {
		s.ready = time.Now()
	}
	if s.isReleased() {
		s.enqueue()
	}
	s.table.mu.Unlock()

	s.table.Update()
	for state := s.State(); state.IsAwaited && state.Predecessor == nil; state = s.State() {
		if err := wake.Await(ctx, s.news); err != nil {
			return err
		}
	}
	return nil
}

// change calls edit with the table's lock, and updates the table if that has changed anything.
func (s *Slot) change(edit func()) {
	s.table.mu.Lock()
	before := *s
	edit()
	isChanged := *s != before
	s.table.mu.Unlock()

	if isChanged {
		s.table.Update()
	}
}

func (s *Slot) size() siteapi.Capacity {
	if s.isShrunk {
		return siteapi.Resources{}.Total()
	}
	return s.needs.Total()
}

func (s *Slot) isAwaited() bool  { return s.phase < Submitted && s.turn == awaited }
func (s *Slot) isReleased() bool { return s.phase < Submitted && s.turn == released }
func (s *Slot) isHeld() bool     { return s.occupies() && !s.isAwaited() }

// occupies reports whether the attempt has a slot or waits for one.
func (s *Slot) occupies() bool { return s.phase < Ended && !s.isReleased() && !s.isStuck }

func (s *Slot) enqueue() {
	s.turn = awaited
	s.since = time.Now()
	s.granted = make(chan struct{})
	s.predecessor = nil
}

func (s *Slot) take() {
	s.turn = held
	s.predecessor = nil
	close(s.granted)
	wake.Up(s.news)
}
