package transfer

import (
	"sync"
	"time"
)

// Sizes of a Window in bytes.
const (
	smallestWindow = 128 << 10
	firstWindow    = 512 << 10
	// Up to fairWindow, only a long queue counts. A short one may be that of other traffic, which would take the whole line.
	fairWindow = 2 << 20
	// MaxWindow is below the 32 MiB that an SFTP server takes for possibly incomplete after its restart.
	MaxWindow = 24 << 20
)

// Window is how many bytes may be on their way. It grows while pieces take little more than a round trip, and shrinks
// when they queue up. So large files fill the line, and yet leave no long queue before polls and small results.
type Window struct {
	mu        sync.Mutex
	size      int64
	roundTrip time.Duration // the shortest time that was seen
}

// Reset begins to measure a line. Its round trip is at most the given time.
func (w *Window) Reset(roundTrip time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.size, w.roundTrip = firstWindow, roundTrip
}

// Size returns the window in bytes.
func (w *Window) Size() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return max(w.size, smallestWindow)
}

// Piece returns the bytes for one request, at most limit.
func (w *Window) Piece(limit int64) int64 { return min(w.Size()/4, limit) }

// Arrived takes the time from the request for a piece until its end.
func (w *Window) Arrived(bytes int64, took time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch w.roundTrip = min(w.roundTrip, took); {
	case took > 2*w.roundTrip+300*time.Millisecond:
		w.size = max(w.size-bytes/2, smallestWindow)
	case took <= w.roundTrip*3/2+30*time.Millisecond:
		w.size = min(w.size+bytes, MaxWindow)
	case w.size > fairWindow:
		w.size -= bytes / 4
	default:
		w.size += bytes / 4
	}
}
