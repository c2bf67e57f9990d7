package peer

import (
	"context"
	"net"
	"time"
)

// RaftStream accepts and opens the connections of Raft. Closing it leaves the port open for calls.
type RaftStream struct {
	port     *Port
	accepted chan net.Conn
	ctx      context.Context // ends when the stream or the port closes
	cancel   context.CancelFunc
}

// Raft returns the port's RaftStream, always the same one.
func (p *Port) Raft() *RaftStream { return p.raft }

// Accept waits for the next connection of another node's Raft.
func (s *RaftStream) Accept() (net.Conn, error) {
	select {
	case c := <-s.accepted:
		return c, nil
	case <-s.ctx.Done():
	}
	return nil, net.ErrClosed
}

// Dial connects to the Raft of the node at addr.
func (s *RaftStream) Dial(addr string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(s.ctx, timeout)
	defer cancel()
	c, err := s.port.dial(ctx, addr, RaftProtocol)
	if err != nil {
		return nil, err
	}
	if !s.markAsRaft(c) {
		c.Close()
		return nil, net.ErrClosed
	}
	return c, nil
}

// markAsRaft marks a connection, so that Close closes it. It returns false if the stream is closed.
func (s *RaftStream) markAsRaft(c *conn) bool {
	s.port.mu.Lock()
	defer s.port.mu.Unlock()
	select {
	case <-s.ctx.Done():
		return false
	default:
		c.ofRaft = true
		return true
	}
}

// Addr returns the address at which other nodes reach this one.
func (s *RaftStream) Addr() net.Addr { return s.port.addr }

// Close ends Accept and closes Raft's connections. Raft's own transport would leave goroutines that read from them.
func (s *RaftStream) Close() error {
	s.port.mu.Lock()
	s.cancel()
	var conns []*conn
	for c := range s.port.conns {
		if c.ofRaft {
			conns = append(conns, c)
		}
	}
	s.port.mu.Unlock()
	for _, c := range conns {
		c.Close()
	}
	return nil
}

// passToAccept gives an accepted connection to the caller of Accept, and returns when the connection is closed.
func (s *RaftStream) passToAccept(c *conn) {
	if !s.markAsRaft(c) {
		return
	}
	select {
	case s.accepted <- c:
		<-c.done
	case <-s.ctx.Done():
	}
}
