// Package meter limits the memory and the time of requests. Code that reads or expands input counts what it is about to
// hold, with the Meter in the context of its request. The meters of a node share a Queue, in which large requests wait,
// so that all together stay within a budget. docs/reference/request-limits.md has the rules for users.
//
// A meter does not measure anything: it adds the estimates of its callers.
package meter

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

// Limits of one request.
const (
	MaxMemory = 256 << 20        // bytes
	Free      = 128 << 10        // bytes that it gets without asking the queue
	MaxWork   = 5 * time.Minute  // without a word from or to its client; also of a turn for which others wait
	MaxTalk   = 30 * time.Second // for which a request with the turn can read or send while other users wait
	MaxWait   = 10 * time.Minute // in the queue

	maxDownloadWait = 10 * time.Second // in the queue; clients give up if an answer does not begin
)

// checkClientEvery is the time between two checks whether a client is still there.
const checkClientEvery = 250 * time.Millisecond

// ErrBusy is returned if there is no room now. The same request can succeed later.
var ErrBusy = errors.New("the server is busy with large requests; try again later")

// ErrDownloads is the ErrBusy of a download.
var ErrDownloads error = downloadsError{}

type downloadsError struct{}

func (downloadsError) Error() string {
	return "other downloads use all the memory that the server has for yours; try again later"
}

func (downloadsError) Unwrap() error { return ErrBusy }

// LimitError says that a request is past a limit. Repeating it does not help.
type LimitError struct {
	Message string // names the limit, and says what to do
}

func (e *LimitError) Error() string { return e.Message }

// Limitf returns a LimitError.
func Limitf(format string, args ...any) error { return &LimitError{fmt.Sprintf(format, args...)} }

var (
	errMemory = Limitf("the request needs more than %d MiB of memory, which is the limit; split it into smaller ones",
		MaxMemory>>20)
	errTime = Limitf("the request needs more than %.0f minutes, which is the limit; split it into smaller ones",
		MaxWork.Minutes())
	errLeft = fmt.Errorf("the client has disconnected: %w", context.Canceled)
)

// Stopped reports whether an error is one of a meter, and so no fault of the input that was being read.
func Stopped(err error) bool {
	_, isLimit := errors.AsType[*LimitError](err)
	return isLimit || errors.Is(err, ErrBusy) || errors.Is(err, context.Canceled)
}

// Meter counts for one request. It is safe for concurrent use. A nil Meter accepts everything.
type Meter struct {
	queue   *Queue
	ctx     context.Context
	hasLeft func() bool

	// Times are since the start of the queue.
	workSince atomic.Int64
	checkedAt atomic.Int64
	ended     atomic.Pointer[error] // why the work must stop

	// The queue's mutex guards these.
	user    string
	keepers int // the meter is closed without them
	used    int
	shared  int // of the queue's shared memory
	disk    int

	isDownload bool
}

type key struct{}

// From returns the meter of a request, or nil.
func From(ctx context.Context) *Meter {
	m, _ := ctx.Value(key{}).(*Meter)
	return m
}

// SetUser names who has sent the request. Call it before Take. Requests without a name count as one user's.
func (m *Meter) SetUser(name string) {
	m.locked(func(*Queue) { m.user = name })
}

// User returns the name of SetUser.
func (m *Meter) User() (name string) {
	m.locked(func(*Queue) { name = m.user })
	return name
}

// Take counts memory that the caller is about to hold, until Release or the end of the request. It waits while the
// queue has no room. Its errors are those of Err, a *LimitError and ErrBusy. After an error nothing was counted.
func (m *Meter) Take(bytes int) error {
	if err := m.Err(); err != nil || m == nil {
		return err
	}
	return m.take(bytes, waitForTurn)
}

// TakeShared is Take for a little memory that is held while the request waits for its client. It never takes the turn,
// because a slow client would keep that from others. Call it only while the request holds nothing else.
func (m *Meter) TakeShared(bytes int) error { return m.take(bytes, waitForRoom) }

// TakeNow is TakeShared, but fails with ErrBusy instead of waiting.
func (m *Meter) TakeNow(bytes int) error { return m.take(bytes, doNotWait) }

// TakeDownload counts the memory with which an answer is sent, in place of all that the request has held. A client can
// keep that memory for hours, so downloads get neither the turn nor the last quarter of the shared memory. It waits a
// short time for room, and then fails with ErrDownloads.
func (m *Meter) TakeDownload(bytes int) error { return m.takeDownload(bytes, waitBriefly) }

// TakeDownloadNow is TakeDownload without the wait.
func (m *Meter) TakeDownloadNow(bytes int) error { return m.takeDownload(bytes, doNotWait) }

func (m *Meter) takeDownload(bytes int, how patience) error {
	m.ReleaseAll()
	m.locked(func(*Queue) { m.isDownload = true })

	err := m.take(bytes, how)
	if errors.Is(err, ErrBusy) {
		return ErrDownloads
	}
	return err
}

