package peer

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"
)

// Dialer opens a connection.
type Dialer func(ctx context.Context, network, address string) (net.Conn, error)

// DialTCP opens a connection that ends soon when the other host is gone. It gives up early: after a fault of the
// network, a new try succeeds sooner than one whose pauses have grown.
func DialTCP(ctx context.Context, network, address string) (net.Conn, error) {
	d := net.Dialer{Timeout: 6 * time.Second, KeepAliveConfig: net.KeepAliveConfig{
		Enable: true, Idle: 5 * time.Second, Interval: 2 * time.Second, Count: 3,
	}}
	return d.DialContext(ctx, network, address)
}

// At returns an address that names a node and its host:port. A connection to it reaches this node or none. A connection
// to a plain host:port reaches whichever node of the cluster listens there.
func At(node, hostPort string) string { return node + "@" + hostPort }

// Split is the reverse of At. The node is empty for a plain host:port.
func Split(addr string) (node, hostPort string) {
	if node, hostPort, found := strings.Cut(addr, "@"); found {
		return node, hostPort
	}
	return "", addr
}

// SetLocator sets a function that returns further host:port at which a node may be. They can be wrong.
func (p *Port) SetLocator(locate func(node string) []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.locate = locate
}

// dial connects to another node. If it may have moved, all its addresses are tried at the same time.
func (p *Port) dial(ctx context.Context, addr, protocol string) (found *conn, err error) {
	node, hostPort := Split(addr)
	p.mu.Lock()
	locate := p.locate
	p.mu.Unlock()
	places := slices.Compact(slices.Sorted(slices.Values(append(locate(node), hostPort))))

	type result struct {
		conn *conn
		err  error
	}
	results := make(chan result, len(places))
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for _, place := range places {
		go func() {
			c, err := p.dialAt(ctx, node, place, protocol)
			results <- result{c, err}
		}()
	}
	for range places {
		if r := <-results; found == nil {
			found, err = r.conn, r.err
		} else if r.conn != nil {
			r.conn.Close()
		}
		if found != nil {
			cancel()
		}
	}
	return found, err
}

func (p *Port) dialAt(ctx context.Context, node, hostPort, protocol string) (*conn, error) {
	raw, err := p.cfg.Dial(ctx, "tcp", hostPort)
	if err != nil {
		return nil, err
	}
	cfg := p.cfg.TLS.Clone()
	cfg.NextProtos = []string{protocol}
	c, err := p.handshake(ctx, tls.Client(raw, cfg))
	if err == nil && node != "" && c.peer != node {
		c.Close()
		return nil, fmt.Errorf("node %s listens at %s, where node %s was expected", c.peer, hostPort, node)
	}
	return c, err
}
