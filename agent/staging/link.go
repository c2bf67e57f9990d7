package staging

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"consort/agent/transfer"
	"consort/shared/retry"
	"consort/shared/siteapi"
)

const (
	// A link gets an extra connection for each extraRoundTrip of its round trip, if it has extraBytes for it to send.
	maxExtras      = 6
	extraRoundTrip = 10 * time.Millisecond
	extraBytes     = 4 << 20
	// extraPause is the time after which a refused extra connection is tried again.
	extraPause = 30 * time.Second

	// keepIdle is how long a link without pushes stays open.
	keepIdle = 10 * time.Minute

	maxHandles = 1280
)

const awaitsTurn = retry.Expected("waits for its turn to upload, because the coordinator is busy with many other sites")

// link is the connections to one coordinator, which all pushes share. If one of them fails, all are closed.
//
// Small pushes have a lane of the first connection to themselves. All others share the extra connections, packet by
// packet, or else the second lane of the first connection.
type link struct {
	ctx      context.Context
	close    context.CancelFunc
	loggedIn atomic.Bool
	ready    chan struct{} // closed when err or the following fields are set
	err      error

	server        Server
	node          string
	roundTrip     time.Duration
	express, bulk *road

	// Guarded by Uploader.mu.
	users     int
	idle      *time.Timer
	extras    int // open, or being opened
	refusedAt time.Time
}

// join returns the link, and opens one if there is none. The caller must call leave. waits gets the reason of a long wait.
func (u *Uploader) join(ctx context.Context, waits func(error)) (*link, error) {
	l := u.enter()
	for tick := time.Tick(5 * time.Second); ; {
		select {
		case <-l.ready:
			if l.err != nil {
				u.leave(l, false)
			}
			return l, l.err
		case <-ctx.Done():
			u.leave(l, false)
			return nil, fmt.Errorf("connect to the SFTP server: %w", ctx.Err())
		case <-tick:
			if l.loggedIn.Load() {
				waits(awaitsTurn)
			}
		}
	}
}

func (u *Uploader) enter() *link {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.link == nil || u.link.ctx.Err() != nil {
		l := &link{ready: make(chan struct{})}
		l.ctx, l.close = context.WithCancel(u.life)
		u.link = l
		u.wg.Go(func() { u.runFirst(l) })
	}
	if u.link.users++; u.link.idle != nil {
		u.link.idle.Stop()
	}
	return u.link
}

// leave ends the use of a link by one push. After the last push the link is closed: at once, or with keep after a time.
func (u *Uploader) leave(l *link, keep bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	switch l.users--; {
	case l.users > 0:
	case !keep || u.link != l:
		l.close()
	default:
		l.idle = time.AfterFunc(keepIdle, l.close)
	}
}

// Close closes all connections. No push may follow.
func (u *Uploader) Close() {
	u.end()
	u.wg.Wait()
}

// runFirst opens the first connection of a link, and returns when it has ended.
func (u *Uploader) runFirst(l *link) {
	s, err := u.connect(l.ctx)
	if err == nil {
		defer s.close()
		l.loggedIn.Store(true)
		err = l.start(s)
	}
	if l.err = err; err != nil {
		l.close()
	}
	close(l.ready)
	if err == nil {
		l.awaitEnd(s)
	}
}

func (l *link) awaitEnd(s *session) {
	_ = s.conn.Wait() // the pushes report the error
	l.close()
}

func (l *link) start(s *session) error {
	l.server, l.node = s.server, s.node
	var handles int
	var asking sync.WaitGroup
	asking.Go(func() {
		begun := time.Now()
		_, answer, _ := s.conn.SendRequest(siteapi.SSHHandles, true, nil)
		l.roundTrip = time.Since(begun)
		handles, _ = strconv.Atoi(string(answer)) // if the connection is broken, the lanes report that
	})
	lanes, err := s.openLanes()
	asking.Wait()
	handles = max(16, min(handles, maxHandles, transfer.OpenFiles()))
	if err == nil {
		l.express, l.bulk = newRoad(lanes[0], handles/5, l.roundTrip), newRoad(lanes[1], handles-handles/5, l.roundTrip)
	}
	return err
}

// widen opens the extra connections that a link needs for the bytes that are left, in the background.
func (u *Uploader) widen(l *link) {
	wanted := min(maxExtras, 1+int(l.roundTrip/extraRoundTrip), int(l.bulk.wanted.Load()/extraBytes))
	u.mu.Lock()
	defer u.mu.Unlock()
	for ; l.extras < wanted && time.Since(l.refusedAt) > extraPause; l.extras++ {
		u.wg.Go(func() {
			err := u.runExtra(l)
			u.cfg.Logger.Debug("an extra SFTP connection has ended", "error", err)
			u.mu.Lock()
			defer u.mu.Unlock()
			l.extras, l.refusedAt = l.extras-1, time.Now()
		})
	}
}

func (u *Uploader) runExtra(l *link) error {
	ctx, stop := context.WithCancel(l.ctx)
	defer stop()
	s, err := u.connectTo(ctx, stop, l.server, siteapi.SSHExtraConnection)
	if err != nil {
		return err
	}
	defer s.close()
	if s.node != l.node {
		return ErrMoved
	}
	lanes, err := s.openLanes()
	if err == nil {
		l.bulk.add(lanes)
		l.awaitEnd(s)
	}
	return err
}
