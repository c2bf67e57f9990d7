package coordtest

import (
	"context"
	"fmt"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"consort/coordinator"
)

// FakeTime runs a test with the simulated time of testing/synctest, in which hours take less than a second.
// Coordinators in such a test need the option InMemory, because simulated time stops while something waits for a real
// network.
func FakeTime(t *testing.T, f func(*testing.T)) {
	t.Helper()
	startClock(t)
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // runs last: some goroutines of fasthttp end within 10 s
		f(t)
	})
}

// startClock starts the clock of fasthttp, which runs until the process ends. So it must start outside of simulated
// time.
func startClock(t *testing.T) {
	clock.Do(func() {
		n := New(t)
		n.Get("/healthz")
		if err := n.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
	})
}

var clock sync.Once

// InMemory is an option of New. The coordinator uses a network in memory.
func InMemory(c *coordinator.Config) { c.Listen, c.Dial = memory.listen, memory.dial }

// memory is a network in memory.
var memory = &network{listeners: map[string]*listener{}}

type network struct {
	mu        sync.Mutex
	last      int
	listeners map[string]*listener
}

func (n *network) listen(_, _ string) (net.Listener, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.last++
	l := &listener{
		address: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: n.last},
		accept:  make(chan net.Conn), closed: make(chan struct{}),
	}
	n.listeners[l.address.String()] = l
	return l, nil
}

// dial connects to a listener in memory, or to a real address if there is none.
func (n *network) dial(ctx context.Context, kind, address string) (net.Conn, error) {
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
	for {
		buffer := make([]byte, 16<<10)
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		chunks <- buffer[:n]
	}
}
