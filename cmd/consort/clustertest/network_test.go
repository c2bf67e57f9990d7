package clustertest

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
)

// link is the way from the node that opens a connection to the node that accepts it.
type link struct{ from, to int }

// network has the connections between the nodes of one process.
type network struct {
	mu    sync.Mutex
	cuts  map[link]bool
	down  map[int]bool
	conns map[*conn]link
}

func newNetwork() *network {
	return &network{cuts: map[link]bool{}, down: map[int]bool{}, conns: map[*conn]link{}}
}

func (n *network) connect(ctx context.Context, l link, address string) (net.Conn, error) {
	tcp, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.down[l.from] || n.down[l.to] {
		_ = tcp.Close()
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	}
	c := &conn{Conn: tcp}
	c.silent.Store(n.cuts[l])
	n.conns[c] = l
	return c, nil
}

func (n *network) cut(from, to []int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, a := range from {
		for _, b := range to {
			n.cuts[link{a, b}] = true
		}
	}
	for c, l := range n.conns {
		c.silent.Store(n.cuts[l])
	}
}

// heal closes the connections that were cut, because they have lost data.
func (n *network) heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.closeIf(func(l link) bool { return n.cuts[l] })
	clear(n.cuts)
}

// setDown closes and refuses the connections of a node, as the kernel does for a killed process.
func (n *network) setDown(node int, down bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.down[node] = down
	n.closeIf(func(l link) bool { return n.down[l.from] || n.down[l.to] })
}

func (n *network) closeIf(matches func(link) bool) {
	for c, l := range n.conns {
		if matches(l) {
			_ = c.Close()
			delete(n.conns, c)
		}
	}
}

// conn is a connection that drops all data when it is silent.
type conn struct {
	net.Conn
	silent atomic.Bool
}

func (c *conn) Write(b []byte) (int, error) {
	if c.silent.Load() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c *conn) Read(b []byte) (int, error) {
	for {
		if n, err := c.Conn.Read(b); err != nil || !c.silent.Load() {
			return n, err
		}
	}
}
