package sftpserver

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"consort/shared/retry"
)

const (
	// maxWaiting is how many connections can wait for a turn. Each costs little memory until it is served.
	maxWaiting = 8192

	// While others wait, a turn ends after maxIdle without a request, after shortTurn if it has brought turnBytes, and
	// after longTurn. turnBytes is more than a site has to send again, so that a slow site advances too.
	maxIdle   = 3 * time.Second
	shortTurn = 30 * time.Second
	longTurn  = 10 * time.Minute
	turnBytes = 32 << 20
)

// turns limits the connections that are served, and with them the memory of the server. The others wait in the order of
// their logins. A turn belongs to a site. At its end the site's connections are closed, and the agent comes again.
type turns struct {
	places  int
	crowded chan struct{} // a value when a connection begins to wait

	mu      sync.Mutex
	used    int
	bySite  map[string]*turn
	waiting []waiter
}

type turn struct {
	since    time.Time
	sessions []*session
}

type waiter struct {
	session *session
	served  chan struct{}
}

func newTurns(places int) *turns {
	return &turns{places: places, bySite: map[string]*turn{}, crowded: make(chan struct{}, 1)}
}

// enter waits for a place, and reports whether the session has one. An extra connection does not wait, and leaves half
// of the places to first connections. The caller calls leave in any case.
func (t *turns) enter(s *session, isExtra bool) bool {
	w := waiter{s, make(chan struct{})}
	t.mu.Lock()
	if isExtra && t.used >= t.places/2 {
		t.mu.Unlock()
		return false
	}
	t.waiting = append(t.waiting, w)
	t.serveNext()
	t.mu.Unlock()

	select {
	case t.crowded <- struct{}{}:
	default:
	}
	select {
	case <-w.served:
		return true
	case <-s.ctx.Done():
		return false
	}
}

func (t *turns) leave(s *session) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.waiting = slices.DeleteFunc(t.waiting, func(w waiter) bool { return w.session == s })
	t.release(s)
	t.serveNext()
}

// release frees the place of a session, if it has one. The caller holds mu.
func (t *turns) release(s *session) {
	its := t.bySite[s.site]
	if its == nil || !slices.Contains(its.sessions, s) {
		return
	}
	t.used--
	if its.sessions = slices.DeleteFunc(its.sessions, func(other *session) bool { return other == s }); len(its.sessions) == 0 {
		delete(t.bySite, s.site)
	}
}

// serveNext gives away the free places. The caller holds mu.
func (t *turns) serveNext() {
	for ; t.used < t.places && len(t.waiting) > 0; t.used++ {
		w, site := t.waiting[0], t.waiting[0].session.site
		t.waiting = slices.Delete(t.waiting, 0, 1)
		if t.bySite[site] == nil {
			t.bySite[site] = &turn{since: time.Now()}
		}
		t.bySite[site].sessions = append(t.bySite[site].sessions, w.session)
		w.session.lastUse.Store(new(time.Now()))
		close(w.served)
	}
}

// rotate ends turns while connections wait, until ctx ends.
func (t *turns) rotate(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.crowded:
		}
		for t.endTurns((*turn).isIdle) && t.endTurns((*turn).isOver) && retry.Sleep(ctx, maxIdle/10) == nil {
		}
	}
}

// endTurns ends as many turns of a kind as are needed, the oldest first. It reports whether connections still wait.
func (t *turns) endTurns(isOfKind func(*turn) bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, old := range slices.SortedFunc(maps.Values(t.bySite), func(a, b *turn) int { return a.since.Compare(b.since) }) {
		if len(t.waiting) == 0 || !isOfKind(old) {
			continue
		}
		for _, s := range slices.Clone(old.sessions) {
			s.end()
			t.release(s)
		}
		t.serveNext()
	}
	return len(t.waiting) > 0
}

func (t *turn) isIdle() bool {
	return !slices.ContainsFunc(t.sessions, func(s *session) bool {
		return s.handles.Load() > 0 || time.Since(*s.lastUse.Load()) < maxIdle
	})
}

func (t *turn) isOver() bool {
	var bytes int64
	for _, s := range t.sessions {
		bytes += s.received.Load()
	}
	age := time.Since(t.since)
	return age >= longTurn || age >= shortTurn && bytes >= turnBytes
}
