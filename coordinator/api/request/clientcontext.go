package request

import (
	"context"
	"net"
	"syscall"
	"time"

	"github.com/gofiber/fiber/v2"
)

// checkClientEvery is the time between two checks whether a client is still connected.
const checkClientEvery = 250 * time.Millisecond

// ClientContext is Context for expensive work: it also ends when the client closes its connection. Call stop when the
// work is done.
func ClientContext(c *fiber.Ctx) (ctx context.Context, stop context.CancelFunc) {
	ctx, stop = context.WithCancel(Context(c))
	if socket := socketOf(c.Context().Conn()); socket != nil {
		go cancelWhenDisconnected(ctx, stop, socket)
	}
	return ctx, stop
}

// HasLeft returns a function that reports whether the client has closed its connection. It can outlive the request.
func HasLeft(c *fiber.Ctx) func() bool {
	conn := c.Context().Conn()
	return func() bool {
		socket := socketOf(conn)
		return socket != nil && isDisconnected(socket)
	}
}

func cancelWhenDisconnected(ctx context.Context, stop context.CancelFunc, socket syscall.RawConn) {
	tick := time.NewTicker(checkClientEvery)
	defer tick.Stop()
	for !isDisconnected(socket) {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
	stop()
}

// socketOf returns the socket of a connection, or nil for a connection in memory.
func socketOf(conn net.Conn) syscall.RawConn {
	if inner, ok := InnermostConn(conn).(syscall.Conn); ok {
		if socket, err := inner.SyscallConn(); err == nil {
			return socket
		}
	}
	return nil
}
