// Package memnet is a network in memory, for tests in the simulated time of testing/synctest. That time does not advance
// while a goroutine waits for a real network.
package memnet

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
)

// Network connects listeners and clients in one process.
type Network struct {
	mu        sync.Mutex
	last      int
	listeners map[string]*listener
}

// New returns a network without listeners.
func New() *Network { return &Network{listeners: map[string]*listener{}} }

// Listen opens a listener. It has a new address, unless an earlier listener had the given one.
func (n *Network) Listen(_, address string) (net.Listener, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := &listener{accept: make(chan net.Conn), closed: make(chan struct{})}
	if earlier := n.listeners[address]; earlier != nil {
		l.address = earlier.address
	} else {
		n.last++
		l.address = &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: n.last}
	}
	n.listeners[l.address.String()] = l
	return l, nil
}

// Dial connects to a listener in memory, or to a real address if there is none.
func (n *Network) Dial(ctx context.Context, kind, address string) (net.Conn, error) {
	n.mu.Lock()
	l := n.listeners[address]
	n.mu.Unlock()
	if l == nil { // a closed listener stays, and refuses
		return new(net.Dialer).DialContext(ctx, kind, address)
	}
	select {
	case <-l.closed:
		return nil, fmt.Errorf("dial %s: %w", address, net.ErrClosed)
	default:
	}
	client, server := connect()
	go func() { // as with TCP, the connection exists before it is accepted
		select {
		case l.accept <- server:
		case <-l.closed:
			_ = server.Close()
		}
	}()
	return client, nil
}

type listener struct {
	address net.Addr
	accept  chan net.Conn
	once    sync.Once
	closed  chan struct{}
}

func (l *listener) Addr() net.Addr { return l.address }

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.accept:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// connect returns both ends of a connection. It has buffers, because without them two sides that write first would
// block each other.
func connect() (a, b net.Conn) {
	a, near := net.Pipe()
	b, far := net.Pipe()
	go pump(near, far)
	go pump(far, near)
	return a, b
}

// pump copies bytes through a buffer.
func pump(to, from net.Conn) {
	chunks := make(chan []byte, 1024)
	go func() {
		defer to.Close()
		for c := range chunks {
			_, _ = to.Write(c) // if the other end is closed, the bytes are lost, as on a network
		}
	}()
	defer close(chunks)
	buffer := make([]byte, 16<<10)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		chunks <- slices.Clone(buffer[:n])
	}
}
