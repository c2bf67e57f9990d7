package api

import (
	"container/list"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gofiber/fiber/v2"
	"github.com/valyala/fasthttp"

	"consort/coordinator/api/request"
)

// limitListener limits the number of open connections. At the limit, a new connection replaces the one that has been
// idle for the longest time, so that idle connections cannot keep users out. Connections with a request in progress
// stay open, for example the polls of agents.
type limitListener struct {
	net.Listener
	limit int

	mu     sync.Mutex
	conns  map[*limitedConn]struct{}
	idle   *list.List // of *limitedConn that wait for a request; the longest wait comes first
	closed bool
}

func newLimitListener(ln net.Listener, limit int) *limitListener {
	return &limitListener{Listener: ln, limit: limit, conns: map[*limitedConn]struct{}{}, idle: list.New()}
}

// Accept waits for a connection.
func (l *limitListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &limitedConn{Conn: conn, listener: l}

	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		conn.Close()
		return nil, net.ErrClosed
	}

	if len(l.conns) >= l.limit && l.idle.Len() > 0 {
		oldest := l.idle.Front().Value.(*limitedConn)
		l.remove(oldest)
		request.CloseNow(oldest)
	}

	l.conns[c] = struct{}{}
	c.idleElement = l.idle.PushBack(c)
	return c, nil
}

// remove removes a connection from the lists. The caller holds mu.
func (l *limitListener) remove(c *limitedConn) {
	delete(l.conns, c)
	l.markBusy(c)
}

// markBusy removes a connection from the idle ones. The caller holds mu.
func (l *limitListener) markBusy(c *limitedConn) {
	if c.idleElement != nil {
		l.idle.Remove(c.idleElement)
		c.idleElement = nil
	}
}

// withBusyMark marks the connection of each request as busy. This happens when the header is complete, so a connection
// that sends its header slowly still counts as idle.
func withBusyMark(next fasthttp.RequestHandler) fasthttp.RequestHandler {
	return func(ctx *fasthttp.RequestCtx) {
		if c, ok := ctx.Conn().(*limitedConn); ok {
			c.listener.mu.Lock()
			c.listener.markBusy(c)
			c.listener.mu.Unlock()
			c.inRequest.Store(true)
		}
		next(ctx)
	}
}

// markIdle marks a connection as idle when its request has been answered.
func markIdle(conn net.Conn, state fasthttp.ConnState) {
	c, ok := conn.(*limitedConn)
	if !ok || state != fasthttp.StateIdle {
		return
	}
	c.inRequest.Store(false)
	c.drain.Store(false) // a connection stays open only after a whole request, so a stop has nothing to wait for
	c.listener.mu.Lock()
	defer c.listener.mu.Unlock()
	if _, open := c.listener.conns[c]; open && c.idleElement == nil {
		c.idleElement = c.listener.idle.PushBack(c)
	}
}

// closeAll closes all connections.
func (l *limitListener) closeAll() {
	l.mu.Lock()
	l.closed = true
	open := make([]*limitedConn, 0, len(l.conns))
	for c := range l.conns {
		open = append(open, c)
	}
	l.mu.Unlock()
	for _, c := range open {
		c.Conn.Close()
	}
}

type limitedConn struct {
	net.Conn
	listener    *limitListener
	idleElement *list.Element // in listener.idle; nil while a request is answered
	drain       atomic.Bool   // a request was refused, and a part of its body may be unread
	inRequest   atomic.Bool   // the header of a request has arrived, and its answer is not sent yet
}

// Read fails if the client closes the connection before the end of a body. fasthttp would take that for the end.
func (c *limitedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	switch {
	case err != io.EOF:
		return n, err
	case n > 0: // with TLS; the next call returns the error again
		return n, nil
	case c.inRequest.Load():
		return 0, io.ErrUnexpectedEOF
	}
	return 0, err
}

// Limits of what Close reads from a client whose request was refused.
const (
	drainTime  = 5 * time.Second
	drainBytes = 64 << 20
)

// drainBeforeClose makes Close read the rest of a refused request first. If the connection were closed while the client
// still sends, the client would get a reset instead of the error.
func drainBeforeClose(c *fiber.Ctx) {
	if conn, ok := c.Context().Conn().(*limitedConn); ok && c.Request().Header.ContentLength() != 0 {
		conn.drain.Store(true)
	}
}

// NetConn returns the connection as it was accepted.
func (c *limitedConn) NetConn() net.Conn { return c.Conn }

// Close closes the connection and removes it from the listener.
func (c *limitedConn) Close() error {
	if tcp, ok := c.Conn.(*net.TCPConn); ok && c.drain.Load() && tcp.CloseWrite() == nil &&
		tcp.SetReadDeadline(time.Now().Add(drainTime)) == nil {
		_, _ = io.CopyN(io.Discard, tcp, drainBytes)
	}

	c.listener.mu.Lock()
	c.listener.remove(c)
	c.listener.mu.Unlock()
	return c.Conn.Close()
}
