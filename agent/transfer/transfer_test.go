package transfer

import (
	"bytes"
	"context"
	"io"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"consort/shared/siteapi"
)

func TestTransfersShareLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limit, begun := NewLimit(1<<20), time.Now()
		var all sync.WaitGroup
		all.Go(func() { _, _ = io.Copy(io.Discard, limit.Reader(t.Context(), bytes.NewReader(make([]byte, 4<<20)))) })
		all.Go(func() { _ = limit.Wait(t.Context(), 6<<20) })
		all.Wait()
		if took := time.Since(begun).Round(time.Second); took != 10*time.Second {
			t.Errorf("10 MiB at 1 MiB a second took %v, want 10 s", took)
		}
	})
}

func TestShow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got []string
		send := func(_ context.Context, r siteapi.ProgressRequest) { got = append(got, r.Text) }
		ctx, stop := Show(t.Context(), "sent", 1, send) // too short for a report
		MeterOf(ctx).Add(1)
		stop()

		ctx, stop = Show(t.Context(), "fetched", 8<<20, send)
		MeterOf(ctx).Add(1 << 20)
		unwatch := MeterOf(ctx).Watch(func() int64 { return 2 << 20 })
		time.Sleep(3 * time.Second)
		unwatch()
		MeterOf(ctx).Add(5 << 20)
		time.Sleep(2 * time.Second)
		stop()
		if want := []string{"fetched 3 MiB of 8 MiB", "fetched 6 MiB of 8 MiB", ""}; !slices.Equal(got, want) {
			t.Errorf("got the reports %q, want %q", got, want)
		}
	})
}

// TestWindow sends whole windows over lines with an endless queue.
func TestWindow(t *testing.T) {
	const roundTrip = 250 * time.Millisecond
	for _, rate := range []int64{125_000, 1e6, 10e6, 50e6} {
		var w Window
		w.Reset(roundTrip)
		for round := range 50 {
			size, piece := w.Size(), w.Piece(256<<10)
			onLine := time.Duration(size * int64(time.Second) / rate)
			if round >= 10 && (onLine < roundTrip || onLine > 1200*time.Millisecond) {
				t.Fatalf("%d bytes a second: a window lasts for %v, want a round trip to 1.2 s", rate, onLine)
			}
			for range size / piece {
				w.Arrived(piece, max(roundTrip, onLine))
			}
		}
	}
}
