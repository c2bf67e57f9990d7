// Package rest lets the agent of a personal site leave the batch system and the disk alone while it has no jobs and
// expects none. A login node can have fifty such agents. The agent decides when it rests; its loops only sleep here.
package rest

import (
	"context"
	"sync"
	"time"

	"consort/shared/retry"
)

// stirTime is how long loops keep their usual pace after an event, so that each of them sees its effects.
const stirTime = 3 * time.Second

// State says whether an agent rests. An agent with a nil State never does.
type State struct {
	mu        sync.Mutex
	isResting bool
	stirred   time.Time
	changed   chan struct{} // closed and replaced at each event
}

// New returns the State of an agent that does not rest yet.
func New() *State { return &State{changed: make(chan struct{})} }

// Set begins or ends the rest.
func (s *State) Set(isResting bool) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isResting != isResting {
		s.isResting = isResting
		s.stir()
	}
}

// IsResting reports whether the agent has no jobs and expects none.
func (s *State) IsResting() bool {
	isResting, _, _ := s.read()
	return isResting
}

// Stir ends the long pauses of Sleep, because something has changed. The rest continues.
func (s *State) Stir() {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stir()
}

func (s *State) stir() {
	s.stirred = time.Now()
	close(s.changed)
	s.changed = make(chan struct{})
}

func (s *State) read() (isResting bool, stirred time.Time, changed <-chan struct{}) {
	if s == nil {
		return false, time.Time{}, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.isResting, s.stirred, s.changed
}

// Sleep is the pause of a loop. It lasts for the time usual. During a rest, it continues until the time atRest is over,
// the rest ends, or Stir is called. It fails if ctx ends.
func (s *State) Sleep(ctx context.Context, usual, atRest time.Duration) error {
	begun := time.Now()
	isResting, stirred, changed := s.read()
	if isResting && begun.Sub(stirred) >= stirTime {
		select {
		case <-ctx.Done():
		case <-changed:
		case <-time.After(atRest):
		}
	}
	return retry.Sleep(ctx, usual-time.Since(begun))
}

// NextEvent returns a channel that is closed at the end of the rest, or by Stir. It is nil if the agent does not rest.
func (s *State) NextEvent() <-chan struct{} {
	isResting, _, changed := s.read()
	if !isResting {
		return nil
	}
	return changed
}

// AwaitEnd waits while the agent rests, at most for a time, or until ctx ends.
func (s *State) AwaitEnd(ctx context.Context, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for ctx.Err() == nil {
		event := s.NextEvent()
		if event == nil {
			return
		}
		select {
		case <-ctx.Done():
		case <-event:
		}
	}
}