func (m *Meter) take(bytes int, how patience) error {
	if m == nil {
		return nil
	}
	w, err := m.queue.ask(m, bytes, how)
	if w == nil {
		return err
	}
	return m.wait(w)
}

// Holds reports whether the request has taken at least so many bytes.
func (m *Meter) Holds(bytes int) bool {
	holds := true
	m.locked(func(*Queue) { holds = m.used >= bytes })
	return holds
}

// Left returns how many more bytes the request can take.
func (m *Meter) Left() int {
	left := MaxMemory
	m.locked(func(*Queue) { left -= m.used })
	return left
}

func (m *Meter) wait(w *waiter) error {
	begun, limit := m.queue.now(), MaxWait
	if w.how == waitBriefly {
		limit = maxDownloadWait
	}
	tick := time.NewTicker(checkClientEvery)
	defer tick.Stop()
	for {
		select {
		case <-w.done:
			m.workSince.Add(int64(m.queue.now() - begun))
			return w.err
		case <-m.ctx.Done():
			m.queue.giveUp(w, m.ctx.Err())
		case <-tick.C:
			if m.hasLeft() {
				m.queue.giveUp(w, errLeft)
			} else if m.queue.now()-begun > limit {
				m.queue.giveUp(w, ErrBusy)
			}
		}
	}
}

// Release ends what Take has counted.
func (m *Meter) Release(bytes int) {
	m.locked(func(q *Queue) { q.shrink(m, max(0, m.used-bytes)) })
}

// ReleaseAll is for a request that is about to wait for an event, and no longer needs what it has read.
func (m *Meter) ReleaseAll() { m.Release(MaxMemory) }

// HasTurn reports whether other large requests must wait for this one.
func (m *Meter) HasTurn() (has bool) {
	m.locked(func(q *Queue) { has = q.turn == m })
	return has
}

// Scope returns a function that releases all that was taken since. It is for work that a request can do several times.
func (m *Meter) Scope() (end func()) {
	var before int
	m.locked(func(*Queue) { before = m.used })
	return func() { m.locked(func(q *Queue) { q.shrink(m, min(m.used, before)) }) }
}

// TakeDisk counts bytes that the request keeps in a temporary file, until its end. It fails with ErrBusy.
func (m *Meter) TakeDisk(bytes int) (err error) {
	m.locked(func(q *Queue) { err = q.takeDisk(m, bytes) })
	return err
}

// Err returns why the work must stop: the client has left, the server stops, or the time is over. It is cheap enough
// for each row of a table.
func (m *Meter) Err() error {
	if m == nil {
		return nil
	}
	if err := m.ended.Load(); err != nil {
		return *err
	}
	now, last := m.queue.now(), m.checkedAt.Load()
	if now-time.Duration(last) < checkClientEvery || !m.checkedAt.CompareAndSwap(last, int64(now)) {
		return nil
	}
	err := m.ctx.Err()
	switch {
	case err != nil:
	case m.hasLeft():
		err = errLeft
	case now-time.Duration(m.workSince.Load()) > MaxWork || m.isOverdue():
		err = errTime
	default:
		return nil
	}
	m.ended.Store(&err)
	return err
}

// Talked notes that bytes came from the client or went to it. The time of work begins again. It fails if the request
// must give up the turn, which a slow client could otherwise keep for hours.
func (m *Meter) Talked() (err error) {
	m.locked(func(q *Queue) {
		if m.workSince.Store(int64(q.now())); q.isOverdue(m) || q.keepsOthersWaiting(m) {
			err = ErrBusy
		}
	})
	return err
}

// Renew returns a context with a new meter of the same user, for a step of work that outlives its request.
func Renew(ctx context.Context) (_ context.Context, done func()) {
	first := From(ctx)
	if first == nil {
		return ctx, func() {}
	}
	ctx, m := first.queue.Begin(ctx, func() bool { return false })
	first.locked(func(*Queue) { m.user = first.user })
	return ctx, m.Close
}

// Keep keeps what the meter has counted until done is called once, for an answer that is made after its handler has
// returned.
func (m *Meter) Keep() (done func()) {
	m.locked(func(*Queue) { m.keepers++ })
	return m.Close
}

// Close releases all that the request holds. After it, Take only checks the limit of the request.
func (m *Meter) Close() {
	m.locked(func(q *Queue) {
		if m.keepers--; m.keepers == 0 {
			q.remove(m)
		}
	})
}

func (m *Meter) isOverdue() (is bool) {
	m.locked(func(q *Queue) { is = q.isOverdue(m) })
	return is
}

func (m *Meter) locked(do func(*Queue)) {
	if m != nil {
		m.queue.mu.Lock()
		defer m.queue.mu.Unlock()
		do(m.queue)
	}
}
