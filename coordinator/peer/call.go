package peer

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// defaultTimeout limits calls whose context has no deadline, maxTimeout limits all calls.
const (
	defaultTimeout = 30 * time.Second
	maxTimeout     = 10 * time.Minute
)

// Call sends a request to the node at addr and waits for the answer. An error of the handler is an *Error. The errors
// ErrUnreachable, ErrBroken, ErrClosed and those of ctx mean that there was no answer. After ErrBroken and errors of
// ctx the request may have been processed.
func (p *Port) Call(ctx context.Context, addr, name string, req []byte) ([]byte, error) {
	if len(req) > MaxMessage {
		return nil, fmt.Errorf("call %s: %w", name, ErrTooLarge)
	}
	if len(name) == 0 || len(name) > 255 {
		return nil, fmt.Errorf("call %q: a name has 1 to 255 bytes", name)
	}
	if _, ok := ctx.Deadline(); !ok {
		var stop context.CancelFunc
		ctx, stop = context.WithTimeout(ctx, defaultTimeout)
		defer stop()
	}

	c, err := p.remoteNode(addr).connect(ctx)
	if err != nil {
		return nil, fmt.Errorf("call %s at %s: %w", name, addr, err)
	}
	out, err := c.call(ctx, name, req)
	var answered *Error
	if err != nil && !errors.As(err, &answered) {
		err = fmt.Errorf("call %s at %s: %w", name, addr, err)
	}
	return out, err
}

// remoteNode is the node at one address, with the connection for calls to it. The first call opens the connection, and
// a later one opens it again if it was lost.
type remoteNode struct {
	port   *Port
	addr   string
	lock   chan struct{} // a mutex; waiting for it ends with a context
	client *client       // nil before the first call
}

func (p *Port) remoteNode(addr string) *remoteNode {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := p.remoteNodes[addr]
	if n == nil {
		n = &remoteNode{port: p, addr: addr, lock: make(chan struct{}, 1)}
		p.remoteNodes[addr] = n
	}
	return n
}

// connect returns the open connection, or opens a new one.
func (n *remoteNode) connect(ctx context.Context) (*client, error) {
	select {
	case n.lock <- struct{}{}:
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %w", ErrUnreachable, ctx.Err())
	}
	defer func() { <-n.lock }()
	if n.client != nil && n.client.alive() {
		return n.client, nil
	}

	conn, err := n.port.dial(ctx, n.addr, CallProtocol)
	if err != nil {
		if n.port.ctx.Err() != nil {
			return nil, ErrClosed
		}
		return nil, fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	c := &client{conn: conn, waiting: make(map[uint64]chan<- result)}
	if !n.port.spawn(c.read) {
		conn.Close()
		return nil, ErrClosed
	}
	n.client = c
	return c, nil
}

// spawn runs f in a goroutine for which Close waits. It returns false if the port is closed.
func (p *Port) spawn(f func()) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.closed {
		p.wg.Go(f)
	}
	return !p.closed
}

// client is the calling side of one connection.
type client struct {
	conn  *conn
	write sync.Mutex

	mu             sync.Mutex
	waiting        map[uint64]chan<- result // for answers, by call number; nil when the connection is lost
	lastCall       uint64                   // number of the last call
	framesReceived uint64
}

type result struct {
	body []byte
	err  error
}

func (c *client) alive() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.waiting != nil
}

func (c *client) call(ctx context.Context, name string, req []byte) ([]byte, error) {
	answered := make(chan result, 1)
	c.mu.Lock()
	if c.waiting == nil {
		c.mu.Unlock()
		return nil, ErrUnreachable
	}
	c.lastCall++
	id, before := c.lastCall, c.framesReceived
	c.waiting[id] = answered
	c.mu.Unlock()

	c.send(frame{kind: request, call: id, body: encodeRequest(timeoutMS(ctx), name, req)})
	select {
	case r := <-answered:
		return r.body, r.err
	case <-ctx.Done():
		c.abandon(ctx, id, before)
		return nil, ctx.Err()
	}
}

// abandon ends a call whose caller does not wait any more. If the time ran out and no frame has arrived since the call
// began, the connection counts as lost.
func (c *client) abandon(ctx context.Context, id, before uint64) {
	c.mu.Lock()
	delete(c.waiting, id)
	dead := c.framesReceived == before && errors.Is(ctx.Err(), context.DeadlineExceeded)
	c.mu.Unlock()
	if dead {
		c.close(errors.New("the other node does not answer"))
		return
	}
	c.conn.port.spawn(func() { c.send(frame{kind: cancel, call: id}) }) // do not delay the caller
}

func timeoutMS(ctx context.Context) uint32 {
	deadline, _ := ctx.Deadline()
	left := min(time.Until(deadline), maxTimeout)
	return uint32(max(left.Milliseconds(), 1))
}

// send writes a frame, or closes the connection after an error.
func (c *client) send(f frame) {
	c.write.Lock()
	defer c.write.Unlock()
	if err := writeFrame(c.conn, f); err != nil {
		c.close(err)
	}
}

// read receives answers and delivers them to the callers, until the connection ends.
func (c *client) read() {
	r := bufio.NewReader(c.conn)
	for {
		f, err := readFrame(r)
		if err == nil {
			err = c.deliver(f)
		}
		if err != nil {
			c.close(err)
			return
		}
	}
}

func (c *client) deliver(f frame) error {
	var r result
	switch f.kind {
	case answer:
		r.body = f.body
	case failure:
		e, err := decodeFailure(f.body)
		if err != nil {
			return err
		}
		r.err = e
	default:
		return fmt.Errorf("the other node sent a message of kind %d instead of a response", f.kind)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.framesReceived++
	if answered := c.waiting[f.call]; answered != nil { // nil: the caller gave up
		answered <- r
		delete(c.waiting, f.call)
	}
	return nil
}

// close closes the connection and fails all waiting calls. It may be called again.
func (c *client) close(err error) {
	c.conn.Close()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, answered := range c.waiting {
		answered <- result{err: fmt.Errorf("%w: %w", ErrBroken, err)}
	}
	c.waiting = nil
}
