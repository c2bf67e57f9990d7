package peer

import (
	"bufio"
	"context"
	"fmt"
	"sync"
	"time"
)

const (
	// maxCalls is the greatest number of calls that are processed at a time for one connection, that is, one other
	// node.
	maxCalls = 8192
	// writeTimeout is how long sending one frame may take. After it the connection is closed.
	writeTimeout = 10 * time.Second
)

// Handler processes the calls with one name. caller is the verified id of the calling node. ctx ends when the caller
// stops waiting, its connection is lost, or the port is closed. Several calls run at the same time.
type Handler func(ctx context.Context, caller string, request []byte) ([]byte, error)

// Handle sets the handler for calls with a name, which has at most 255 bytes. A nil handler removes it.
func (p *Port) Handle(name string, h Handler) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if h == nil {
		delete(p.handlers, name)
		return
	}
	p.handlers[name] = h
}

// server is the answering side of one connection.
type server struct {
	port  *Port
	conn  *conn
	calls sync.WaitGroup

	mu      sync.Mutex
	cancels map[uint64]context.CancelFunc // of the running calls, by call number
	write   sync.Mutex
}

// serveCalls processes the calls of one connection until it ends, then waits for their handlers.
func (p *Port) serveCalls(c *conn) {
	s := &server{port: p, conn: c, cancels: make(map[uint64]context.CancelFunc)}
	ctx, stop := context.WithCancel(p.ctx)
	defer s.calls.Wait()
	defer stop()
	r := bufio.NewReader(c)
	for {
		f, err := readFrame(r)
		if err != nil {
			return
		}
		switch f.kind {
		case request:
			s.start(ctx, f)
		case cancel:
			s.cancel(f.call)
		default:
			p.cfg.Logger.Warn("closing the connection: the other node sent a response, but no call was made", "peer", c.peer)
			return
		}
	}
}

func (s *server) start(ctx context.Context, f frame) {
	timeout, name, req, err := decodeRequest(f.body)
	if err != nil {
		s.send(frame{kind: failure, call: f.call, body: encodeFailure(toSendable(err))})
		return
	}
	ctx, cancel := context.WithTimeout(ctx, time.Duration(timeout)*time.Millisecond)
	if !s.register(f.call, cancel) {
		cancel()
		s.send(frame{kind: failure, call: f.call, body: encodeFailure(ErrBusy)})
		return
	}
	s.calls.Go(func() {
		defer cancel()
		defer s.unregister(f.call)
		out := s.callHandler(ctx, f.call, name, req)
		if out.kind == failure && s.port.ctx.Err() != nil {
			return // the port is closing: a lost connection shows that the outcome is unknown, an error would not
		}
		s.send(out)
	})
}

// register stores how to cancel a call. It returns false if there are too many calls, or the call number is used.
func (s *server) register(call uint64, cancel context.CancelFunc) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, repeated := s.cancels[call]; repeated || len(s.cancels) >= maxCalls {
		return false
	}
	s.cancels[call] = cancel
	return true
}

func (s *server) callHandler(ctx context.Context, call uint64, name string, req []byte) (out frame) {
	defer func() { // a faulty request must not end the whole node
		if r := recover(); r != nil {
			s.port.cfg.Logger.Error("handler of a peer's call panicked", "call", name, "peer", s.conn.peer, "panic", r)
			out = frame{kind: failure, call: call, body: encodeFailure(toSendable(fmt.Errorf("call %s panicked", name)))}
		}
	}()
	s.port.mu.Lock()
	h := s.port.handlers[name]
	s.port.mu.Unlock()
	err := error(ErrNoHandler)
	var body []byte
	if h != nil {
		body, err = h(ctx, s.conn.peer, req)
	}
	if err == nil && len(body) > MaxMessage {
		err = ErrTooLarge
	}
	if err != nil {
		return frame{kind: failure, call: call, body: encodeFailure(toSendable(err))}
	}
	return frame{kind: answer, call: call, body: body}
}

func (s *server) unregister(call uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.cancels, call)
}

func (s *server) cancel(call uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if cancel, ok := s.cancels[call]; ok {
		cancel()
	}
}

func (s *server) send(f frame) {
	s.write.Lock()
	defer s.write.Unlock()
	if writeFrame(s.conn, f) != nil {
		s.conn.Close() // after an incomplete frame the peer cannot read later ones
	}
}

func writeFrame(c *conn, f frame) error {
	if err := c.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
		return err
	}
	_, err := c.Write(f.encode())
	return err
}
