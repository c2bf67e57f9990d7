package meter

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"
)

// Limits of all requests together, in bytes.
const (
	sharedMemory = 128 << 20
	userMemory   = 32 << 20 // of the shared memory
	// modest is the size up to which a request can use the last quarter of these two, unless it is a download.
	modest = 4 << 20
	// assured is what each user gets even if others have taken all, so that a few of its bodies can always arrive.
	assured = 1 << 20
	// step is the unit in which a request gets shared memory, so that it need not wait for each row.
	step = 128 << 10

	allDisk  = 4 << 30
	userDisk = allDisk / 2
)

// Queue shares the memory of a node among requests. Each takes from the shared memory while there is room, also in its
// user's part. Otherwise it waits for room, or for the turn. One request has the turn, and can grow to MaxMemory. So
// some request can always end, and all together hold at most MaxMemory and the shared memory. Users get the turn one
// after the other, however many requests they send.
type Queue struct {
	start time.Time

	mu        sync.Mutex
	shared    tally
	disk      tally
	turn      *Meter
	turnSince time.Duration
	waiters   []*waiter // in the order of their arrival
	line      []string  // the users who wait for the turn; the first gets the next turn
}

// tally counts bytes by users.
type tally struct {
	all    int64
	byUser map[string]int64
}

func (t *tally) hasRoom(user string, bytes int, forUser, forAll int64) bool {
	return t.all+int64(bytes) <= forAll && t.byUser[user]+int64(bytes) <= forUser
}

func (t *tally) add(user string, bytes int) {
	t.all += int64(bytes)
	if t.byUser[user] += int64(bytes); t.byUser[user] == 0 {
		delete(t.byUser, user)
	}
}

// patience is what a request does if there is no room.
type patience int

const (
	doNotWait   patience = iota
	waitBriefly          // for room
	waitForRoom
	waitForTurn // or for room
)

type waiter struct {
	meter *Meter
	how   patience
	since time.Duration
	bytes int
	done  chan struct{} // closed when err is set
	err   error
}

// NewQueue returns an empty queue.
func NewQueue() *Queue {
	return &Queue{start: time.Now(), shared: tally{byUser: map[string]int64{}}, disk: tally{byUser: map[string]int64{}}}
}

func (q *Queue) now() time.Duration { return time.Since(q.start) }

// Begin returns the meter of a new request, and a context with it. Call Close when the request has ended. hasLeft
// reports whether its client has left.
func (q *Queue) Begin(ctx context.Context, hasLeft func() bool) (context.Context, *Meter) {
	m := &Meter{queue: q, ctx: ctx, hasLeft: hasLeft, keepers: 1}
	m.workSince.Store(int64(q.now()))
	m.checkedAt.Store(m.workSince.Load())
	return context.WithValue(ctx, key{}, m), m
}

// Load returns the bytes that requests hold beyond their free ones, and how many requests wait.
func (q *Queue) Load() (bytes int64, waiting int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.turn != nil {
		bytes = int64(q.turn.used)
	}
	return bytes + q.shared.all, len(q.waiters)
}

// ask counts more memory for a request, or returns what to wait for.
func (q *Queue) ask(m *Meter, bytes int, how patience) (*waiter, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case bytes < 0 || bytes > MaxMemory-m.used: // an estimate can overflow
		return nil, errMemory
	case q.resize(m, m.used+bytes):
		return nil, nil
	case how == doNotWait, q.waitersLike(m) >= maxWaiters:
		return nil, ErrBusy
	}
	w := &waiter{meter: m, how: how, since: q.now(), bytes: bytes, done: make(chan struct{})}
	if q.waiters = append(q.waiters, w); how == waitForTurn && !slices.Contains(q.line, m.user) {
		q.line = append(q.line, m.user)
	}
	q.admit()
	return w, nil
}

// maxWaiters is how many downloads of one user can wait, and how many other requests. Each takes some time of the processor.
const maxWaiters = 200

func (q *Queue) waitersLike(m *Meter) (n int) {
	for _, w := range q.waiters {
		if w.meter.user == m.user && w.meter.isDownload == m.isDownload {
			n++
		}
	}
	return n
}

