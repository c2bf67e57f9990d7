package housekeeping

import (
	"context"
	"testing"
	"time"

	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/state"
)

// busy is a coordinator where an attempt begins while files are removed.
type busy struct {
	command.Log
	State
	Files
	Uploads
	begun, kept bool
}

func (b *busy) Propose(context.Context, *command.Command) (*command.Result, error) {
	return &command.Result{Done: true}, nil
}
func (b *busy) LastTime() time.Time { return time.Time{} }
func (b *busy) Active(string) *state.ActiveJob {
	return &state.ActiveJob{Epoch: 1, AttemptOpen: b.begun}
}
func (b *busy) OpenAttempts(string) (open []state.OpenAttempt) {
	if b.begun {
		open = append(open, state.OpenAttempt{Job: "new", Epoch: 1})
	}
	return open
}

func (b *busy) Walk(func(content.File, time.Time) error) error {
	b.begun = true
	return nil
}

func (b *busy) SealedFiles(func(string, uint64) bool) (map[string]bool, error) { return nil, nil }

func (b *busy) DiscardExcept(_ context.Context, keep func(string, uint64) bool) error {
	b.kept = keep("new", 1)
	return nil
}

// TestNewUploadsAreKept: the uploads of an attempt that begins while stray files are removed are kept.
func TestNewUploadsAreKept(t *testing.T) {
	b := new(busy)
	h := New(Config{Log: b, State: b, Files: b, Uploads: b, WallClock: time.Now})
	if err := h.removeStray(t.Context(), time.Now(), new(earliest)); err != nil || !b.kept {
		t.Errorf("kept: %v, %v", b.kept, err)
	}
}
