package meter

import (
	"context"
	"errors"
	"testing"
)

func TestHoldWaitsOnlyAsLongAsItsStep(t *testing.T) {
	q, stays := NewQueue(), func() bool { return false }
	_, large := q.Begin(t.Context(), stays)
	if err := large.Take(MaxMemory); err != nil {
		t.Fatal(err)
	}
	var endStep context.CancelFunc
	ctx, m := q.Begin(t.Context(), func() bool { endStep(); return false }) // asked while it waits
	ctx, endStep = context.WithCancel(ctx)
	defer endStep()

	h := NewHold(ctx)
	need := h.Peak()
	if err := errors.Join(need(3<<20), need(1<<20), need(4<<20)); err != nil || h.Bytes() != 4<<20 {
		t.Errorf("got %d bytes and %v, want the peak of 4 MiB", h.Bytes(), err)
	}
	if err := h.Add(MaxMemory / 2); !errors.Is(err, context.Canceled) || h.Err() != err || m.Err() != nil {
		t.Errorf("got %v, then %v and %v for the request, want only the step to end", err, h.Err(), m.Err())
	}
	h.Release()
	if bytes, waiting := q.Load(); bytes != MaxMemory || waiting != 0 {
		t.Errorf("%d bytes are held and %d requests wait, want only the large request", bytes, waiting)
	}
}
