package api

import (
	"container/list"
	"errors"
	"io"
	"net"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gofiber/fiber/v2"
	"github.com/valyala/fasthttp"

	"consort/coordinator/api/request"
	"consort/shared/meter"
	"consort/shared/openfiles"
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

// affordableConns returns how many connections fit the limits of the process.
func affordableConns() int {
	const (
		most       = 16 << 10
		filesEach  = 3              // its socket, a file that it sends or receives, and one for the rest of the coordinator
		memoryEach = 2 * meter.Free // with its buffers and its stack
	)
	byMemory := min(most, debug.SetMemoryLimit(-1)/memoryEach)
	return min(int(byMemory), openfiles.Limit()/filesEach)
}

// spareConns is how many connections above the limit are served if none is idle, for health checks and operators.
const spareConns = 32

var errAllBusy = errors.New("all connections are busy")

// Accept waits for a connection for which there is room.
func (l *limitListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}

		added, err := l.add(conn)
		if !errors.Is(err, errAllBusy) {
			return added, err
		}
		refuse(conn)
	}
}

// refuse closes a new connection. With TLS it sends no answer, because the handshake would wait for the client.
func refuse(conn net.Conn) {
	if _, isPlain := conn.(*net.TCPConn); isPlain {
		_, _ = io.WriteString(conn, "HTTP/1.1 503 Service Unavailable\r\nConnection: close\r\nRetry-After: 5\r\n\r\n"+
			"the server has too many connections; try again later\n")
	}
	conn.Close()
}

func (l *limitListener) add(conn net.Conn) (net.Conn, error) {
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
	if len(l.conns) >= l.limit+spareConns {
		return nil, errAllBusy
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

	checkOwner sync.Once
	isOwners   bool // the answer of Owner.Made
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
