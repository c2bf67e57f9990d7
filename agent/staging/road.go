package staging

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"consort/agent/transfer"
	"consort/shared/wake"
)

// laneWindow is what an SSH channel can have in flight, in bytes.
const laneWindow = 2 << 20

// road is some lanes with a common window.
type road struct {
	window   transfer.Window
	maxFiles int64
	files    *semaphore.Weighted // open at the server, on any one connection
	wanted   atomic.Int64        // bytes of the pushes on it
	front    *semaphore.Weighted // held by the write that is next; the others wait in their order
	freed    chan struct{}       // a value after a write has ended

	mu       sync.Mutex
	lanes    []*lane // the first is used only if there are no others
	next     int
	inFlight int64
}

func newRoad(first *lane, files int, roundTrip time.Duration) *road {
	r := &road{
		maxFiles: int64(files), files: semaphore.NewWeighted(int64(files)), front: semaphore.NewWeighted(1),
		freed: make(chan struct{}, 1), lanes: []*lane{first},
	}
	r.window.Reset(roundTrip)
	return r
}

func (r *road) add(lanes []*lane) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lanes = append(r.lanes, lanes...)
}

// usedLanes returns the lanes for new writes. The caller holds mu.
func (r *road) usedLanes() []*lane { return r.lanes[min(1, len(r.lanes)-1):] }

func (r *road) allLanes() []*lane {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.usedLanes())
}

// nextLane returns each lane in turn.
func (r *road) nextLane() *lane {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.next++
	return r.usedLanes()[r.next%len(r.usedLanes())]
}

// freestLane returns the lane with the fewest bytes in flight.
func (r *road) freestLane() *lane {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.MinFunc(r.usedLanes(), func(a, b *lane) int { return cmp.Compare(a.inFlight.Load(), b.inFlight.Load()) })
}

// reserve waits until the site's limit and the window have room for a write.
func (r *road) reserve(ctx context.Context, limit *transfer.Limit, bytes int64) error {
	if err := r.front.Acquire(ctx, 1); err != nil {
		return err
	}
	defer r.front.Release(1)
	if err := limit.Wait(ctx, int(bytes)); err != nil {
		return err
	}
	for !r.take(bytes) {
		select {
		case <-r.freed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (r *road) take(bytes int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	fits := r.inFlight == 0 || r.inFlight+bytes <= min(r.window.Size(), int64(len(r.usedLanes()))*laneWindow)
	if fits {
		r.inFlight += bytes
	}
	return fits
}

// release ends a reservation. took is how long the answer to the write took, or 0 if there was none.
func (r *road) release(bytes int64, took time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.inFlight -= bytes
	if took > 0 {
		r.window.Arrived(bytes, took)
	}
	wake.Up(r.freed)
}