// resize sets the memory of a request, if it has the turn or there is room.
func (q *Queue) resize(m *Meter, used int) bool {
	if m != q.turn && m.keepers > 0 && !q.share(m, used) {
		return false
	}
	m.used = used
	return true
}

// share gives a request the shared memory that it needs for a size, if there is room.
func (q *Queue) share(m *Meter, used int) bool {
	more := (max(0, used-Free)+step-1)/step*step - m.shared
	if more == 0 {
		return true
	}
	quarters := int64(3)
	if used <= modest && !m.isDownload {
		quarters = 4
	}
	isAssured := q.shared.hasRoom(m.user, more, assured, math.MaxInt64)
	if more > 0 && !isAssured && !q.shared.hasRoom(m.user, more, userMemory/4*quarters, sharedMemory/4*quarters) {
		return false
	}
	m.shared += more
	q.shared.add(m.user, more)
	return true
}

// shrink lowers the memory of a request. It gives up the turn if it no longer needs that.
func (q *Queue) shrink(m *Meter, used int) {
	if m.used = used; m.keepers == 0 {
		used = 0
	}
	if q.share(m, used) && m == q.turn {
		if i := slices.Index(q.line, m.user); i >= 0 {
			q.line = append(slices.Delete(q.line, i, i+1), m.user)
		}
		q.turn = nil
	}
	q.admit()
}

func (q *Queue) remove(m *Meter) {
	if m.disk > 0 {
		q.disk.add(m.user, -m.disk)
	}
	m.disk = 0
	q.shrink(m, 0)
}

// admit gives out the turn if it is free, and ends the wait of all requests for which there is room.
func (q *Queue) admit() {
	if len(q.waiters) == 0 {
		return
	}
	q.admitFitting()
	if q.turn == nil && len(q.line) > 0 {
		first := slices.IndexFunc(q.waiters, func(w *waiter) bool { return w.how == waitForTurn && w.meter.user == q.line[0] })
		q.turn, q.turnSince = q.waiters[first].meter, q.now()
		q.share(q.turn, 0)
		q.admitFitting()
	}
}

func (q *Queue) admitFitting() {
	q.endWaits(func(w *waiter) bool {
		if w.bytes > MaxMemory-w.meter.used { // another goroutine of the request was first
			w.err = errMemory
		}
		return w.err != nil || q.resize(w.meter, w.meter.used+w.bytes)
	})
}

func (q *Queue) endWaits(isOver func(*waiter) bool) {
	stillWaits := map[string]bool{}
	q.waiters = slices.DeleteFunc(q.waiters, func(w *waiter) bool {
		if !isOver(w) {
			stillWaits[w.meter.user] = stillWaits[w.meter.user] || w.how == waitForTurn
			return false
		}
		close(w.done)
		return true
	})
	q.line = slices.DeleteFunc(q.line, func(user string) bool { return !stillWaits[user] })
}

// giveUp ends a wait with an error, unless it has ended.
func (q *Queue) giveUp(w *waiter, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.endWaits(func(other *waiter) bool {
		if other == w {
			w.err = err
		}
		return other == w
	})
}

// isOverdue reports whether a request has had the turn for too long, and others wait for it.
func (q *Queue) isOverdue(m *Meter) bool {
	return m == q.turn && len(q.line) > 0 && q.now()-q.turnSince > MaxWork
}

// keepsOthersWaiting reports whether another user has waited for MaxTalk for the turn of a request.
func (q *Queue) keepsOthersWaiting(m *Meter) bool {
	return m == q.turn && slices.ContainsFunc(q.waiters, func(w *waiter) bool {
		return w.how == waitForTurn && w.meter.user != m.user && q.now()-max(w.since, q.turnSince) > MaxTalk
	})
}

func (q *Queue) takeDisk(m *Meter, bytes int) error {
	if m.keepers == 0 {
		return nil
	}
	if !q.disk.hasRoom(m.user, bytes, userDisk, allDisk) {
		return ErrBusy
	}
	m.disk += bytes
	q.disk.add(m.user, bytes)
	return nil
}
